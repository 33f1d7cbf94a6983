"""Keep a host that `restore` makes the only server from publishing applications that the cluster did not have there.

A new host may already run applications of its package, and a backup has none of their data.
"""

from __future__ import annotations

import os

from host_program import settings
from host_program.applications import plan, project, selection, serving
from host_program.applications.project import KEY, Application
from host_program.cluster import archive, preconditions, store
from host_program.cluster.archive import Backup
from host_program.containers.registrar import UnansweredError
from host_program.settings import FILE, SET, Host, membership
from host_program.settings.parser import decode
from host_program.system import changes
from host_program.system.certificates import read_public_key
from host_program.system.files import matching, read_text
from host_program.system.output import PROGRAM, Failure, say
from host_program.system.process import timeout_factor

STOP_SECONDS = 120
# What `leave` keeps of a membership.
LEFT = f"{os.path.dirname(membership.DIRECTORY)}/left-*"


def limit_applications(host: Host, backup: Backup) -> Host:
    """Remove the applications that keep data, or that the backup's server did not run; return the host without them."""
    if _was_member(host, backup):
        return host
    # A withheld application would start as soon as a part of its data is restored.
    selected = sorted([*selection.selected(host), *selection.withheld(host)])
    former = _former_applications(host, backup)
    kept = [name for name in selected if name in former and not _keeps_data(Application(host, name))]
    if dropped := [name for name in selected if name not in kept]:
        say(
            f"This host will not run {', '.join(dropped)}, so that it publishes no further instance and no empty"
            f" database. No data is deleted, and {FILE} gets {KEY}={_as_value(kept)}."
        )
        host = store.set_keys(host, {KEY: host.normalise(KEY, _as_value(kept))})
    _remove_others(host, kept)
    return host


def report_applications(host: Host, backup: Backup) -> None:
    """Say how to start the applications whose data may be lost with the backup's server, and how to add servers."""
    if project.shipped(host) and host.built_in.keys[KEY].value not in {"", "none"}:
        say(f"A new server starts what docker.applications names, so before it joins, run there: {SET} {KEY}=none")
    selected = selection.selected(host)
    idle = [name for name in _former_applications(host, backup) if name not in selected]
    if idle:
        say(
            f"{backup.manifest.node} was set to run {', '.join(idle)}, which this host does not run. The backup has no"
            " data of applications.",
            "If an application had its data on that server, restore the data here first. Then deploy, or start it:",
            f"  {SET} {KEY}={_as_value([*selected, 'NAME'])}",
        )


def _as_value(names: list[str]) -> str:
    return ",".join(names) or "none"


def _was_member(host: Host, backup: Backup) -> bool:
    """Return whether this host has left the backup's cluster, so that it runs what it ran as a member."""
    name = preconditions.node_name(host)
    saved = read_public_key(backup.of_membership(membership.CA))
    authorities = (read_text(host.path(f"{left}/cluster/{membership.CA}")) for left in matching(host, LEFT))
    return name in {*backup.manifest.servers, *backup.manifest.clients} and saved in map(read_public_key, authorities)


def _former_applications(host: Host, backup: Backup) -> list[str]:
    """Return the applications of this package that the settings of the backup's server select, or allow."""
    try:
        former = settings.with_settings(host, decode(backup.files.get(archive.SETTINGS, b"")))
    except ValueError:
        return []
    words = [] if any(problem.key == KEY for problem in former.problems) else former.values[KEY].split()
    return [name for name in project.shipped(host) if selection.is_unset(former) or words == ["all"] or name in words]


def _keeps_data(application: Application) -> bool:
    """Return whether its Compose file or one of its images asks for storage; True if that is unknown.

    The data of an application with data_per_host belongs to no other host, so it does not count.
    """
    host = application.host
    try:
        entry = project.read_index(host)[application.name]
        if entry.get("data_per_host"):
            return False
        declared = entry["data"]
        containers = serving.containers(application) if application.started.exists(host) else []
    except (KeyError, UnansweredError):
        return True
    mounts = (mount for container in containers for mount in container.get("Mounts") or ())
    return bool(declared) or any(mount["Type"] == "volume" and mount.get("RW") for mount in mounts)


def _remove_others(host: Host, kept: list[str]) -> None:
    """Let their units remove the containers of all other applications, and raise Failure if some are left."""
    removed = [each for each in plan.outdated(host) if each.name not in kept]
    if changes.execute(map(plan.restart, removed)):
        plan.wait(removed, STOP_SECONDS * timeout_factor())
    if left := [name for name in project.started(host) if name not in kept]:
        raise Failure(
            f"the containers of {', '.join(left)} are not removed, so the cluster is not restored yet; see"
            f" journalctl -u {Application(host, left[0]).unit}, and then repeat {PROGRAM} restore"
        )
