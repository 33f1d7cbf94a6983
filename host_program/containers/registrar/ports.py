"""Find the ports of a container, and where other hosts reach them."""

from __future__ import annotations

import re
import socket
import sys
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from host_program.consul.private_network import INNER
from host_program.containers.registrar.keys import bare, for_port
from host_program.containers.registrar.options import Publisher
from host_program.settings import PORT_LIMIT
from host_program.system.files import read_text

# The addresses that stand for every one, by whether the host's own is an IPv6 address.
EVERY = {False: {"", "0.0.0.0"}, True: {"", "::"}}  # noqa: S104 - nothing is bound
PORT = re.compile(r"([1-9][0-9]{0,4})(?:/(tcp|udp))?")
SHARED = "container:"
# Loopback and link-local addresses, and those that stand for every address of the other family.
LOCAL = re.compile(r"127\.|169\.254\.|fe80:|(?:0\.0\.0\.0|::1?)$")


class Port(NamedTuple):
    """A port of a container, and where others reach it; ``reason`` is why they do not."""

    number: int
    protocol: str
    address: str = ""
    outside: int = 0
    reason: str = ""


def find_ports(container: dict[str, Any], settings: dict[str, str], publisher: Publisher) -> list[Port]:
    """Return the container's ports that others may reach, in their order."""
    bindings = read_bindings(container)
    exposed = split_ports(_exposed(container, settings))
    chosen, mode = settings.get("network", ""), network_mode(container)
    if mode == "host":
        # Docker ignores --publish here, but it tells where the program listens, which may not be the image's default.
        given = split_ports([*(container["HostConfig"].get("PortBindings") or ()), *_named(settings)])
        kept = {port for port in exposed if not given or for_port(settings, *port)[1].get("name")}
        ports = [Port(*port, publisher.address, port[0]) for port in given | kept]
    elif mode.startswith(SHARED) and not ((chosen or publisher.is_internal) and own_address(container, chosen)):
        # Podman lists the ports of a pod with each of its containers.
        ports = []
    elif chosen or publisher.is_internal:
        address = own_address(container, chosen)
        reason = "" if address else f"has no address in the network {chosen}" if chosen else "has no address"
        ports = [Port(*port, address, port[0], reason) for port in exposed | split_ports(bindings)]
    else:
        ports = [
            _outside(port, bindings[name], container, publisher)
            for name in bindings
            for port in split_ports([name])
            if bindings[name]
        ]
    return sorted(ports)


def explain(container: dict[str, Any], settings: dict[str, str], *, has_ports: bool) -> Iterator[str]:
    """Yield why ports are not found that Registrator would register, or that the container has a name for."""
    bindings, exposed, mode = read_bindings(container), _exposed(container, settings), network_mode(container)
    for name in dict.fromkeys([*exposed, *bindings]):
        if name and not split_ports([name]):
            yield f"port {name} is not published: it must be one port of TCP or UDP, such as 80 or 53/udp"
    is_named = any(value and bare(key) == "name" for key, value in settings.items())
    if has_ports or not (is_named or (exposed and not bindings)):
        return
    if mode.startswith(SHARED):
        yield (
            f"is not published: it uses the network of container {network_owner(container)[:12]}; "
            "publish the port there, and name it there with SERVICE_<port>_NAME"
        )
    elif mode == "host":
        yield "is not published: its image exposes no port; set SERVICE_PORTS"
    elif mode == "none":
        yield "is not published: it has no network"
    else:
        yield "is not published: it has no published port; use --publish, or set SERVICE_NETWORK"


def network_owner(container: dict[str, Any]) -> str:
    """Return the ID of the container whose network it uses; empty if it has its own, or the host's."""
    mode = network_mode(container)
    return mode[len(SHARED) :] if mode.startswith(SHARED) else ""


def open_address(container: dict[str, Any], settings: dict[str, str], publisher: Publisher) -> str:
    """Return the address at which others reach every port of a container; empty if they reach only published ones."""
    chosen = settings.get("network", "")
    if network_mode(container) == "host":
        return publisher.address
    return own_address(container, chosen) if chosen or publisher.is_internal else ""


def read_networks(container: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Return the container's settings in each of its networks."""
    networks = (container.get("NetworkSettings") or {}).get("Networks") or {}
    return {name: each or {} for name, each in networks.items()}


def read_bindings(container: dict[str, Any]) -> dict[str, Any]:
    """Return the host's addresses and ports for each port of the container, such as 80/tcp."""
    return (container.get("NetworkSettings") or {}).get("Ports") or {}


def _exposed(container: dict[str, Any], settings: dict[str, str]) -> list[str]:
    return [*((container.get("Config") or {}).get("ExposedPorts") or ()), *_named(settings)]


def _named(settings: dict[str, str]) -> list[str]:
    return [name.strip() for name in settings.get("ports", "").split(",") if name.strip()]


def network_mode(container: dict[str, Any]) -> str:
    """Return the argument of --network, such as host or container:ID."""
    return str((container.get("HostConfig") or {}).get("NetworkMode") or "")


def split_ports(names: Iterable[str]) -> set[tuple[int, str]]:
    """Return the numbers and protocols of names such as 80/tcp; others, such as ranges, are left out."""
    matches = [PORT.fullmatch(name.strip()) for name in names]
    ports = {(int(match[1]), match[2] or "tcp") for match in matches if match}
    return {port for port in ports if port[0] <= PORT_LIMIT}


def own_address(container: dict[str, Any], chosen: str) -> str:
    """Return the container's address in a network; without a name, in Docker's default one, or else in the first."""
    networks = read_networks(container)
    named = [networks.get(chosen)] if chosen else [networks.get("bridge"), *networks.values()]
    return next((each["IPAddress"] for each in named if each and each.get("IPAddress")), "")


def _outside(
    port: tuple[int, str], bindings: list[dict[str, str]], container: dict[str, Any], publisher: Publisher
) -> Port:
    """Return where other hosts reach a published port: at the host's address if at any."""
    (number, protocol), address = port, publisher.address
    every = EVERY[":" in address]
    for binding in sorted(bindings, key=lambda each: (each.get("HostIp") or "") not in {address, *every}):
        bound, outside = binding.get("HostIp") or "", int(binding.get("HostPort") or 0)
        if not outside:
            continue
        if bound in every:
            return Port(number, protocol, address, outside)
        if not LOCAL.match(bound) and (bound == address or not _is_inner(bound, container, publisher)):
            return Port(number, protocol, bound, outside)
    at = " and ".join(dict.fromkeys(binding.get("HostIp") or "" for binding in bindings))
    return Port(number, protocol, reason=f"port {number} is published only at {at}, which other hosts do not reach")


def _is_inner(address: str, container: dict[str, Any], publisher: Publisher) -> bool:
    """Return whether an address of the host is the package's own, or that of a container engine's bridge."""
    gateways = (each.get(key) for each in read_networks(container).values() for key in ("Gateway", "IPv6Gateway"))
    if address in {publisher.guarded_address, *gateways}:
        return True
    if ":" in address:
        return False
    number = int.from_bytes(socket.inet_aton(address), sys.byteorder)
    routes = (line.split() for line in read_text(publisher.routes).splitlines()[1:])
    # Routers may lead to an address on a dummy interface, as for anycast.
    bridged = (each for each in routes if INNER.match(each[0]) and not each[0].startswith(("dummy", "lo")))
    return any(number & int(each[7], 16) == int(each[1], 16) for each in bridged)
