"""Observe the private ports of this host's applications, the address of the cluster, and whom they answer there."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import advertise, api, private_network
from host_program.firewall import members
from host_program.firewall.interfaces import Network
from host_program.firewall.private_ports import PUBLIC, Port, numbers, without
from host_program.settings import Host
from host_program.system import changes, docker
from host_program.system.files import matching, read_text

SECONDS = 1.0
FORMER_KEY = "FORMER_PORTS"
RESTRICTED = "restricted"
# As nft names them, by whether an address has a colon.
FAMILIES = ("ip", "ip6")
# The address that the registrar publishes in place of the agent's.
OWN_ADDRESS = re.compile(r"""(?:^|\s)--?ip[=\s]+["']?([0-9a-f.:]+)""")


class Seen(NamedTuple):
    """The last answers of the agent and of Docker.

    ``chosen`` has the family, the protocol and the number of each random port; Docker may choose one for each
    family. RESTRICTED follows unless it is a former port. ``others`` has the bridge, the protocol and the container's
    port of each one that is alike, but not private.
    """

    address: str = ""
    chosen: Sequence[Sequence[str]] = ()
    others: Sequence[Sequence[str]] = ()


class PortFacts(NamedTuple):
    """What the rules need; rules.py says what each value does."""

    # The family, the protocol, and the host's port or range.
    private: tuple[tuple[str, ...], ...] = ()
    # The protocol, the container's port, and the range from which Docker chooses the host's.
    random: tuple[tuple[str, ...], ...] = ()
    not_private: tuple[tuple[str, ...], ...] = ()
    # The cluster's addresses with their interfaces. That of an address on a loopback or dummy interface is empty.
    entrances: tuple[tuple[str, str], ...] = ()
    members: tuple[str, ...] = ()
    # Those of ``private`` that public addresses still reach.
    former: tuple[tuple[str, ...], ...] = ()

    def closes(self, address: str, protocol: str, number: int) -> bool:
        """Return whether a port at this address of the host is a private one."""
        kind = (FAMILIES[":" in address], protocol)
        return any(each[:2] == kind and number in numbers(each[2]) for each in self.private)


def recorded(host: Host) -> dict[str, list[Port]]:
    """Return the private ports of each application."""
    paths = matching(host, state.PRIVATE_PORTS("*"))
    return {os.path.basename(path).rpartition(".")[0]: [Port(*each) for each in _read(host, path)] for path in paths}


def former_ports(host: Host, application: str) -> list[Port]:
    """Return the private ports that release 0.9.0 has recorded, and has left open to public addresses."""
    paths = (state.PRIVATE_PORTS(application), state.RESTRICTED_PORTS(application))
    ports, restricted = ([Port(*each) for each in _read(host, path)] for path in paths)
    return without(ports, restricted)


def last_seen(host: Host) -> Seen:
    """Return what `refresh` has stored."""
    return Seen(*_read(host, state.PRIVATE_PORTS_SEEN))


def observe(host: Host, network: Network) -> PortFacts:
    """Read only files and the network, so that every user and every unit comes to the same rules."""
    applications = recorded(host)
    ports = [port for each in applications.values() for port in each]
    if not ports:
        return PortFacts()
    seen = last_seen(host)
    entrances = tuple(sorted(set(_entrances(host, network, seen.address))))
    is_kept = host.values[FORMER_KEY] == "open" and any(_has_public_route(network, *each) for each in entrances)
    former = [port for name in applications for port in former_ports(host, name)] if is_kept else []
    random = [(port.protocol, port.target, _choice(host, port)) for port in ports if port.is_random]
    return PortFacts(
        private=_on_host(ports, seen.chosen),
        random=tuple(sorted(set(random))),
        not_private=tuple(map(tuple, seen.others)),
        entrances=entrances,
        members=tuple(sorted(members.recorded(host))),
        former=_on_host(former, [each for each in seen.chosen if former and RESTRICTED not in each]),
    )


def _on_host(ports: Sequence[Port], chosen: Sequence[Sequence[str]]) -> tuple[tuple[str, ...], ...]:
    fixed = [(family, each.protocol, each.published) for each in ports if not each.is_random for family in FAMILIES]
    return tuple(sorted({*fixed, *(tuple(each[:3]) for each in chosen)}))


