"""Choose the settings that a service gets with its next containers, because they are not worth a replacement.

Compose replaces a container as soon as one of its settings differs. So a container's label ends with the additions
that it was created with, and each later start repeats them.
"""

from __future__ import annotations

import contextlib
import json
import re

from host_program.applications import compose
from host_program.applications.compose import Config
from host_program.applications.project import Application, Service
from host_program.containers import docker_dns
from host_program.system.output import Failure

LOG_LIMIT = {"driver": "json-file", "options": {"max-size": "10m", "max-file": "3"}}
_LIMIT_OPTION = re.compile(r"^[^#\n]*--log-opt\W+max-size", re.MULTILINE)
# Before this version, Compose replaces all services that depend on a replaced one.
_KEEPS_DEPENDENTS = (2, 29, 4)


def extend_labels(
    application: Application, config: Config, services: dict[str, Service], present: set[tuple[str, str]]
) -> dict[str, Service]:
    """Return the services with the additions in their labels; ``present`` has each container's service and label."""
    own = sorted((name, label) for name, label in present if name in services)
    labels = {name: label for name, label in own if label.partition(" ")[0] == services[name].digest}
    replaced = {name for name, _ in own if name not in labels and services[name].replicas}
    created = (services.keys() - labels.keys()) | _add_followers(application, config, replaced)
    needs_limit = bool(created) and _has_unlimited_logs(application)
    for name in created:
        additions = {"logging": LOG_LIMIT} if needs_limit and not config["services"][name].get("logging") else {}
        labels[name] = f"{services[name].digest} {json.dumps(additions)}" if additions else services[name].digest
    return {name: service._replace(digest=labels[name]) for name, service in services.items()}


def _add_followers(application: Application, config: Config, replaced: set[str]) -> set[str]:
    """Return these services with the others that Compose replaces together with them."""
    dependents = compose.dependents(config, replaced)
    if dependents == replaced:
        return replaced
    version = tuple(map(int, re.findall(r"\d+", compose.docker(application, "compose", "version", "--short"))))
    if version and version < _KEEPS_DEPENDENTS:
        return dependents
    shared = {name: {"depends_on": _list_shared(service)} for name, service in config["services"].items()}
    return compose.dependents({"services": shared}, replaced)


def _list_shared(service: Config) -> list[str]:
    """Return the services whose namespaces or volumes a service uses, which binds it to their containers."""
    modes = (service.get(key) or "" for key in ("network_mode", "ipc", "pid"))
    names = [mode.removeprefix("service:") for mode in modes if mode.startswith("service:")]
    return names + [each.partition(":")[0] for each in service.get("volumes_from") or ()]


def _has_unlimited_logs(application: Application) -> bool:
    """Docker names its default driver, but not the options of that driver."""
    if compose.docker(application, "info", "--format={{.LoggingDriver}}").strip() != LOG_LIMIT["driver"]:
        return False
    # Docker has not started with a file that is invalid, and `check` reports that file.
    with contextlib.suppress(Failure):
        if "max-size" in (docker_dns.read_settings(application.host).get("log-opts") or ()):
            return False
    return not docker_dns.has_option(application.host, _LIMIT_OPTION)
