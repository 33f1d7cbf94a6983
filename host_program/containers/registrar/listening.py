"""Find out whether a container listens at its ports, from the kernel's table of its network.

A connection would prove nothing, because Docker's proxy accepts it, and some servers count it as an attack.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from host_program.containers.registrar.ports import read_bindings, split_ports
from host_program.settings import Host
from host_program.system import sockets
from host_program.system.files import read_text


def count_sockets(host: Host, process: int) -> str:
    """Return how many TCP sockets are in use in the network of a process, by family; empty if that cannot be read.

    This takes a hundredth of the time of the table, for which the kernel searches the connections of all networks.
    """
    tables = (read_text(host.path(f"/proc/{process}/net/{name}"), 4096) for name in ("sockstat", "sockstat6"))
    return " ".join(line.split()[2] for text in tables for line in text.splitlines() if line.startswith("TCP"))


def published_ports(container: dict[str, Any]) -> list[int]:
    """Return the TCP ports of a container that are published."""
    bindings = read_bindings(container)
    return [port for port, kind in split_ports(name for name in bindings if bindings[name]) if kind == "tcp"]


def closed_ports(host: Host, container: dict[str, Any], wanted: Iterable[int]) -> dict[int, str]:
    """Return the ``wanted`` TCP ports that take no connection from outside, with the reason."""
    ports, listeners, outward = sorted(wanted), [], set()
    for each in sockets.read(host.root, process=container["State"]["Pid"]) if ports else ():
        listeners.append(each)
        if not _is_loopback(each.address):
            outward.add(each.port)
        if outward.issuperset(ports):
            return {}
    others = f", but at {', '.join(map(str, sorted(outward)))}" if outward.difference(ports) else ""
    inward = {each.port: each.address for each in listeners}
    return {
        port: f"listens at port {port} only on its loopback address {inward[port]}, not on 0.0.0.0"
        if port in inward
        else f"does not listen at its published port {port}{others}"
        for port in ports
        if port not in outward
    }


def _is_loopback(address: str) -> bool:
    return address == "::1" or address.startswith("127.")
