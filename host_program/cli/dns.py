"""Commands for the scripts "dnsmasq" and "resolver", which describe them."""

from __future__ import annotations

import os
import time

from host_program import restarts, state
from host_program.dns import hosts, plan, port53, resolv_conf
from host_program.settings import Host, load_host
from host_program.system import queries, systemd
from host_program.system.changes import REPORTED, execute
from host_program.system.files import locked, read_text
from host_program.system.output import report, say
from host_program.system.process import run

PORT_WAIT = "consul-docker-host-held.service"
POLL_SECONDS = 2


def dnsmasq(host: Host, arguments: list[str]) -> int:
    """Write dnsmasq's arguments: before its start, --now, or with --retry once our address is free.

    --hosts writes only its copy of /etc/hosts, and --save only the arguments for a first boot without Python.
    """
    if arguments == ["--save"]:
        return 0 if execute(plan.first_arguments(host)) else REPORTED
    if arguments == ["--hosts"]:
        return 0 if execute(plan.hosts_copy(host, hosts.observe(host)[0])) else REPORTED
    if arguments == ["--retry"]:
        _wait_for_address(host)
        host = load_host(host.root)
    for problem in host.problems:
        report(str(problem))
    # A start that has read older settings must not overwrite the result of a later apply.
    with locked(host.path(state.DNSMASQ_LOCK)):
        planned, is_ok = _update(load_host(host.root), is_starting=not arguments)
        if not arguments:
            restarts.record(host, restarts.DNSMASQ)
    if arguments == ["--retry"]:
        execute(plan.restart(host))
    elif not arguments and planned.holder and systemd.is_booted(host):
        # dnsmasq starts without the address.
        run("systemctl", "--no-block", "start", PORT_WAIT, seconds=30)
    return 0 if is_ok else REPORTED


def resolver(host: Host, arguments: list[str]) -> int:
    """Print the resolver's decision (path), or act on it (apply)."""
    if arguments == ["path"]:
        say(plan.explain(host))
        return 0
    is_ok = True
    # systemd does not watch the files while the unit runs, so their changes in the meantime are detected here.
    for _ in range(3):
        with locked(host.path(state.DNSMASQ_LOCK)):
            before = _watched(host)
            planned = plan.follow(host)
            planned, is_ok = (planned, execute(planned.changes)) if planned else _update(host)
        is_ok &= execute(queries.if_answered(plan.resolver(host, planned)))
        execute(plan.restart(host))
        if not is_ok or _watched(host) == before:
            break
    return 0 if is_ok else REPORTED


def _update(host: Host, *, is_starting: bool = False) -> tuple[plan.DnsmasqPlan, bool]:
    """Write dnsmasq's files, and return their plan and whether that succeeded."""
    planned = plan.dnsmasq(host, is_starting=is_starting)
    is_ok = execute(planned.changes)
    changed = {change.path for change in planned.changes}
    if state.LOCAL_NETWORKS_ONLY in changed and not host.root:
        _load_guard(host, local_networks_only=planned.local_networks_only)
    # UPSTREAMS may name 127.0.0.1 only while another server has that address.
    if state.LOOPBACK_SERVER in changed and (again := load_host(host.root)).values != host.values:
        return _update(again, is_starting=is_starting)
    return planned, is_ok


def _load_guard(host: Host, *, local_networks_only: bool) -> None:
    """Load the guard's rules now: dnsmasq may start at once, and the watch looks at them only once a minute."""
    from host_program.firewall import plan as firewall  # noqa: PLC0415 - few starts need it

    with locked(host.path(state.GUARD_LOCK)):
        execute(firewall.make_if_answered(host, local_networks_only=local_networks_only).changes)


def _wait_for_address(host: Host) -> None:
    while (port := port53.observe(host, state.CONSUL_SERVERS.read(host))).holder(host.built_in.address):
        execute(port53.claims(host, port))
        time.sleep(POLL_SECONDS)


def _watched(host: Host) -> list[str]:
    """Return what the path unit watches, without our own line."""
    lists = (resolv_conf.FILE, resolv_conf.OF_RESOLVED, resolv_conf.OF_DNSMASQ)
    paths = (*lists, state.DNSMASQ_BLOCKERS, state.CONSUL_SERVERS)
    texts = [resolv_conf.unmarked(read_text(host.path(path))) for path in paths]
    return [*texts, os.path.realpath(host.path(resolv_conf.FILE))]