def _has_public_route(network: Network, device: str, address: str) -> bool:
    """Return whether a caller with a public address can have used this entrance; a cloud may translate one to it."""
    destinations = (address, *(route.destination for route in network.routes if route.device == device))
    return not device or not all(map(members.PRIVATE.match, destinations))


def refresh(host: Host) -> None:
    """Store the present answers. Hold state.GUARD_LOCK, and load the rules afterwards."""
    if any(recorded(host).values()):
        text = json.dumps(ask(host))
        changes.execute(changes.optional(changes.write(host, "guard", state.PRIVATE_PORTS_SEEN, text.encode())))
        members.refresh(host)


def ask(host: Host, *, with_agent: bool = True) -> Seen:
    """Ask the agent and Docker; the last answer of a silent one stays."""
    last = last_seen(host)
    address = (_ask_agent(host) if with_agent else "") or last.address
    random = [(name, port) for name, ports in recorded(host).items() for port in ports if port.is_random]
    if not random:
        return Seen(address, [], [])
    containers = docker.ask_socket(host, "/containers/json", seconds=SECONDS) if docker.may_ask() else None
    if not isinstance(containers, list):
        return last._replace(address=address)
    former = {(name, port) for name in dict(random) for port in former_ports(host, name)}
    chosen: set[tuple[str, ...]] = set()
    others: set[tuple[str, ...]] = set()
    for container in containers:
        owner = [(container.get("Labels") or {}).get(f"com.docker.compose.{key}") for key in ("project", "service")]
        networks = ((container.get("NetworkSettings") or {}).get("Networks") or {}).values()
        for each in container.get("Ports") or ():
            protocol, target, number = each["Type"], str(each["PrivatePort"]), each.get("PublicPort")
            alike = [
                (name, port)
                for name, port in random
                if (port.protocol, port.target) == (protocol, target) and number in numbers(_choice(host, port))
            ]
            own = {(name, port) for name, port in alike if [name, port.service] == owner}
            if own and str(number) not in PUBLIC:
                mark = () if own & former else (RESTRICTED,)
                chosen.add((FAMILIES[":" in each["IP"]], protocol, str(number), *mark))
            elif alike:
                others.update((f"br-{network['NetworkID'][:12]}", protocol, target) for network in networks)
    return Seen(address, sorted(map(list, chosen)), sorted(map(list, others)))


def _ask_agent(host: Host) -> str:
    itself = api.ask(host, "agent/self", seconds=SECONDS)
    bound, advertised = itself.text("DebugConfig", "BindAddr"), itself.text("Member", "Addr")
    if bound not in {"", advertise.ANY_IPV4, "::"}:
        return bound
    # A cloud translates an advertised address that the host lacks.
    network = advertise.Network(host)
    return advertised and (advertised if network.has(advertised) else network.default_address)


def _entrances(host: Host, network: Network, running: str) -> Iterator[tuple[str, str]]:
    """Yield the address that the agent has, and the one that it gets at its next start."""
    started = state.CONSUL_ADDRESS.read(host).strip()
    is_selected = private_network.is_used(host)
    wanted = {running, started, host.fixed_address}
    if is_selected:
        wanted.add(private_network.choose(host, network.addresses, started))
    present = [*network.addresses, *(advertise.listed("-6") if any(":" in each for each in wanted) else ())]
    # An address that somebody has chosen may belong to a VPN that is down, and no other one takes its place.
    is_chosen = is_selected or host.fixed_address or (running and not started)
    if not is_chosen and wanted.isdisjoint(address for _, address in present):
        wanted.add(advertise.Network(host).default_address)
    wanted.update(OWN_ADDRESS.findall(f"{host.built_in.registrator_flags} {host.values['REGISTRATOR_OPTIONS']}"))
    virtual = {"lo", *(each.name for each in network.interfaces.values() if each.kind == "dummy")}
    yield from (("" if name in virtual else name, address) for name, address in present if address in wanted)


def _choice(host: Host, port: Port) -> str:
    """Return the range from which Docker chooses a port."""
    usual = read_text(host.path("/proc/sys/net/ipv4/ip_local_port_range"), 100) or "32768 60999"
    return port.published or "-".join(usual.split())


def _read(host: Host, path: str) -> Any:
    try:
        return json.loads(read_text(host.path(path)))
    except ValueError:
        return ()
