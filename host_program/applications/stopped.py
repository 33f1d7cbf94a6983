"""Tell an application that somebody has stopped from one that has crashed, or whose jobs have ended."""

from __future__ import annotations

import json
import os

from host_program.applications import serving
from host_program.applications.project import Application, Difference, Service
from host_program.containers.registrar import held, signals
from host_program.system.files import read_text
from host_program.system.systemd import Unit


def find(application: Application, services: dict[str, Service], unit: Unit) -> Difference | None:
    """Return what was stopped, with the command that starts it again; None if nothing was."""
    start = f"systemctl restart {application.unit}"
    # A unit that is at work, or is about to repeat an attempt, stops and starts containers itself.
    if unit.sub != "exited" and not unit.is_stopped:
        return None
    containers = serving.containers(application)
    if unit.is_stopped and not any(each["State"]["Status"] == "running" for each in containers):
        return Difference("somebody has stopped its unit", start)
    present = [serving.label(each, held.SERVICE) for each in containers]
    own = [each for each in containers if serving.label(each, held.SERVICE) in services]
    paused = [serving.name_of(each) for each in own if each["State"]["Status"] == "paused"]
    stopped = [serving.name_of(each) for each in own if _was_stopped(application, each)]
    removed = [name for name, each in services.items() if present.count(name) < each.replicas and not each.is_job]
    events = {"paused": paused, "stopped": stopped, "removed containers of": removed}
    text = " and ".join(f"{event} {', '.join(names)}" for event, names in events.items() if names)
    # Compose cannot start an application that has a paused container.
    command = f"docker unpause {' '.join(paused)}" if paused else start
    return Difference(f"somebody has {text}", command) if text else None


def _was_stopped(application: Application, container: serving.Container) -> bool:
    if container["State"]["Status"] != "exited" or container["State"].get("Error"):
        return False
    if signals.was_to_go_on(application.host, container):
        return False
    policy = (container.get("HostConfig") or {}).get("RestartPolicy") or {}
    # Docker restarts such a container after any other end.
    return policy.get("Name") in {"always", "unless-stopped"} or _is_marked(application, container)


def _is_marked(application: Application, container: serving.Container) -> bool:
    """Return whether Docker has noted a stop. Its API leaves that out, and an exit code may be a crash's as well."""
    # A container that uses the network of another one has that one's file of the host name.
    directory = f"{os.path.dirname(os.path.dirname(container.get('HostnamePath') or ''))}/{container['Id']}"
    try:
        stored = json.loads(read_text(application.host.path(f"{directory}/config.v2.json")))
    except ValueError:
        return False
    return isinstance(stored, dict) and stored.get("HasBeenManuallyStopped") is True
