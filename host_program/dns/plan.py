"""Observe dnsmasq and the host's resolver once, and yield what differs from their wanted state."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from functools import partial
from typing import NamedTuple

from host_program import restarts, state
from host_program.dns import (
    blockers,
    direct,
    dnsmasq_conf,
    files,
    hosts,
    mode,
    order,
    port53,
    resolv_conf,
    resolved,
    stray_queries,
)
from host_program.dns.dnsmasq_args import CommandLine, Names, environment_file
from host_program.dns.mode import Mode, Resolver
from host_program.dns.order import Upstreams
from host_program.settings import Host
from host_program.system import scripts, systemd, unit_files
from host_program.system.changes import Change, optional
from host_program.system.files import read_text
from host_program.system.output import Failure, warn
from host_program.system.process import have

BY_LINE = (Mode.LINE, Mode.LINE_BLOCKED)
BY_RESOLVED = (Mode.RESOLVED, Mode.RESOLVED_BY_LINK)


class _InvalidError(Failure):
    """dnsmasq would refuse its files."""


class Observed(NamedTuple):
    """The resolver, what follows from it for dnsmasq, and the copy of /etc/hosts; ``status`` if resolved was asked."""

    resolver: Resolver
    names: Names
    hosts: str
    status: resolved.Status | None


class DnsmasqPlan(NamedTuple):
    """The changes of dnsmasq's files; ``holder`` is the other program that has port 53 of our address, if any."""

    changes: tuple[Change, ...]
    local_networks_only: bool
    holder: str
    observed: Observed


def dnsmasq(
    host: Host, *, consul_servers: str | None = None, forget_servers: bool = False, is_starting: bool = False
) -> DnsmasqPlan:
    """Plan dnsmasq's arguments and the files that they name.

    ``consul_servers`` is the text that state.CONSUL_SERVERS is about to get. With ``forget_servers`` a stopped DNS
    server loses its claim to every address. ``is_starting``: dnsmasq waits for this, so resolved is not asked.
    """
    changes: list[Change] = []
    if consul_servers is None:
        # After a boot nothing renders it before a pre-existing Consul starts.
        source = state.CONSUL_SERVERS if state.CONSUL_SERVERS.exists(host) else state.CONSUL_SERVERS_SAVED
        consul_servers = source.read(host)
        changes += optional(files.put_in_place(host, state.CONSUL_SERVERS, consul_servers))
    unit = unit_files.load(host, systemd.DNSMASQ)
    vendor = dnsmasq_conf.read_vendor_arguments(host, unit)
    config = dnsmasq_conf.read_for(host, vendor.arguments)
    port = port53.observe(host, consul_servers, forget_servers=forget_servers)
    found = blockers.observe(host, config, port, vendor.override)
    seen = mode.observe(host, port, is_masked=bool(unit and unit.is_masked))
    decided = Resolver(seen, mode.decide(seen, found, host.built_in.address), port, consul_servers, found)
    observed = _observe_names(host, decided, vendor.arguments, is_starting=is_starting)
    arguments = CommandLine(host, vendor.arguments, config, port).render(observed.names)

    changes += port53.claims(host, port)
    if "off" not in blockers.by_kind(found):
        changes += optional(files.put(host, state.DNSMASQ_OFF, None))
    changes += _named_files(host, observed, arguments.words, is_starting=is_starting)
    marker = "" if arguments.local_networks_only else None
    changes += files.put(host, state.LOCAL_NETWORKS_ONLY, marker)
    changes += files.put(host, state.DNSMASQ_ARGUMENTS, environment_file(arguments.words))
    changes += files.put_in_place(host, state.DNSMASQ_COMPLETE, _upstream_file(host, observed.names))
    changes += files.put_in_place(host, state.DNSMASQ_BLOCKERS, blockers.render(found))
    changes += files.save(host, state.LOCAL_NETWORKS_ONLY, marker)
    changes += files.save(host, state.DNSMASQ_BLOCKERS, blockers.render(found))
    changes += files.save(host, state.DNSMASQ_ARGUMENTS, environment_file(arguments.saved))
    return DnsmasqPlan(tuple(changes), arguments.local_networks_only, port.holder(host.built_in.address), observed)


def first_arguments(host: Host) -> Iterator[Change]:
    """Yield the change that saves arguments for a first boot without Python, unless some are saved.

    They name no server and no host, because an image must have nothing of the machine that builds it.
    """
    path = files.saved_path(state.DNSMASQ_ARGUMENTS)
    if read_text(host.path(path)):
        return
    vendor = dnsmasq_conf.read_vendor_arguments(host, unit_files.load(host, systemd.DNSMASQ)).arguments
    line = CommandLine(host, vendor, dnsmasq_conf.read_for(host, vendor), port53.observe(host, ""))
    names = Names(Upstreams(state.UPSTREAM_SERVERS), consul_servers="", domain_servers="", has_loopback_name=False)
    arguments = line.render(names)
    # The guard's built-in rules would let every network ask such a dnsmasq.
    if not arguments.local_networks_only:
        yield from files.put(host, path, environment_file(arguments.saved))


