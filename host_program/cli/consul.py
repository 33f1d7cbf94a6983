"""Commands for the units and scripts that start and restart Consul."""

from __future__ import annotations

import os

from host_program import restarts, state
from host_program.consul import advertise, running, secret_files
from host_program.consul.config import effective
from host_program.consul.rendering import autojoin, reserved_ports, storage
from host_program.consul.rendering.render import plan
from host_program.consul.stored import data, identity
from host_program.containers.registrar import last_boot
from host_program.settings import APPLY, Host, load_host, shell
from host_program.system import queries, systemd
from host_program.system.changes import REPORTED, execute, optional
from host_program.system.files import locked
from host_program.system.output import report, warn
from host_program.system.process import run


def render(host: Host, arguments: list[str]) -> int:
    """Render before a start, or --now for a running Consul, or --render without saving; print the changed files."""
    mode = arguments[0].removeprefix("--") if arguments else "start"
    # A start that has read older settings must not overwrite the result of a later apply.
    with locked(host.path(state.CONSUL_LOCK)):
        host = load_host(host.root)
        for problem in filter(None, (*host.problems, secret_files.line_problem(host))):
            report(str(problem))
        has_asked_cloud = mode == "start" and autojoin.find(host)
        planned = plan(host, mode=mode)
        for line in planned.problems:
            report(line)
        is_written = execute(
            change._replace(done=os.path.basename(change.path))
            if os.path.dirname(change.path) in storage.DIRECTORIES
            else change
            for change in queries.if_answered(planned.changes)
        )
        if mode != "start":
            return 0 if planned.is_ok and is_written else REPORTED
        if has_asked_cloud and host.built_in.guard:
            from host_program.firewall import monitor  # noqa: PLC0415 - most starts of Consul ask no cloud

            # The guard opens or closes the cloud's metadata service; it reads the files that were just rendered.
            monitor.reconcile(host)
        # Consul may start with its former settings, but with a part of the new ones it could do harm.
        if not state.CONSUL_COMPLETE.exists(host):
            warn(f"Consul is not started until that is fixed; then: {APPLY}")
            return REPORTED
        config = effective.read(host)
        if refusal := _refusal(host, config):
            warn(f"Consul is not started: {refusal}")
            return REPORTED
        if host.built_in.registrator and not state.CONSUL_STARTED.exists(host):
            last_boot.discard(host, data.directory(host, config))
        data.prepare_keyring(host, config)
        restarts.record(host, restarts.consul(host))
        running.record(host, config.config)
        # The first boot of an image runs no apply. A full disk has been reported for the copy of Consul's files.
        execute(optional(shell.save(host)))
    # From this start on Consul answers at our address, so the package is applied again a moment later.
    if state.API_ELSEWHERE.exists(host) and systemd.is_booted(host):
        run("systemctl", "--no-block", "start", "consul-docker-host-late.service")
    if not host.root:
        reserved_ports.reserve(host)
    return 0


def _refusal(host: Host, config: effective.Effective) -> str:
    """Return why Consul must not start, with the remedy; systemd tries again every 2 s."""
    if advertise.is_awaited(host, config.config.text("bind_addr")):
        return "; ".join(advertise.describe_absence(host))
    copied = identity.settle(host, config)
    return copied and f"{copied}; {identity.remedy()}"


def restart(host: Host, arguments: list[str]) -> int:
    """Restart Consul when its cluster allows it: --rolling after an upgrade, or --give-back before a removal."""
    from host_program.consul.restarting import rolling_restart  # noqa: PLC0415 - a start of Consul does not need it

    (rolling_restart.before_removal if arguments == ["--give-back"] else rolling_restart.after_upgrade)(host)
    return 0


def discard_keyring(host: Host, arguments: list[str]) -> int:
    """Keep a member's Consul from returning to its cluster after a removal, without its role and certificates."""
    del arguments
    data.discard_keyring(host, effective.read(host))
    return 0


def registrator_token(host: Host, arguments: list[str]) -> int:
    """Write Registrator's token for its container; if its file is wrong, report it and keep the former token."""
    del arguments
    found = secret_files.read_named(host, [secret_files.REGISTRATOR], "the former token is kept")
    for line in found.problems:
        report(line)
    execute(secret_files.registrator_token(host, found))
    restarts.record(host, restarts.registrar(host))
    return 0
