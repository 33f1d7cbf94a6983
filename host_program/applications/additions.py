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
from host_program.applications.project import Application
from host_program.containers import docker_dns
from host_program.system.output import Failure

LOG_LIMIT = {"driver": "json-file", "options": {"max-size": "10m", "max-file": "3"}}
_LIMIT_OPTION = re.compile(r"^[^#\n]*--log-opt\W+max-size", re.MULTILINE)


def extend_label(application: Application, label: str, service: Config, present: list[str]) -> str:
    """Return the label with its additions; ``present`` are the labels of the service's containers."""
    if kept := [each for each in present if each.partition(" ")[0] == label]:
        return kept[0]
    additions = {"logging": LOG_LIMIT} if not service.get("logging") and _has_unlimited_logs(application) else {}
    return f"{label} {json.dumps(additions)}" if additions else label


def _has_unlimited_logs(application: Application) -> bool:
    """Docker names its default driver, but not the options of that driver."""
    if compose.docker(application, "info", "--format={{.LoggingDriver}}").strip() != LOG_LIMIT["driver"]:
        return False
    # Docker has not started with a file that is invalid, and `check` reports that file.
    with contextlib.suppress(Failure):
        if "max-size" in (docker_dns.read_settings(application.host).get("log-opts") or ()):
            return False
    return not docker_dns.has_option(application.host, _LIMIT_OPTION)
