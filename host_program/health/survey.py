"""Gather what is on a host, for `plan`: nothing needs a running Consul, and every query has a short timeout."""

from __future__ import annotations

from host_program import state
from host_program.consul import api
from host_program.consul.config import effective
from host_program.dns import mode
from host_program.dns import plan as dns_plan
from host_program.firewall import plan as firewall_plan
from host_program.health.probes import consul, names, ports
from host_program.health.probes.network import Network, probe_network
from host_program.settings import Host
from host_program.system import dns_client, process_table, systemd
from host_program.system.systemd import DNSMASQ, DOCKER, REGISTRATOR, SNAP_DOCKER, Unit
from host_program.system.threads import start_thread

SECONDS = 0.7
FIREWALLS = ("ufw.service", "firewalld.service", "nftables.service", "netfilter-persistent.service")
ENGINES = (DOCKER, SNAP_DOCKER, "podman.socket", "containerd.service")


class Survey:
    """What is on a host; the programs are asked in parallel."""

    def __init__(self, host: Host) -> None:
        consul_unit = host.built_in.consul_unit
        units = start_thread(lambda: systemd.show(consul_unit, DNSMASQ, REGISTRATOR, *FIREWALLS, *ENGINES))
        listeners = start_thread(lambda: ports.on_port_53(host))
        network = start_thread(lambda: probe_network(host))
        resolver = start_thread(lambda: dns_plan.observe_resolver(host))
        upstreams = start_thread(lambda: _upstreams(host, network.result()))
        guard = start_thread(lambda: firewall_plan.make(host))

        self.host = host
        self.effective = effective.read(host)
        endpoint, self.agent = api.locate(host, self.effective, seconds=SECONDS, least=0.1)
        self.leader = api.ask(host, "status/leader", at=endpoint, seconds=SECONDS).text() if endpoint else ""
        self.processes = process_table.agents(host)
        self.foreign = consul.foreign_agents(host, self.processes)
        self.other_registrar = state.OTHER_REGISTRAR.read(host).strip()
        self.blockers = names.limits(host)

        self.units = units.result()
        self.consul_unit = self.units.get(consul_unit, Unit(consul_unit))
        self.listeners = listeners.result()
        self.network = network.result()
        self.resolver = mode.explain(resolver.result().seen, resolver.result().decision)
        self.is_resolver_blocked = bool(resolver.result().decision.reason)
        self.upstreams = upstreams.result()
        self.blocked = guard.result().blocked
        interfaces = guard.result().facts.network.interfaces.values()
        # Without a kernel module for dummies, our own interface is a bridge.
        self.bridges = [
            each.name for each in interfaces if each.kind == "bridge" and each.name != host.built_in.interface
        ]

    @property
    def role(self) -> str:
        """The running agent's role; empty if it does not describe itself."""
        if not self.agent.is_ok:
            return ""
        return "server" if self.agent.pick("Config", "Server") else "client"

    def active(self, *unit_names: str) -> list[str]:
        """Return the names of those units that are active."""
        return [name for name in unit_names if name in self.units and self.units[name].active == "active"]


def _upstreams(host: Host, network: Network) -> tuple[str, ...]:
    """Return dnsmasq's servers for outside names; where dnsmasq does not answer yet, those of resolv.conf."""
    # While no interface has our address, the query would leave the host.
    servers = dns_client.ask_dnsmasq_for_servers(host.built_in.address, seconds=SECONDS) if network.holders else ()
    outside = names.outside_servers(host, servers, names.list_forwarded(host, servers))
    return outside or names.servers_of_resolv_conf(host)
