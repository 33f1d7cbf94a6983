"""Gather what is on a host, for `plan`: nothing needs a running Consul, and every query has a short timeout."""

from __future__ import annotations

from typing import NamedTuple

from host_program import state
from host_program.consul import api, missing
from host_program.consul.api import Answer
from host_program.consul.config import effective
from host_program.consul.config.effective import Effective
from host_program.consul.missing import Missing
from host_program.dns import mode
from host_program.dns import plan as dns_plan
from host_program.firewall import plan as firewall_plan
from host_program.health.probes import consul, names, network, ports
from host_program.health.probes.network import Network
from host_program.health.probes.ports import Holder
from host_program.settings import Host
from host_program.system import dns_client, process_table, systemd
from host_program.system.process import have
from host_program.system.process_table import Process
from host_program.system.systemd import DNSMASQ, DOCKER, REGISTRATOR, SNAP_DOCKER, Unit
from host_program.system.threads import start_thread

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
    foreign: tuple[Process, ...]
    listeners: list[Holder]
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
    missing: tuple[Missing, ...] = ()

    @property
    def consul_unit(self) -> Unit:
        """The state of Consul's unit."""
        return self.units.get(self.host.built_in.consul_unit, Unit(self.host.built_in.consul_unit))

    @property
    def role(self) -> str:
        """The running agent's role; empty if it does not describe itself."""
        if not self.agent.is_ok:
            return ""
        return "server" if self.agent.pick("Config", "Server") else "client"

    def active(self, *unit_names: str) -> list[str]:
        """Return the names of those units that are active."""
        return [name for name in unit_names if name in self.units and self.units[name].active == "active"]


def survey_host(host: Host) -> Facts:
    """Find out everything, in parallel."""
    units_future = start_thread(
        lambda: systemd.show(host.built_in.consul_unit, DNSMASQ, REGISTRATOR, *FIREWALLS, *ENGINES)
    )
    listeners_future = start_thread(lambda: ports.on_port_53(host))
    network_future = start_thread(lambda: network.probe_network(host))
    resolver_future = start_thread(lambda: dns_plan.observe_resolver(host))
    upstreams_future = start_thread(lambda: _upstreams(host, network_future.result()))
    guard_future = start_thread(lambda: firewall_plan.make(host))
    config = effective.read(host)
    endpoint, agent = api.locate(host, config, seconds=SECONDS, least=0.1)
    leader = api.ask(host, "status/leader", at=endpoint, seconds=SECONDS).text() if endpoint else ""
    resolver, guard, processes = resolver_future.result(), guard_future.result(), process_table.agents(host)
    # Without a kernel module for dummies, our own interface is a bridge.
    interfaces = (each for each in guard.facts.network.interfaces.values() if each.name != host.built_in.interface)
    return Facts(
        host=host,
        effective=config,
        units=units_future.result(),
        agent=agent,
        leader=leader,
        processes=processes,
        foreign=consul.foreign_agents(host, processes),
        listeners=listeners_future.result(),
        network=network_future.result(),
        resolver=mode.explain(resolver.seen, resolver.decision),
        is_resolver_blocked=bool(resolver.decision.reason),
        upstreams=upstreams_future.result(),
        bridges=tuple(each.name for each in interfaces if each.kind == "bridge"),
        blocked=guard.blocked,
        has_dnsmasq=have("dnsmasq"),
        has_podman=have("podman"),
        has_other_agent=state.OTHER_AGENT.exists(host),
        other_registrar=state.OTHER_REGISTRAR.read(host).strip(),
        blockers=names.limits(host),
        missing=missing.programs(host),
    )


def _upstreams(host: Host, network: Network) -> tuple[str, ...]:
    """Return dnsmasq's servers for outside names; where dnsmasq does not answer yet, those of resolv.conf."""
    # While no interface has our address, the query would leave the host.
    servers = dns_client.ask_dnsmasq_for_servers(host.built_in.address, seconds=SECONDS) if network.holders else ()
    outside = names.outside_servers(host, servers, names.list_forwarded(host, servers))
    return outside or names.servers_of_resolv_conf(host)
