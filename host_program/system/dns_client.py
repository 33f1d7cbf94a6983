"""Send a question to a DNS server, by UDP: https://www.rfc-editor.org/rfc/rfc1035#section-4."""

from __future__ import annotations

import re
import socket
import struct
from typing import NamedTuple

from host_program.system.process import timeout_factor

A, NS, TXT, AAAA = 1, 2, 16, 28
INTERNET, CHAOS = 1, 3
SECONDS = 2.0
HEADER = struct.Struct("!6H")
QUESTION_ID = 0x1234
RECURSION_DESIRED = 0x0100
# A length byte from here on is half of a pointer to a name.
POINTER = 0xC0
SERVER_FAILURE, REFUSED = 2, 5
ERROR_NAMES = {SERVER_FAILURE: "SERVFAIL", REFUSED: "REFUSED"}


class Reply(NamedTuple):
    """A server's answer: its response code (0: no error), the number of answers, and the packet."""

    code: int
    answers: int
    packet: bytes

    @property
    def is_known(self) -> bool:
        """Whether the server knows the name."""
        return self.code == 0 and self.answers > 0


def ask(
    address: str, port: int, name: str, *, record_type: int = A, group: int = INTERNET, seconds: float = SECONDS
) -> Reply | None:
    """Ask for a name and return the reply; None without an answer in time."""
    packet = exchange((address, port), make_query(name, record_type, group), seconds)
    if len(packet) < HEADER.size:
        return None
    _, flags, _, answers, _, _ = HEADER.unpack_from(packet)
    return Reply(flags & 0xF, answers, packet)


def make_query(name: str, record_type: int, group: int = INTERNET) -> bytes:
    """Return the packet that asks for a name."""
    header = HEADER.pack(QUESTION_ID, RECURSION_DESIRED, 1, 0, 0, 0)
    return header + encode_name(name) + struct.pack("!2H", record_type, group)


def encode_name(name: str) -> bytes:
    """Return a name as a packet has it."""
    return b"".join(bytes([len(label)]) + label for label in name.encode("ascii").split(b".") if label) + b"\0"


def resolve(address: str, port: int, name: str) -> Reply | None:
    """Ask for a name's IPv4 address, and for its IPv6 address if the name exists without one."""
    reply = ask(address, port, name)
    if reply and reply.code == 0 and not reply.answers:
        return ask(address, port, name, record_type=AAAA) or reply
    return reply


def exchange(address: tuple[str, int], question: bytes, seconds: float) -> bytes:
    """Send a packet and return the answer; empty without an answer in time."""
    family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as sock:
            sock.settimeout(seconds * timeout_factor())
            sock.connect(address)
            sock.send(question)
            return sock.recv(4096)
    except OSError:
        return b""


def ask_dnsmasq_for_servers(address: str, *, seconds: float = SECONDS) -> tuple[str, ...]:
    """Return dnsmasq's servers in its notation, ADDRESS#PORT; empty if it does not answer."""
    reply = ask(address, 53, "servers.bind", record_type=TXT, group=CHAOS, seconds=seconds)
    if reply is None or not reply.is_known:
        return ()
    texts = _texts(reply.packet)
    return tuple(text.split(" ")[0] for text in texts if "#" in text)


def ask_dnsmasq_for_version(address: str) -> str:
    """Return dnsmasq's version, such as "2.90"; empty if it does not say."""
    reply = ask(address, 53, "version.bind", record_type=TXT, group=CHAOS)
    found = re.search(rb"dnsmasq-([0-9]+\.[0-9]+)", reply.packet) if reply else None
    return found[1].decode() if found else ""


def _texts(packet: bytes) -> list[str]:
    """Return the texts of a packet's first answer, which has one question before it."""
    place = end_of_name(packet, HEADER.size) + 4
    place = end_of_name(packet, place) + 10
    texts = []
    while place < len(packet):
        length = packet[place]
        texts.append(packet[place + 1 : place + 1 + length].decode("ascii", "replace"))
        place += 1 + length
    return texts


def end_of_name(packet: bytes, place: int) -> int:
    """Return the position after the name that begins at this one."""
    while place < len(packet):
        length = packet[place]
        if length >= POINTER:
            return place + 2
        place += 1 + length
        if not length:
            break
    return place


def ask_dnsmasq(address: str, counter: str, *, seconds: float = SECONDS) -> int | None:
    """Return one of dnsmasq's own counters, such as cachesize; None if it does not answer.

    dnsmasq answers this without another server, so the answer shows that dnsmasq itself runs.
    """
    reply = ask(address, 53, f"{counter}.bind", record_type=TXT, group=CHAOS, seconds=seconds)
    if reply is None:
        return None
    digits = re.search(rb"[0-9]*\Z", reply.packet)
    return int(digits.group() or 0) if digits else 0