def follow(host: Host) -> DnsmasqPlan | None:
    """Plan only the files that dnsmasq reads while it runs, as after a new lease; None if its arguments may change."""
    words = dnsmasq_conf.current_arguments(host)
    if not words:
        return None
    observed = _observe_names(host, observe_resolver(host), words, is_starting=False)
    names = observed.names
    has_listed_servers = "--no-resolv" in words and not host.values["UPSTREAMS"]
    has_listed_domains = f"--servers-file={host.path(state.DOMAIN_SERVERS)}" not in words
    if (
        state.DNSMASQ_COMPLETE.read(host) != _upstream_file(host, names)
        or has_listed_servers
        # Only the vendor's arguments say which file dnsmasq would read without the forwarder.
        or (order.ARGUMENT in words and not names.upstreams.path)
        or order.needs_forwarder(host, names.servers) != (order.ARGUMENT in words)
        or (has_listed_domains and names.domain_servers != state.DOMAIN_SERVERS.read(host))
        or (names.has_loopback_name and not _reads_hosts_copy(host, words))
    ):
        return None
    changes = tuple(_named_files(host, observed, words, is_starting=False))
    holder = observed.resolver.port.holder(host.built_in.address)
    return DnsmasqPlan(changes, state.LOCAL_NETWORKS_ONLY.exists(host), holder, observed)


def resolver(host: Host, planned: DnsmasqPlan) -> list[Change]:
    """Return the changes of the host's resolver, which come after those of dnsmasq."""
    found, status = planned.observed.resolver, planned.observed.status
    decided = found.decision.mode
    changes = list(direct.changes(host, found)) if decided in BY_LINE else []
    if decided in BY_RESOLVED:
        changes += resolved.changes(host, found, status or resolved.observe())
    elif found.decision.cause and found.seen.has_resolved:
        # A resolved that runs beside a plain file would ask no other server than ours.
        changes += resolved.withdraw(host)
    changes += files.put_in_place(host, state.RESOLVER_MODE, f"{decided.value}\n")
    # Early in a boot the owner of the file may not be there yet.
    if decided is not Mode.WAIT:
        changes += files.save(host, state.RESOLVER_MODE, f"{decided.value}\n")
    return changes


def restart(host: Host, pending: Iterable[Change] = ()) -> Iterator[Change]:
    """Yield the restart of a dnsmasq whose files have changed. One that would not start again keeps running."""

    def check() -> None:
        if have("dnsmasq") and (mistake := dnsmasq_conf.validate(host)):
            raise _InvalidError(f"dnsmasq keeps running and is not restarted, because it could not start: {mistake}")

    def execute(change: Change) -> None:
        from host_program.dns import handover  # noqa: PLC0415 - a start of dnsmasq does not need it

        try:
            with handover.keeping_queries(host):
                change.execute()
        except _InvalidError as error:
            # The mistake is in a file of the administrator's, and fails no installation.
            warn(str(error))

    for change in restarts.restart_if_stale(host, restarts.DNSMASQ, pending, check=check):
        yield change._replace(execute=partial(execute, change))


def observe_resolver(host: Host) -> Resolver:
    """Return the resolver's evidence and decision beside the dnsmasq that runs."""
    consul_servers, unit = state.CONSUL_SERVERS.read(host), unit_files.load(host, systemd.DNSMASQ)
    port = port53.observe(host, consul_servers)
    seen = mode.observe(host, port, is_masked=bool(unit and unit.is_masked))
    found = blockers.recorded(host)
    return Resolver(seen, mode.decide(seen, found, host.built_in.address), port, consul_servers, found)


def explain(host: Host) -> str:
    """Return in one line how the host's resolver uses the dnsmasq that runs."""
    found = observe_resolver(host)
    return mode.explain(found.seen, found.decision)


def hosts_copy(host: Host, text: str) -> Iterator[Change]:
    """Yield the change of the copy of /etc/hosts."""
    return files.put_copy(host, state.HOSTS, text, original=hosts.FILE)


