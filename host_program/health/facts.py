"""Run the probes that several items of `check` need, or that take long: once, and in parallel."""

from __future__ import annotations

import os
from typing import NamedTuple

from host_program.applications.selection import describe_withheld
from host_program.consul import access, api
from host_program.consul.config import effective, endpoints
from host_program.consul.rendering import upstream_fallback
from host_program.firewall.trace.result import Firewall
from host_program.health.probes import consul, journal, names, ports
from host_program.health.probes.applications import Seen, probe_applications
from host_program.health.probes.cache import Cache, probe_cache
from host_program.health.probes.certificates import Certificate, probe_certificates
from host_program.health.probes.consul import Consul
from host_program.health.probes.docker import Docker, ask_inside, probe_docker
from host_program.health.probes.names import Dnsmasq, Resolver, Upstreams
from host_program.health.probes.network import Guard, Network, probe_guard, probe_network
from host_program.health.probes.node import Node, are_servers_in_maintenance, probe_node
from host_program.health.probes.ports import Holder
from host_program.health.probes.prefixes import probe_prefixes
from host_program.health.probes.published import Published, probe_published
from host_program.health.probes.servers import (
    Isolation,
    Outage,
    Servers,
    has_lost_servers,
    probe_isolation,
    probe_outage,
    probe_servers,
)
from host_program.health.probes.services import Services, probe_services
from host_program.settings import Host
from host_program.system import systemd
from host_program.system.docker import choose_unit
from host_program.system.systemd import DNSMASQ, DOCKER, GUARD, REGISTRATOR, SNAP_DOCKER, Unit
from host_program.system.threads import start_thread


class Facts(NamedTuple):
    """The facts about a host.

    ``holders`` are other programs that listen on the ports of Consul and dnsmasq, by port. ``complaints`` has the last
    complaint in the journal of each failing unit. ``firewall`` is asked only about what gets no answer.
    ``upstreams`` is None if dnsmasq does not answer. ``consul_name`` is the name under which Consul knows its own
    servers. ``listening`` are the ports of Consul and dnsmasq that are open at our address. ``outage`` is None unless a
    client reaches none of its servers. ``unusable`` is an answer of the agent that a probe could not use.
    ``not_denied`` are the policies of a secure cluster whose prefix a request without a token can still read.
    """

    host: Host
    is_root: bool
    units: dict[str, Unit]
    complaints: dict[str, str]
    holders: dict[int, Holder]
    network: Network
    guard: Guard | None
    consul: Consul
    dnsmasq: Dnsmasq
    upstreams: Upstreams | None
    resolver: Resolver
    docker: Docker
    published: Published | None
    firewall: Firewall
    consul_name: str
    servers: Servers
    certificates: tuple[Certificate, ...]
    node: Node
    listening: frozenset[int]
    applications: tuple[Seen, ...]
    withheld: tuple[str, ...]
    outage: Outage | None
    cache: Cache
    services: Services
    isolation: Isolation
    unusable: api.Answer | None
    not_denied: tuple[str, ...]

    def unit(self, name: str) -> Unit:
        """Return systemd's state of the unit."""
        return self.units.get(name) or Unit(name)

    @property
    def consul_unit(self) -> Unit:
        """Consul's unit, which is our own if the agent runs in a container."""
        return self.unit(self.host.built_in.consul_unit)

    @property
    def docker_unit(self) -> Unit:
        """Docker's unit, which the snap names in its own way."""
        return choose_unit(self.units)

    def is_late(self, port: int) -> bool:
        """Return whether the right program listens at this port of our address, so that its silence is a timeout."""
        return port in self.listening and port not in self.holders

    @property
    def has_dns(self) -> bool:
        """Whether dnsmasq answers at our address, or another program that knows Consul's names."""
        return _has_dns(self.dnsmasq, self.holders)


