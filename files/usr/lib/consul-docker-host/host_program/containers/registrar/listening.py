"""Find out whether a container listens at its ports, from the kernel's table of its network.

A connection would prove nothing, because Docker's proxy accepts it, and some servers count it as an attack.
"""

from __future__ import annotations

from typing import Any

from host_program.containers.registrar.ports import split_ports
from host_program.settings import Host
from host_program.system import sockets


def closed_ports(host: Host, container: dict[str, Any]) -> dict[int, str]:
    """Return the published TCP ports at which no connection from outside the container arrives, with the reason."""
    bindings = (container.get("NetworkSettings") or {}).get("Ports") or {}
    ports = sorted(port for port, kind in split_ports(name for name in bindings if bindings[name]) if kind == "tcp")
    listeners = list(sockets.read(host.root, process=container["State"]["Pid"])) if ports else []
    outward = {each.port for each in listeners if not _is_loopback(each.address)}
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
    return address == "::1" or address.removeprefix("::ffff:").startswith("127.")
