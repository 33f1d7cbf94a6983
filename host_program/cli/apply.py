"""The command "apply": execute the changes of reconcile.py, and wait for the results. The script "apply" starts it."""

from __future__ import annotations

import os
from collections.abc import Callable

from host_program.applications import plan as applications
from host_program.applications import way_back
from host_program.applications.project import Application
from host_program.applications.selection import describe_withheld, selected
from host_program.consul import advertise
from host_program.consul.config import effective
from host_program.consul.restarting.restart import wait_until_ready
from host_program.health import unfit_settings
from host_program.reconcile import Mode, Reconciliation
from host_program.settings import Host
from host_program.system import changes, systemd
from host_program.system.chroot import is_chroot
from host_program.system.output import PROGRAM, report, warn
from host_program.system.process import run, timeout_factor

WAIT_SECONDS = 60
# The deploy sets this variable, because it judges the applications by `check`, with a timeout of its own.
CHECK_FOLLOWS = "CONSUL_DOCKER_HOST_CHECK_FOLLOWS"
# And this one, if a release changes nothing else on a healthy host. Then the drain need not wait for the rest.
_ONLY_APPLICATIONS = "CONSUL_DOCKER_HOST_ONLY_APPLICATIONS"


def main(
    host: Host,
    *,
    render: bool = False,
    start_empty: str = "",
    accept_data: str = "",
    package: bool = False,
    upgrade: bool = False,
) -> int:
    """Apply the settings; return 0, or REPORTED if a setting is wrong or a change has failed."""
    if render and is_chroot(host.root):
        warn("apply --render writes below /run, which is no part of an image; in a chroot, leave out --render")
        return changes.REPORTED
    if not (_accept(host, start_empty, Application.accept_empty_storage) and _accept(host, accept_data, _accept_data)):
        return changes.REPORTED
    way_back.note(host)
    reconciliation = Reconciliation(
        host,
        Mode.PACKAGE if package or upgrade else Mode.RENDER if render else Mode.ADMINISTRATOR,
        is_reloaded=upgrade,
        updating=_update_first(host),
    )
    if upgrade:
        from host_program.cli.upgrade import reporting_downtime  # noqa: PLC0415 - only the package manager needs it

        with reporting_downtime(host):
            is_ok = changes.execute(reconciliation.changes())
    else:
        is_ok = changes.execute(reconciliation.changes())
    _report(reconciliation)
    if (reconciliation.is_consul_started or reconciliation.applications) and _is_early_in_boot():
        return 0 if is_ok and reconciliation.is_ok else changes.REPORTED
    # A package manager never waits for Consul.
    is_awaited = reconciliation.is_consul_started and reconciliation.mode is Mode.ADMINISTRATOR
    if is_awaited:
        _wait_for_consul(reconciliation.host)
    if reconciliation.mode is Mode.ADMINISTRATOR and systemd.is_booted(host):
        for unfit in unfit_settings.find(reconciliation.host):
            warn("; ".join(unfit))
    # So that hosts which are changed one after the other are never drained together.
    if upgrade or reconciliation.mode is Mode.ADMINISTRATOR:
        is_serving = applications.wait(reconciliation.applications, WAIT_SECONDS * timeout_factor())
        is_ok = is_ok and (is_serving or CHECK_FOLLOWS in os.environ)
    return 0 if is_ok and reconciliation.is_ok else changes.REPORTED


def _accept(host: Host, name: str, accept: Callable[[Application], None]) -> bool:
    """Carry out an option that names an application; return False if this host does not run that one."""
    if name and name not in selected(host):
        warn(f"this host runs no application {name}; it runs {', '.join(selected(host)) or 'none'}")
        return False
    if name:
        accept(Application(host, name))
    return True


def _accept_data(application: Application) -> None:
    """Let an application have its name with the data that it has now, and let its unit report whether it serves."""
    from host_program.containers.registrar import replacement  # noqa: PLC0415 - it is slow to load

    replacement.accept(application.host, application.name)
    application.accept_present_storage()


def _report(reconciliation: Reconciliation) -> None:
    """Print the wrong settings, and the applications that this host withholds."""
    for problem in reconciliation.problems:
        report(problem)
    if reconciliation.mode is not Mode.RENDER:
        for sentence in describe_withheld(reconciliation.host):
            warn(sentence)


def _wait_for_consul(host: Host) -> None:
    """Wait until Consul is ready, unless it lacks its address; it starts by itself as soon as the host has that."""
    if fault := advertise.find_fault(host, effective.read(host).config.text("bind_addr")):
        warn(f"Consul cannot start: {'; '.join(fault)}")
    elif not wait_until_ready(host, WAIT_SECONDS * timeout_factor()):
        warn(f"Consul is not ready yet; see {PROGRAM} check")


def _is_early_in_boot() -> bool:
    """Return whether no service can start yet. They wait for cloud-init's bootcmd, which may have called this."""
    return run("systemctl", "is-system-running").out.strip() == "initializing"


def _update_first(host: Host) -> list[Application]:
    """Restart the units of changed applications if nothing has to precede that, and return these applications."""
    outdated = applications.outdated(host) if os.environ.get(_ONLY_APPLICATIONS) else []
    return outdated if changes.execute(map(applications.restart, outdated)) else []
