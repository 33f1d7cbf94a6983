"""The command "failing", by which the deploy shows why a new version fails while it still waits for that version."""

from __future__ import annotations

import contextlib
import os

from host_program.applications import compose, selection, serving
from host_program.applications.project import Application, Service
from host_program.containers.registrar import UnansweredError, engine, held
from host_program.settings import Host
from host_program.system import docker
from host_program.system.output import say


def main(host: Host, arguments: list[str]) -> int:
    """Print a line for each failing application; with a Unix time, only if it was started or updated since."""
    since = float(arguments[0]) if arguments else 0.0
    for name in selection.selected(host):
        with contextlib.suppress(FileNotFoundError, UnansweredError):
            if reason := _reason(Application(host, name), since):
                say(f"failing {name}: {reason}")
    return 0


def _reason(application: Application, since: float) -> str:
    """Return the first fault of a container that the latest update has started, with its log but without secrets."""
    requested = os.stat(application.host.path(application.requested)).st_mtime
    record = application.record()
    if requested < since or not record or record.fingerprint != application.fingerprint() or not docker.may_ask():
        return ""
    containers = serving.containers(application)
    new = [serving.name_of(each) for each in containers if _is_new(each, record.services, requested)]
    for fault in serving.faults(application, record.services) if new else ():
        if fault.container in new and not fault.is_starting:
            return serving.explained(application, fault)
    return ""


def _is_new(container: serving.Container, services: dict[str, Service], requested: float) -> bool:
    """Return False for a former container, which may still be crashing, and for one that Compose has only stopped."""
    service = services.get(serving.label(container, held.SERVICE))
    if service is None or serving.label(container, compose.DIGEST) != service.digest:
        return False
    return engine.nanoseconds(container["State"].get("StartedAt") or "") / 1e9 >= requested
