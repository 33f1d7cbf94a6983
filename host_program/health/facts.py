"""Gather all facts about a host for the check, once; checks interpret the results."""

from __future__ import annotations

import os
from typing import NamedTuple

from host_program.applications.project import Difference
from host_program.applications.selection import describe_withheld
from host_program.consul import access, api
from host_program.consul.config import effective, endpoints
from host_program.consul.rendering import upstream_fallback
from host_program.consul.stored import data
from host_program.firewall.trace.result import Firewall
from host_program.health.checks import (
    application,
    backup,
    certificates,
    container,
    disk,
    environment,
    registrator,
    services,
    settings,
    units,
)
from host_program.health.checks import dns as cache
from host_program.health.checks.application import Seen
from host_program.health.checks.certificates import Certificate
from host_program.health.checks.container import Reach
from host_program.health.checks.disk import FullDisk
from host_program.health.checks.dns import Cache
from host_program.health.checks.registrator import Published
from host_program.health.checks.services import Services
from host_program.health.checks.settings import SettingsFile
from host_program.health.checks.units import Failed
from host_program.health.probes import (
    consul,
    docker,
    isolation,
    join,
    journal,
    names,
    network,
    node,
    outage,
    ports,
    servers,
)
from host_program.health.probes.consul import Consul
from host_program.health.probes.docker import Docker
from host_program.health.probes.isolation import Isolation
from host_program.health.probes.names import Dnsmasq, Resolver, Upstreams
from host_program.health.probes.network import Guard, Network
from host_program.health.probes.node import Node
from host_program.health.probes.outage import Outage
from host_program.health.probes.ports import Holder
from host_program.health.probes.servers import Servers
from host_program.settings import Host
from host_program.system import systemd
from host_program.system.docker import choose_unit
from host_program.system.systemd import DNSMASQ, DOCKER, GUARD, REGISTRATOR, SNAP_DOCKER, Unit
from host_program.system.threads import start_thread


