"""Find other programs that listen on the ports of Consul and dnsmasq."""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program.settings import Host
from host_program.system import sockets
from host_program.system.files import read_text

# Anybody may run a program with any name, and root is shown this one in a remedy.
PLAIN_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+-]*")
UNKNOWN_NAME = "another program"
EVERYWHERE = ("127.0.0.1", "0.0.0.0", "*")  # noqa: S104 - nothing is bound


class Holder(NamedTuple):
    """A program that listens at an address, with its process and its systemd unit, as far as they are known."""

    address: str
    program: str
    process: int
    unit: str


def survey(host: Host) -> tuple[dict[int, Holder], frozenset[int]]:
    """Return the same, and the ports at which any program listens at our address."""
    programs = {host.built_in.http_port: "consul", host.built_in.dns_port: "consul", 53: "dnsmasq"}
    holders: dict[int, Holder] = {}
    found = list(sockets.holders(*programs, root=host.root))
    for each in found:
        users = dict(each.processes)
        # dnsmasq leaves port 53 of 127.0.0.1 to another program.
        if each.address not in {host.built_in.address, *EVERYWHERE} or (each.address, each.port) == ("127.0.0.1", 53):
            continue
        if not users or each.port in holders or programs[each.port] in users:
            continue
        # systemd also holds the socket of a socket unit.
        program, process = next(((name, number) for name, number in users.items() if number != 1), ("systemd", 1))
        # The socket itself may be in the control group of systemd, which has opened it.
        owner = each._replace(groups=read_text(host.path(f"/proc/{process}/cgroup")) or each.groups)
        # A program that a user has started belongs to the manager of all that runs for this user.
        unit = "" if "/user@" in owner.groups else owner.unit
        program = program if PLAIN_NAME.fullmatch(program) else UNKNOWN_NAME
        holders[each.port] = Holder(each.address, program, process, unit)
    ours = {host.built_in.address, *EVERYWHERE} - {"127.0.0.1"}
    return holders, frozenset(each.port for each in found if each.address in ours)


def on_port_53(host: Host) -> list[Holder]:
    """Return the programs that listen on port 53, each with its address once."""
    listeners: dict[tuple[str, str], Holder] = {}
    for each in sockets.holders(53, seconds=1.0, root=host.root):
        name, process = each.processes[0] if each.processes else (each.unit.rpartition(".")[0], 0)
        listeners.setdefault((each.address, name), Holder(each.address, name, process, each.unit))
    return list(listeners.values())