def _observe_names(host: Host, found: Resolver, arguments: list[str], *, is_starting: bool) -> Observed:
    decided = found.decision.mode
    upstreams = direct.upstreams(host, found) if decided in BY_LINE else Upstreams()
    if decided in {*BY_RESOLVED, Mode.RESOLVED_BLOCKED}:
        upstreams = resolved.upstreams(host)
    status = resolved.observe() if decided in BY_RESOLVED and not is_starting else None
    foreign = resolved.domain_servers(host, status) if status else direct.domain_servers(found)
    kept = state.DOMAIN_SERVERS.read(host) if is_starting else ""
    domain_servers = kept or _domain_servers(host, found.consul_servers, foreign)
    text, has_loopback_name = hosts.observe(host)
    servers = _list_servers(host, found, upstreams, arguments, status)
    names = Names(upstreams, found.consul_servers, domain_servers, has_loopback_name, servers)
    return Observed(found, names, text, status)


def _list_servers(
    host: Host, found: Resolver, upstreams: Upstreams, arguments: list[str], status: resolved.Status | None
) -> order.Servers:
    """Return the servers that the settings or the host's resolver give to a dnsmasq with these arguments."""
    if host.values["UPSTREAMS"]:
        return order.Servers("", [host.values["UPSTREAMS"].split()])
    path = upstreams.path or (resolv_conf.OF_DNSMASQ if resolv_conf.OF_DNSMASQ in arguments else resolv_conf.FILE)
    named = resolv_conf.servers(upstreams.text if upstreams.path else read_text(host.path(path)))
    servers = [each for each in named if not found.port.leads_to_dnsmasq(each, host.built_in.address)]
    return order.Servers(
        path, order.group(servers, resolved.list_sources(status) if status else order.read(host).sources)
    )


def _list_consul_domains(host: Host, consul_servers: str) -> list[str]:
    forwarded = dnsmasq_conf.forwarded_domains(f"{read_text(host.path(dnsmasq_conf.OUR_FILE))}\n{consul_servers}")
    domains = (domain.lower() for domain in (host.built_in.domain, *forwarded) if not domain.endswith(".arpa"))
    return list(dict.fromkeys(domains))


def _domain_servers(host: Host, consul_servers: str, foreign: list[tuple[str, str]]) -> str:
    """Return dnsmasq's lines for Consul's domains where they differ from the package's, and for those of others.

    A VPN or DHCP server chooses its domains, and with service.consul dnsmasq would ask it for every service.
    """
    ours = _list_consul_domains(host, consul_servers)
    lines = sorted(line for line in consul_servers.splitlines() if line.startswith("server="))
    lines.extend(
        f"server=/{domain}/{server}"
        for domain, server in foreign
        if re.fullmatch(r"[A-Za-z0-9._-]+", domain)
        and domain != "."
        and not dnsmasq_conf.is_within(domain.lower(), ours)
    )
    # The servers of one domain keep their order.
    by_domain = sorted(dict.fromkeys(lines), key=lambda line: line[: line.rfind("/") + 1])
    return "".join(f"{line}\n" for line in by_domain)


def _named_files(host: Host, observed: Observed, words: list[str], *, is_starting: bool) -> Iterator[Change]:
    """Yield the changes of the files that the arguments name; dnsmasq itself notices those of its upstream servers."""
    if observed.resolver.decision.mode in BY_LINE:
        # The kubelet may read this copy as well.
        servers = direct.other_servers(host, observed.resolver)
        yield from files.put_copy(host, state.UPSTREAM_SERVERS, servers, original=resolv_conf.FILE)
        yield from files.save(host, state.UPSTREAM_SERVERS, servers)
    reloaded = list(files.put(host, state.DOMAIN_SERVERS, observed.names.domain_servers))
    others = stray_queries.list_others(host, observed.resolver)
    domains = _list_consul_domains(host, observed.names.consul_servers)
    forwarded, rules = observed.names.servers.render(), stray_queries.render(host.built_in.address, others, domains)
    # The reload also clears dnsmasq's cache of what former servers have answered.
    reloaded += files.put(host, state.FORWARDED, forwarded)
    yield from files.save(host, state.FORWARDED, forwarded)
    load = partial(scripts.ask, host, "dnsmasq", "--rules", seconds=30)
    yield from files.followed_by(files.put(host, state.STRAY_RULES, rules), load)
    yield from files.save(host, state.STRAY_RULES, rules)
    if _reads_hosts_copy(host, words):
        reloaded += hosts_copy(host, observed.hosts)
        yield from files.save(host, state.HOSTS, observed.hosts)
    if is_starting:
        yield from reloaded
    else:
        yield from files.followed_by(reloaded, partial(files.reload_dnsmasq, host))
        yield from files.save(host, state.DOMAIN_SERVERS, observed.names.domain_servers)


def _reads_hosts_copy(host: Host, words: list[str]) -> bool:
    return f"--addn-hosts={host.path(state.HOSTS)}" in words


def _upstream_file(host: Host, names: Names) -> str:
    return f"{host.path(names.upstreams.path) if names.upstreams.path else 'none'}\n"
