"""Gather what is on a host, for `plan`: nothing needs a running Consul, and every query has a short timeout."""

from __future__ import annotations

from typing import NamedTuple

from host_program import state
from host_program.consul import api
from host_program.consul.api import Answer
from host_program.consul.config import effective
from host_program.consul.config.effective import Effective
from host_program.dns import blockers, mode
from host_program.dns import plan as dns_plan
from host_program.firewall import plan as firewall_plan
from host_program.health.probes import names, network, ports
from host_program.health.probes.network import Network
from host_program.health.probes.ports import Listener
from host_program.settings import Host
from host_program.system import dns_client, process_table, systemd
from host_program.system.process import have
from host_program.system.process_table import Process
from host_program.system.systemd import DNSMASQ, DOCKER, REGISTRATOR, SNAP_DOCKER, Unit
from host_program.system.threads import Future

SECONDS = 0.7
FIREWALLS = ("ufw.service", "firewalld.service", "nftables.service", "netfilter-persistent.service")
ENGINES = (DOCKER, SNAP_DOCKER, "podman.socket", "containerd.service")


class Facts(NamedTuple):
    """What was found out about a host."""

    host: Host
    effective: Effective
    units: dict[str, Unit]
    agent: Answer
    leader: str
    processes: list[Process]
    listeners: list[Listener]
    network: Network
    resolver: str
    is_resolver_blocked: bool
    upstreams: tuple[str, ...]
    bridges: tuple[str, ...]
    blocked: tuple[str, ...]
    has_dnsmasq: bool
    has_podman: bool
    has_other_agent: bool
    other_registrar: str
    blockers: dict[str, str]

    @property
    def consul_unit(self) -> Unit:
        """The state of Consul's unit."""
        return self.units.get(self.host.built_in.consul_unit, Unit(self.host.built_in.consul_unit))

    def active(self, *unit_names: str) -> list[str]:
        """Return the names of those units that are active."""
        return [name for name in unit_names if name in self.units and self.units[name].active == "active"]


def look(host: Host) -> Facts:
    """Find out everything, in parallel."""
    later_effective = Future(lambda: effective.read(host))
    later_units = Future(lambda: systemd.show(host.built_in.consul_unit, DNSMASQ, REGISTRATOR, *FIREWALLS, *ENGINES))
    later_agent = Future(lambda: _ask_agent(host, later_effective.get()))
    later_listeners = Future(lambda: ports.on_port_53(host))
    later_network = Future(lambda: network.look(host))
    later_resolver = Future(lambda: dns_plan.observe_resolver(host))
    later_upstreams = Future(lambda: _ask_dnsmasq(host, later_network.get()))
    later_guard = Future(lambda: firewall_plan.make(host))
    agent, leader = later_agent.get()
    resolver, guard = later_resolver.get(), later_guard.get()
    # Without a kernel module for dummies, our own interface is a bridge.
    interfaces = (each for each in guard.facts.network.interfaces.values() if each.name != host.built_in.interface)
    return Facts(
        host=host,
        effective=later_effective.get(),
        units=later_units.get(),
        agent=agent,
        leader=leader,
        processes=process_table.agents(host),
        listeners=later_listeners.get(),
        network=later_network.get(),
        resolver=mode.explain(resolver.seen, resolver.decision),
        is_resolver_blocked=bool(resolver.decision.reason),
        upstreams=_upstreams(host, later_upstreams.get()),
        bridges=tuple(each.name for each in interfaces if each.kind == "bridge"),
        blocked=guard.blocked,
        has_dnsmasq=have("dnsmasq"),
        has_podman=have("podman"),
        has_other_agent=state.OTHER_AGENT.exists(host),
        other_registrar=state.OTHER_REGISTRAR.read(host).strip(),
        blockers=blockers.by_kind(blockers.recorded(host)),
    )


def _ask_agent(host: Host, effective_config: Effective) -> tuple[Answer, str]:
    place, itself = api.locate(host, effective_config, seconds=SECONDS, least=0.1)
    return itself, api.ask(host, "status/leader", at=place, seconds=SECONDS).text() if place else ""


def _upstreams(host: Host, servers: tuple[str, ...]) -> tuple[str, ...]:
    """Return dnsmasq's servers for outside names; where dnsmasq does not answer yet, those of resolv.conf."""
    ours = f"{host.built_in.address}#"
    outside = tuple(server.removesuffix("#53") for server in servers if not server.startswith(ours))
    return outside or names.servers_of_resolv_conf(host)


def _ask_dnsmasq(host: Host, network: Network) -> tuple[str, ...]:
    """Ask dnsmasq for its servers; while no interface has our address, the question would leave the host."""
    return dns_client.ask_dnsmasq_for_servers(host.built_in.address, seconds=SECONDS) if network.holders else ()
