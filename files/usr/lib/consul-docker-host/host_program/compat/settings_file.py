"""The parser of release 0.1 for the settings file, whose rules and messages differ from today's."""

from __future__ import annotations

import os
import re
from collections.abc import Callable

from host_program.settings import FILE, LOOPBACK_SERVER, Problem, values
from host_program.settings.values import PORT_LIMIT, UNPRINTABLE, Key, is_address, is_ipv4, is_ipv6
from host_program.system.files import LIMIT, open_regular

IPV4 = re.compile(values.IPV4)
IPV6_TEXT = re.compile(r"(?!.*:::)(?!.*::.*::)(?!:[^:])(?!:\Z)(?!.*[^:]:\Z)(?=.*:)[0-9A-Fa-f:.]+", re.ASCII)
HEXADECIMAL = re.compile("[0-9A-Fa-f]{0,4}", re.ASCII)
SCOPE = re.compile("[A-Za-z0-9_.-]{1,15}", re.ASCII)
PRINTABLE = re.compile("[ -~]*")
Rule = tuple[Callable[[str], bool], str, bool]
ANYTHING: Rule = (lambda _: True, "", False)


def read_lines(path: str) -> list[str]:
    """Return a file's lines as a shell reads them, without NUL bytes; empty if the file cannot be read."""
    try:
        with open_regular(path) as file:
            return file.read(LIMIT).decode("utf-8", "surrogateescape").replace("\0", "").split("\n")
    except OSError:
        return []


def parse_line(
    line: str, number: int, keys: dict[str, Key], find_server_fault: Callable[[str], str]
) -> tuple[str, str] | Problem | None:
    """Return a line's key and value, or its problem, or None if it sets nothing.

    ``find_server_fault`` returns why dnsmasq on this host cannot ask a server, by the server's valid notation.
    """
    line = line.strip(" \t")
    if line[:1] in {"#", ";"}:
        return None
    line = line.rstrip(" \t\r\n\v\f")
    if not line:
        return None
    name, has_value, value = line.partition("=")
    key = keys.get(name)
    place = f"{FILE}:{number}"
    if not has_value:
        return Problem(place, name if key else "", "has no =")
    if not key:
        return Problem(place, "", f'"{name}" is not a known key' if PRINTABLE.fullmatch(name) else UNPRINTABLE)
    if value[:1] in {'"', "'"}:
        if len(value) < 2 or value[-1] != value[0]:
            return Problem(place, name, "has an open quote")
        value = value[1:-1]
    value = value.replace('\\"', '"')
    reason = fault(key, value)
    if not reason and key.kind == "servers":
        faults = [f'"{server}" {problem}' for server in value.split() if (problem := find_server_fault(server))]
        reason = faults[0] if faults else ""
    return Problem(place, name, reason) if reason else (name, value)


def fault(key: Key, value: str) -> str:
    """Return the reason why a value is invalid for its key; empty if it is valid."""
    if not PRINTABLE.fullmatch(value):
        return UNPRINTABLE
    if not value:
        return "is empty" if key.required else ""
    if key.kind == "choice":
        *others, last = key.choices
        return "" if value in key.choices else f'"{value}" must be {", ".join(others)} or {last}'
    if key.is_file:
        # The value is not shown, because it may be the secret itself.
        return "" if value.startswith("/") else "must be an absolute path"
    is_right, reason, is_list = RULES.get(key.kind, ANYTHING)
    wrong = [part for part in (value.split() if is_list else [value]) if not is_right(part)]
    return f'"{wrong[0]}" {reason}' if wrong else ""


def is_server(text: str) -> bool:
    """Return whether the text is ADDRESS or ADDRESS#PORT, as dnsmasq writes it."""
    address, has_port, port = text.partition("#")
    if not is_ipv4(address) and not is_ipv6(address):
        return False
    return not has_port or (re.fullmatch(r"[1-9]\d{0,4}", port, re.ASCII) is not None and int(port) <= PORT_LIMIT)


def fault_of_server(text: str, root: str, address: str) -> str:
    """Return why dnsmasq cannot ask this server, if it is dnsmasq itself; else empty.

    While another program holds 127.0.0.1, a file says so.
    """
    server = text.removesuffix("#53")
    if server in {"127.0.0.53", "127.0.0.54"}:
        return "is systemd-resolved, which asks dnsmasq; name the servers of your network"
    is_loopback = server in {"127.0.0.1", "::1"} and not os.path.exists(f"{root}{LOOPBACK_SERVER}")
    if is_loopback or server in {address, "0.0.0.0", "::"}:  # noqa: S104 - nothing is bound
        return "is dnsmasq itself; name the servers of your network"
    return ""


def _matches(pattern: str) -> Callable[[str], bool]:
    return lambda text: re.fullmatch(pattern, text, re.ASCII) is not None


RULES: dict[str, Rule] = {
    "address": (is_address, "is not an IP address", False),
    "servers": (is_server, "is not an IP address (with #port where it is not 53)", True),
    "listen": (
        lambda text: text == "all" or is_ipv4(text) or is_ipv6(text),
        "is not an IP address, nor the word all",
        True,
    ),
    "datacenter": (_matches("[a-z0-9_-]+"), "may contain only lower-case letters, digits, - and _", False),
    "node-name": (_matches("[A-Za-z0-9][A-Za-z0-9-]*"), "may contain only letters, digits and -", False),
    "count": (_matches(r"\d{1,2}"), "must be a number from 0 to 99", False),
    "image": (_matches("[A-Za-z0-9._:/@][A-Za-z0-9._:/@-]*"), "is not the name of an image", False),
    "bridges": (_matches(r"[A-Za-z0-9_.-]{1,15}\*?"), "is not the name of an interface", True),
}
