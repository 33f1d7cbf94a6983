"""List the upstream servers in their order, and decide whether dnsmasq asks them through the forwarder.

libc accepts the first server's "no such name", so a later server may know less, but dnsmasq prefers the fastest one.
Its option strict-order does not serve: it withholds errors, and waits for a silent server at each query.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from host_program import state
from host_program.dns import files, resolv_conf
from host_program.settings import Host, is_address
from host_program.system.files import read_text

# Where consul-docker-host-forwarder.socket listens. Only root can take this port.
FORWARDER = "127.0.0.1#153"
ARGUMENT = f"--server={FORWARDER}"


class Upstreams(NamedTuple):
    """The file in which dnsmasq finds the servers for outside names (empty: its own default), and that file's text."""

    path: str = ""
    text: str = ""


class Servers(NamedTuple):
    """The file that has today's servers (empty with UPSTREAMS), and the servers that it had, by their source.

    Only systemd-resolved has several sources, such as two interfaces. Each may know names that the others deny.
    """

    path: str = ""
    sources: Sequence[Sequence[str]] = ()

    @property
    def addresses(self) -> list[str]:
        """The different servers in their order."""
        return list(dict.fromkeys(server for source in self.sources for server in source))

    def render(self) -> str:
        """Return the text of state.FORWARDED."""
        return "".join(f"{line}\n" for line in (self.path, *map(" ".join, self.sources)))


def group(servers: Iterable[str], sources: Iterable[Sequence[str]]) -> list[list[str]]:
    """Return the servers by the source that names them; a link-local address may be written with any interface."""
    numbers = {server.partition("%")[0]: number for number, source in enumerate(sources) for server in source}
    groups: dict[int, list[str]] = {}
    for server in dict.fromkeys(servers):
        groups.setdefault(numbers.get(server.partition("%")[0], 0), []).append(server)
    return list(groups.values())


def read(host: Host) -> Servers:
    """Return the servers that the forwarder asks now; a new lease counts before the package has noticed it."""
    path, *lines = state.FORWARDED.read(host).split("\n")
    sources = [line.split() for line in lines if line]
    if path:
        named = resolv_conf.servers(read_text(host.path(path)))
        usable = (each for each in named if is_address(each.partition("%")[0]) and each != host.built_in.address)
        sources = group(usable, sources)
    return Servers(path, sources)


def needs_forwarder(host: Host, servers: Servers) -> bool:
    """Return whether there are several servers.

    Without any server the last choice stays. That is so before a lease, and under resolvconf at each start of dnsmasq.
    """
    last = state.DNSMASQ_ARGUMENTS.read(host) or read_text(host.path(files.saved_path(state.DNSMASQ_ARGUMENTS)))
    return len(servers.addresses) > 1 if servers.addresses else ARGUMENT in last
