"""Gather all facts about a host for the check, once; only the links decide what they mean."""

from __future__ import annotations

import os
from typing import NamedTuple

from host_program.consul import access, upstream_fallback
from host_program.consul.config import effective, endpoints
from host_program.firewall.trace.result import Firewall
from host_program.health.probes import consul, docker, journal, names, network, ports, proxies, published, settings
from host_program.health.probes.consul import Consul
from host_program.health.probes.docker import Docker
from host_program.health.probes.names import Dnsmasq, Resolver, Upstreams
from host_program.health.probes.network import Guard, Network
from host_program.health.probes.ports import Holder
from host_program.health.probes.published import Published
from host_program.health.probes.settings import SettingsFile
from host_program.settings import Host
from host_program.system import systemd as units
from host_program.system.dns_client import Reply
from host_program.system.docker import choose_unit
from host_program.system.systemd import DNSMASQ, DOCKER, GUARD, REGISTRATOR, SNAP_DOCKER, Unit
from host_program.system.threads import Future


class Facts(NamedTuple):
    """The facts about a host.

    ``holders`` are other programs that listen on the ports of Consul and dnsmasq, by port. ``complaints`` has the last
    complaint in the journal of each failing unit. ``proxies`` are files that set a proxy without an exception for our
    address. ``firewall`` is asked only about what gets no answer. ``upstreams`` is None if dnsmasq does not answer.
    ``consul_name`` is the name under which Consul knows its own servers.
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

    def unit(self, name: str) -> Unit:
        """Return systemd's state of the unit."""
        return self.units.get(name) or Unit(name)

    @property
    def docker_unit(self) -> Unit:
        """Docker's unit, which the snap names in its own way."""
        return choose_unit(self.units)

    @property
    def has_dns(self) -> bool:
        """Whether dnsmasq answers at our address, or another program that knows Consul's names."""
        return _has_dns(self.dnsmasq, self.holders)


def gather(host: Host) -> Facts:
    """Gather all facts, as many as possible in parallel."""
    is_root = bool(host.root) or os.geteuid() == 0
    later_units = Future(lambda: _show_units(host))
    later_holders = Future(lambda: ports.look(host))
    later_network = Future(lambda: network.look(host))
    later_guard = Future(lambda: network.look_at_guard(host)) if is_root and host.built_in.guard else None
    later_effective = Future(lambda: effective.read(host))
    later_http = Future(lambda: endpoints.http(host, later_effective.get()))
    later_agent = Future(lambda: consul.ask_agent(host, later_http.get(), later_effective.get()))
    later_name = Future(lambda: consul.own_name(host, later_agent.get(), later_effective.get()))
    later_asked = Future(lambda: _name_to_ask(host, later_name.get(), later_agent.get(), later_effective.get()))
    later_replies = Future(
        lambda: _ask_for_names(
            host,
            later_asked.get(),
            later_agent.get(),
            _unit(later_units, host.built_in.consul_unit),
            endpoints.dns(host, later_effective.get()),
        )
    )
    # Without an answer of anybody for it, the name is not asked elsewhere.
    later_answered = Future(
        lambda: later_asked.get() if any(later_replies.get()) or upstream_fallback.are_used(host) else ""
    )
    later_dnsmasq = Future(lambda: names.look_at_dnsmasq(host, later_answered.get()))
    later_upstreams = Future(lambda: names.look_at_upstreams(host, later_dnsmasq.get()))
    later_resolver = Future(
        lambda: names.look_at_resolver(host, later_name.get(), *later_replies.get(), later_dnsmasq.get().reply)
    )
    later_docker = Future(lambda: docker.look(host, choose_unit(later_units.get())))
    later_published = Future(lambda: published.look(host) if is_root else None)
    later_complaints = Future(lambda: journal.look(later_units.get()))
    later_consul = Future(
        lambda: consul.look(
            host,
            agent=later_agent.get(),
            replies=later_replies.get(),
            unit=_unit(later_units, host.built_in.consul_unit),
            is_root=is_root,
            effective_config=later_effective.get(),
        )
    )
    holders = later_holders.get()
    has_usual_port = consul.has_usual_port(host, later_http.get())
    if not has_usual_port:
        holders.pop(host.built_in.http_port, None)
    dnsmasq = later_dnsmasq.get()
    has_dns = _has_dns(dnsmasq, holders)
    engine = later_docker.get()
    if is_root and has_dns and engine.is_answering:
        engine = docker.ask_inside(
            host,
            engine,
            later_answered.get(),
            has_api=later_agent.get().is_at_ours and access.level(host) != access.NAMES_ONLY,
        )
    return Facts(
        host=host,
        is_root=is_root,
        settings_file=settings.look(host, is_root=is_root),
        units=later_units.get(),
        complaints=later_complaints.get(),
        holders=holders,
        network=later_network.get(),
        guard=later_guard.get() if later_guard else None,
        consul=later_consul.get(),
        dnsmasq=dnsmasq,
        upstreams=later_upstreams.get(),
        resolver=later_resolver.get(),
        has_variable=names.has_variable(host),
        proxies=proxies.look(host),
        docker=engine,
        published=later_published.get(),
        firewall=_look_at_firewall(
            host,
            engine,
            is_root=is_root,
            is_host_answered=has_dns and (later_consul.get().is_served or not has_usual_port),
        ),
        consul_name=later_name.get(),
    )


def _has_dns(dnsmasq: Dnsmasq, holders: dict[int, Holder]) -> bool:
    return dnsmasq.is_answering and (dnsmasq.is_finding or 53 not in holders)


def _name_to_ask(host: Host, name: str, agent: consul.Agent, config: effective.Effective) -> str:
    has_cache = bool(config.get("dns_config.use_cache") or agent.itself.pick("DebugConfig", "DNSUseCache"))
    return names.name_to_ask(host, name, consul.dns_port(host, endpoints.dns(host, config)), has_cache=has_cache)


def _ask_for_names(
    host: Host, name: str, agent: consul.Agent, unit: Unit, endpoint: endpoints.Endpoint
) -> tuple[Reply | None, Reply | None]:
    """Ask Consul's DNS at our address and, without an answer, where it listens elsewhere."""
    reply = consul.ask_names(host, name, agent, unit, endpoint)
    other = None if reply else consul.ask_names_elsewhere(name, agent, endpoint, ours=host.built_in.address)
    return reply, other


def _look_at_firewall(host: Host, engine: Docker, *, is_root: bool, is_host_answered: bool) -> Firewall:
    """Read the firewall's rules only if something gets no answer, because a large rule set takes time."""
    are_containers_answered = not engine.is_answering or engine.are_answered
    if not is_root or (is_host_answered and are_containers_answered):
        return Firewall()
    from host_program.firewall.trace import drops  # noqa: PLC0415 - a sound host does not need it

    return drops.look(
        host,
        is_host_answered=is_host_answered,
        are_containers_answered=are_containers_answered,
        container=engine.asked[-1].address if engine.asked else "",
    )


def _show_units(host: Host) -> dict[str, Unit]:
    return units.show(host.built_in.consul_unit, DNSMASQ, DOCKER, SNAP_DOCKER, REGISTRATOR, GUARD)


def _unit(later_units: Future[dict[str, Unit]], name: str) -> Unit:
    return later_units.get().get(name) or Unit(name)