def gather(host: Host) -> Facts:
    """Gather all facts, as many as possible in parallel."""
    is_root = bool(host.root) or os.geteuid() == 0
    unit_names = (host.built_in.consul_unit, DNSMASQ, DOCKER, SNAP_DOCKER, REGISTRATOR, GUARD)
    of_backups = (systemd.BACKUP_TIMER, systemd.BACKUP) if host.values["BACKUP_DIR"] else ()
    of_join = (journal.JOIN,) if host.awaits_join else ()
    units_future = start_thread(lambda: systemd.show(*unit_names, *of_backups, *of_join))
    holders_future = start_thread(lambda: ports.survey(host))
    network_future = start_thread(lambda: probe_network(host))
    guard_future = start_thread(lambda: probe_guard(host) if is_root and host.built_in.guard else None)
    docker_future = start_thread(lambda: probe_docker(host, choose_unit(units_future.result())))
    published_future = start_thread(lambda: probe_published(host) if is_root else None)
    complaints_future = start_thread(lambda: journal.probe_journal(units_future.result()))
    applications_future = start_thread(lambda: probe_applications(host, is_root=is_root))

    # Each of these steps needs the result of the previous one.
    config = effective.read(host)
    http, dns = endpoints.http(host, config), endpoints.dns(host, config)
    agent = consul.ask_agent(host, http, config)
    servers_future = start_thread(lambda: probe_servers(host, agent))
    prefixes_future = start_thread(lambda: probe_prefixes(host, agent))
    services_future = start_thread(lambda: probe_services(host, agent) if is_root else Services())
    certificates_future = start_thread(lambda: probe_certificates(host, agent, config))
    name, port = consul.own_name(host, agent, config), consul.dns_port(host, dns)
    has_cache = bool(config.get("dns_config.use_cache") or agent.itself.pick("DebugConfig", "DNSUseCache"))
    query = names.name_to_ask(host, name, port, has_cache=has_cache)
    unit = units_future.result().get(host.built_in.consul_unit) or Unit(host.built_in.consul_unit)
    node_future = start_thread(lambda: probe_node(host, agent, unit, config))
    reply = consul.ask_names(host, query, agent, unit, dns)
    if reply and not reply.is_known and agent.advertised and are_servers_in_maintenance(host, agent):
        # A node's own name resolves in any state.
        name = query = name.replace("consul.service.", f"{agent.itself.text('Config', 'NodeName')}.node.", 1)
        reply = consul.ask_names(host, query, agent, unit, dns)
    replies = reply, None if reply else consul.ask_names_elsewhere(query, agent, dns, ours=host.built_in.address)
    consul_future = start_thread(
        lambda: consul.probe_consul(host, agent=agent, replies=replies, unit=unit, is_root=is_root, config=config)
    )
    outage_future = start_thread(
        lambda: (
            probe_outage(host, config)
            if has_lost_servers(host, consul_future.result(), servers_future.result())
            else None
        )
    )
    isolation_future = start_thread(
        lambda: probe_isolation(host, consul_future.result(), servers_future.result(), unit)
    )
    cache_future = start_thread(lambda: probe_cache(host, agent, unit, port) if has_cache and reply else Cache())
    # A name that nobody answers is not looked up elsewhere.
    answered = query if any(replies) or upstream_fallback.are_used(host) else ""
    dnsmasq = names.probe_dnsmasq(host, answered)
    upstreams_future = start_thread(lambda: names.probe_upstreams(host, dnsmasq))
    resolver_future = start_thread(lambda: names.probe_resolver(host, name, *replies, dnsmasq.reply))

    holders, listening = holders_future.result()
    if not (has_usual_port := consul.has_usual_port(host, http)):
        holders.pop(host.built_in.http_port, None)
    has_dns = _has_dns(dnsmasq, holders)
    engine = docker_future.result()
    if is_root and has_dns and engine.is_answering:
        has_api = agent.is_at_ours and access.level(host) != access.NAMES_ONLY
        engine = ask_inside(host, engine, answered, has_api=has_api)
    is_host_answered = has_dns and (consul_future.result().is_served or not has_usual_port)
    return Facts(
        host=host,
        is_root=is_root,
        units=units_future.result(),
        complaints=complaints_future.result(),
        holders=holders,
        network=network_future.result(),
        guard=guard_future.result(),
        consul=consul_future.result(),
        dnsmasq=dnsmasq,
        upstreams=upstreams_future.result(),
        resolver=resolver_future.result(),
        docker=engine,
        published=published_future.result(),
        firewall=_probe_firewall(host, engine, is_host_answered=is_host_answered) if is_root else Firewall(),
        consul_name=name,
        servers=servers_future.result(),
        certificates=certificates_future.result(),
        node=node_future.result(),
        listening=listening,
        applications=applications_future.result(),
        withheld=tuple(describe_withheld(host)),
        outage=outage_future.result(),
        cache=cache_future.result(),
        services=services_future.result(),
        isolation=isolation_future.result(),
        not_denied=prefixes_future.result(),
        unusable=api.unusable.get(host.root),
    )


def _has_dns(dnsmasq: Dnsmasq, holders: dict[int, Holder]) -> bool:
    return dnsmasq.is_answering and (dnsmasq.is_finding or 53 not in holders)


def _probe_firewall(host: Host, engine: Docker, *, is_host_answered: bool) -> Firewall:
    """Read the firewall's rules only if something gets no answer, because a large rule set takes time."""
    are_containers_answered = not engine.is_answering or engine.are_answered
    if is_host_answered and are_containers_answered:
        return Firewall()
    from host_program.firewall.trace import drops  # noqa: PLC0415 - a healthy host does not need it

    return drops.probe_firewall(
        host,
        is_host_answered=is_host_answered,
        are_containers_answered=are_containers_answered,
        container=engine.asked[-1].address if engine.asked else "",
    )