class Facts(NamedTuple):
    """The facts about a host.

    ``holders`` are other programs that listen on the ports of Consul and dnsmasq, by port. ``complaints`` has the last
    complaint in the journal of each failing unit. ``proxies`` are files that set a proxy without an exception for our
    address. ``firewall`` is asked only about what gets no answer. ``upstreams`` is None if dnsmasq does not answer.
    ``consul_name`` is the name under which Consul knows its own servers. ``last_backup`` is the time of the newest
    one (0: there is none), or None if it is unknown or this host makes none. ``listening`` are the ports of Consul
    and dnsmasq that are open at our address. ``outage`` is None unless a client reaches none of its servers.
    ``unusable`` is an answer of the agent that a probe could not use.
    """

    host: Host
    is_root: bool
    settings_file: SettingsFile
    units: dict[str, Unit]
    complaints: dict[str, str]
    holders: dict[int, Holder]
    network: Network
    guard: Guard | None
    consul: Consul
    dnsmasq: Dnsmasq
    upstreams: Upstreams | None
    resolver: Resolver
    has_variable: bool
    proxies: tuple[str, ...]
    docker: Docker
    published: Published | None
    firewall: Firewall
    consul_name: str
    servers: Servers
    certificates: tuple[Certificate, ...]
    has_backups: bool
    last_backup: int | None
    node: Node = Node()
    listening: frozenset[int] = frozenset()
    reach: Reach | None = None
    applications: tuple[Seen, ...] = ()
    withheld: tuple[str, ...] = ()
    failed_units: tuple[Failed, ...] = ()
    outage: Outage | None = None
    cache: Cache = Cache()
    left_data: tuple[Difference, ...] = ()
    full_disks: tuple[FullDisk, ...] = ()
    services: Services = Services()
    isolation: Isolation = Isolation()
    unusable: api.Answer | None = None
    unresolving: tuple[str, ...] = ()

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
    of_join = (join.SERVICE,) if host.awaits_join else ()
    units_future = start_thread(lambda: systemd.show(*unit_names, *of_backups, *of_join))
    holders_future = start_thread(lambda: ports.survey(host))
    network_future = start_thread(lambda: network.probe_network(host))
    guard_future = start_thread(lambda: network.probe_guard(host) if is_root and host.built_in.guard else None)
    docker_future = start_thread(lambda: docker.probe_docker(host, choose_unit(units_future.result())))
    published_future = start_thread(lambda: registrator.probe_published(host) if is_root else None)
    complaints_future = start_thread(lambda: journal.probe_journal(units_future.result()))
    applications_future = start_thread(lambda: application.probe_applications(host, is_root=is_root))
    failed_future = start_thread(lambda: units.probe_units(host))

    # Each of these steps needs the result of the previous one.
    config = effective.read(host)
    http, dns = endpoints.http(host, config), endpoints.dns(host, config)
    agent = consul.ask_agent(host, http, config)
    servers_future = start_thread(lambda: servers.probe_servers(host, agent))
    services_future = start_thread(lambda: services.probe_services(host, agent) if is_root else Services())
    certificates_future = start_thread(lambda: certificates.probe_certificates(host, agent, config))
    has_backups = bool(of_backups) and consul.is_server(host, agent, config)
    name = consul.own_name(host, agent, config)
    has_cache = bool(config.get("dns_config.use_cache") or agent.itself.pick("DebugConfig", "DNSUseCache"))
    query = names.name_to_ask(host, name, consul.dns_port(host, dns), has_cache=has_cache)
    unit = units_future.result().get(host.built_in.consul_unit) or Unit(host.built_in.consul_unit)
    node_future = start_thread(lambda: node.probe_node(host, agent, unit, config))
    reply = consul.ask_names(host, query, agent, unit, dns)
    if reply and not reply.is_known and agent.advertised and node.are_servers_in_maintenance(host, agent):
        # A node's own name resolves in any state.
        name = query = name.replace("consul.service.", f"{agent.itself.text('Config', 'NodeName')}.node.", 1)
        reply = consul.ask_names(host, query, agent, unit, dns)
    replies = reply, None if reply else consul.ask_names_elsewhere(query, agent, dns, ours=host.built_in.address)
    consul_future = start_thread(
        lambda: consul.probe_consul(
            host, agent=agent, replies=replies, unit=unit, is_root=is_root, effective_config=config
        )
    )
    outage_future = start_thread(lambda: _probe_outage(host, consul_future.result(), servers_future.result()))
    isolation_future = start_thread(
        lambda: isolation.probe_isolation(host, consul_future.result(), servers_future.result(), unit)
    )
    port = consul.dns_port(host, dns)
    cache_future = start_thread(lambda: cache.probe_cache(host, agent, unit, port) if has_cache and reply else Cache())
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
        engine = docker.ask_inside(host, engine, answered, has_api=has_api)
    is_host_answered = has_dns and (consul_future.result().is_served or not has_usual_port)
    registered = published_future.result()
    return Facts(
        host=host,
        is_root=is_root,
        settings_file=settings.probe_settings(host, is_root=is_root),
        units=units_future.result(),
        complaints=complaints_future.result(),
        holders=holders,
        network=network_future.result(),
        guard=guard_future.result(),
        consul=consul_future.result(),
        dnsmasq=dnsmasq,
        upstreams=upstreams_future.result(),
        resolver=resolver_future.result(),
        has_variable=names.has_variable(host),
        proxies=environment.probe_proxies(host),
        docker=engine,
        published=registered,
        firewall=_probe_firewall(host, engine, is_host_answered=is_host_answered) if is_root else Firewall(),
        consul_name=name,
        servers=servers_future.result(),
        certificates=certificates_future.result(),
        has_backups=has_backups,
        last_backup=backup.newest(host) if has_backups else None,
        node=node_future.result(),
        listening=listening,
        reach=container.probe_reach(host, engine.asked or (), registered.targets)
        if registered and engine.are_answered
        else None,
        applications=applications_future.result(),
        withheld=tuple(describe_withheld(host)),
        failed_units=failed_future.result(),
        outage=outage_future.result(),
        cache=cache_future.result(),
        left_data=application.probe_left_data(host, is_root=is_root),
        full_disks=disk.probe_disk(host, engine.engine, data.directory(host, config)),
        services=services_future.result(),
        isolation=isolation_future.result(),
        unusable=api.unusable.get(host.root),
        unresolving=container.probe_resolving(host, engine, answered)
        if dnsmasq.is_finding and engine.are_answered
        else (),
    )


def _probe_outage(host: Host, found: Consul, known: Servers) -> Outage | None:
    agent = found.agent
    is_lost = found.unsigned or (agent.is_answering and not agent.leader and not known.peers)
    return (
        outage.probe_outage(host, found.effective)
        if is_lost and not consul.is_server(host, agent, found.effective)
        else None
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
