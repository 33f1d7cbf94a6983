"""Find out who listens at a port of this host, with the user, the process and the unit."""

from __future__ import annotations

import contextlib
import re
import select
import struct
import time
from collections.abc import Iterator
from itertools import islice
from typing import TYPE_CHECKING, Any, NamedTuple

from host_program.system.files import Prefixed, open_regular, read_text
from host_program.system.process import run

if TYPE_CHECKING:
    import socket

# The state of a listening socket: https://docs.kernel.org/networking/proc_net_tcp.html
LISTENING = "0A"
TABLES = ("/proc/net/tcp", "/proc/net/tcp6")
EVERY_IPV4, EVERY_IPV6 = "0.0.0.0", "::"  # noqa: S104 - nothing is bound
# A program chooses its own name of at most 15 bytes. The text that must surround a name and its process is longer, so
# that no name can imitate another process.
PROCESS = re.compile(r'\("(.{1,15})",pid=(\d+),fd=\d+\)(?=,\("|\)(?:\s|$))')
GROUP = re.compile(r"(?:^|\s)cgroup:(/[^\s\"]*)[^\"]*$")
UNIT = re.compile(r"([^/\n]+\.(?:service|scope))(?=/|$)", re.MULTILINE)
PAUSE_MS = 2

# sock_diag(7), by which the kernel answers at once; reading /proc/net/tcp takes milliseconds.
NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, ESTABLISHED = 4, 20, 1, 1
# nlmsghdr and inet_diag_req_v2: any interface, no cookie.
REQUEST = struct.Struct("=IHH8xBB2xI36s4x8s")
# The type in nlmsghdr, then the state, ports, user and inode in inet_diag_msg.
ANSWER = struct.Struct("=4xH10xxB2x4s56xII")
NLM_F_DUMP, NLMSG_DONE, LISTEN = 0x300, 3, 10
# The length and type in nlmsghdr, then the error of the last message, which is negative.
HEADER = struct.Struct("=IH10xi")
# The port, address and user in inet_diag_msg.
LISTENER = struct.Struct("=20x2s2x16s40xI")


class Listener(NamedTuple):
    """A listening socket: its address, port, and the user of the program that opened it."""

    address: str
    port: int
    user: int


class Holder(NamedTuple):
    """A socket and who has it: the name and ID of each process that may be seen, and their control groups.

    ``address`` is *, 0.0.0.0 or :: for every address; ``device`` is the interface to which it is bound, if any.
    """

    protocol: str
    address: str
    device: str
    port: int
    processes: tuple[tuple[str, int], ...]
    groups: str

    @property
    def unit(self) -> str:
        """The innermost service or scope of its control group; empty if that is not known."""
        return "".join(UNIT.findall(self.groups)[-1:])


def read(root: str = "", *, process: int | None = None) -> Iterator[Listener]:
    """Yield every socket that listens for TCP, by the tables below ``root``; in our network, or that of a process."""
    # To print a table the kernel walks through all its buckets of connections, before each request to Consul.
    if not root and process is None and (listed := list_by_netlink()) is not None:
        yield from map(Listener._make, listed)
        return
    for table in TABLES if process is None else (each.replace("/net/", f"/{process}/net/") for each in TABLES):
        with contextlib.suppress(OSError), open_regular(root + table) as file:
            for fields in (line.decode("ascii", "replace").split(None, 10) for line in islice(file, 1, None)):
                # The kernel lists them first, before maybe many thousands of connections.
                if len(fields) <= 7 or fields[3] != LISTENING:
                    break
                address, port = _endpoint(fields[1])
                yield Listener(address, port, int(fields[7]))


def addresses(host: Prefixed, port: int, users: frozenset[int] | None = None) -> set[str]:
    """Return the addresses at which programs of this host listen at the port; :: stands for every address.

    Those of other users are left out if ``users`` are given.
    """
    listening = (each for each in read(host.root) if each.port == port)
    addresses = (each.address for each in listening if users is None or each.user in users)
    return {address for address in addresses if ":" not in address or address == EVERY_IPV6}


def owner(place: tuple[Any, ...], root: str = "") -> int | None:
    """Return the user of the program that answers at an address and port.

    None: nothing listens there. A program at the very address goes before one that listens everywhere.
    """
    address, port = place[:2]
    every = (EVERY_IPV6,) if ":" in address else (EVERY_IPV4, EVERY_IPV6)
    users = {each.address: each.user for each in read(root) if each.port == port}
    return next((users[each] for each in (address, *every) if each in users), None)


def acceptor(link: socket.socket, place: tuple[Any, ...], seconds: float) -> int | None:
    """Return the user of the program that has taken a connection to an address and port; None if none has in time.

    The one that listens there by now may have begun after the other one had taken the connection and closed its port.
    """
    ends = [(str(end[0]), int(end[1])) for end in (link.getpeername(), link.getsockname())]
    end = time.monotonic() + seconds
    answered = select.poll()
    answered.register(link, select.POLLIN)
    while True:
        taken = look_up_by_netlink(*ends) or _in_tables(ends)
        if taken is None:
            # A rule of the firewall has led it into a container, for which a program of its engine listens here.
            return owner(place)
        # Until its program takes it, a connection belongs to nobody, and has no inode.
        user, inode = taken
        if inode:
            return user
        # Nor has it one after its program has closed it.
        if time.monotonic() >= end or answered.poll(PAUSE_MS):
            return None


def _in_tables(ends: list[tuple[str, int]]) -> tuple[int, int] | None:
    """Return the user and the inode of the socket with these ends, its own first."""
    ports = [f":{port:04X}" for _, port in ends]
    # The second field is a socket's own end, and the third the other one.
    rows = (line.split(None, 10) for table in TABLES for line in read_text(table).splitlines()[1:])
    same_ports = (each for each in rows if len(each) > 9 and each[1].endswith(ports[0]) and each[2].endswith(ports[1]))
    found = (each for each in same_ports if [_endpoint(each[1]), _endpoint(each[2])] == ends)
    return next(((int(each[7]), int(each[9])) for each in found), None)


def holders(*ports: int, seconds: float = 5.0, root: str = "") -> list[Holder]:
    """Return the TCP and UDP sockets at these ports with their programs, which the kernel's tables do not name.

    The control group is known even where this user, or root in a container, may not see the process.
    """
    found = _list_holders(ports, seconds, root)
    # ss reads processes, sockets and control groups one after the other, and misses an owner if they change meanwhile.
    return found if all(each.unit for each in found) else _list_holders(ports, seconds, root)


def _list_holders(ports: tuple[int, ...], seconds: float, root: str) -> list[Holder]:
    wanted = " or ".join(f"sport = :{port}" for port in sorted(ports))
    shown = run("ss", "-Hlntup", "--cgroup", wanted, seconds=seconds)
    if not shown.is_ok:
        # iproute2 before 5.8 has no such option.
        shown = run("ss", "-Hlntup", wanted, seconds=seconds)
    found = (_parse_holder(line, root) for line in shown.out.split("\n"))
    return [each for each in found if each and each.port in ports]


def _parse_holder(line: str, root: str) -> Holder | None:
    """Parse a line of ss: protocol, state, two queues, both addresses, then the processes and the control group."""
    fields = line.split(None, 6)
    address, _, port = fields[4].rpartition(":") if len(fields) > 4 else ("", "", "")
    if not port.isdigit():
        return None
    rest = fields[6] if len(fields) > 6 else ""
    processes = tuple((name, int(number)) for name, number in PROCESS.findall(rest))
    group = GROUP.search(rest)
    groups = group[1] if group else read_text(f"{root}/proc/{processes[0][1]}/cgroup") if processes else ""
    address, _, device = address.replace("[", "").replace("]", "").partition("%")
    return Holder(fields[0], address, device, int(port), processes, groups)


def is_local(address: str) -> bool:
    """Return whether an interface of this host has the address; if none has ours, a packet for it leaves the host."""
    import socket  # noqa: PLC0415 - see _endpoint

    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, 0))
            # With ip_nonlocal_bind only this fails. It sends nothing.
            probe.connect(probe.getsockname())
        except OSError:
            return False
    return True


def _endpoint(text: str) -> tuple[str, int]:
    """Return the address and port of a field; one of IPv4 also where the program listens by IPv6."""
    # A start of Consul waits for this program, rarely asks for an address, and this import takes a tenth of its time.
    import socket  # noqa: PLC0415

    number, _, port = text.partition(":")
    # The kernel prints words of 32 bits in the order of the machine's bytes.
    words = [bytes.fromhex(number[at : at + 8])[::-1] for at in range(0, len(number), 8)]
    family = socket.AF_INET if len(words) == 1 else socket.AF_INET6
    return socket.inet_ntop(family, b"".join(words)).removeprefix("::ffff:"), int(port, 16)


def list_by_netlink() -> list[tuple[str, int, int]] | None:
    """Return address, port and user of each listening socket; None if the kernel does not tell."""
    import socket  # noqa: PLC0415 - see _endpoint

    found = []
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
            kernel.settimeout(1)
            for family, size in ((socket.AF_INET, 4), (socket.AF_INET6, 16)):
                head = (REQUEST.size, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP)
                kernel.send(REQUEST.pack(*head, family, socket.IPPROTO_TCP, 1 << LISTEN, b"", b""))
                for port, packed, user in map(LISTENER.unpack_from, _dump(kernel)):
                    address = socket.inet_ntop(family, packed[:size]).removeprefix("::ffff:")
                    found.append((address, int.from_bytes(port, "big"), user))
    except (OSError, struct.error):
        return None
    return found


def _dump(kernel: socket.socket) -> Iterator[bytes]:
    """Yield the messages of one answer; raise OSError if it is an error, or not the kernel's."""
    while True:
        data, (sender, _) = kernel.recvfrom(65536)
        while data:
            length, kind, error = HEADER.unpack_from(data)
            if (sender, kind, error) == (0, NLMSG_DONE, 0):
                return
            if (sender, kind) != (0, SOCK_DIAG_BY_FAMILY):
                raise OSError("no list of sockets")
            yield data[:length]
            data = data[(length + 3) & ~3 :]


def look_up_by_netlink(own: tuple[str, int], other: tuple[str, int]) -> tuple[int, int] | None:
    """Return the user and the inode of the socket with these ends; None if the kernel does not tell."""
    import socket  # noqa: PLC0415 - see _endpoint

    family = socket.AF_INET6 if ":" in own[0] else socket.AF_INET
    ports = struct.pack("!HH", own[1], other[1])
    try:
        ends = ports + b"".join(socket.inet_pton(family, end[0]).ljust(16, b"\0") for end in (own, other))
        head = (REQUEST.size, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST)
        with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
            kernel.send(REQUEST.pack(*head, family, socket.IPPROTO_TCP, 1 << ESTABLISHED, ends, b"\xff" * 8))
            answer, (sender, _) = kernel.recvfrom(4096, socket.MSG_DONTWAIT)
        kind, state, found, user, inode = ANSWER.unpack_from(answer)
    except (OSError, struct.error):
        return None
    # Without such a connection, the kernel describes the socket that listens at the port.
    return (user, inode) if (sender, kind, state, found) == (0, SOCK_DIAG_BY_FAMILY, ESTABLISHED, ports) else None
