"""List what the services of a project mount, as paths and volumes of the host."""

from __future__ import annotations

import json
import re
from typing import NamedTuple

from host_program.applications.compose import Config
from host_program.applications.project import Application


class Mount(NamedTuple):
    """A mount; its ``source`` is a path of the host, the name of a volume, or empty for an anonymous volume."""

    service: str
    source: str
    target: str
    is_writable: bool


def as_run(application: Application, preview: str, config: Config) -> Config:
    """Return the project of ``preview`` as Docker gets it: with the paths of the application's own directory.

    Compose prints each dollar sign twice.
    """
    directory = json.dumps(application.host.path(application.directory))[:-1]
    text = re.sub(f'{re.escape(json.dumps(preview)[:-1])}(?=[/"])', lambda _: directory, json.dumps(config))
    return dict(json.loads(text.replace("$$", "$")))


def of_project(config: Config) -> list[Mount]:
    """Return the volumes and the paths that the services mount; ``config`` is the result of `as_run`."""
    volumes = {key: each["name"] for key, each in (config.get("volumes") or {}).items()}
    mounts = []
    for name, service in config["services"].items():
        for each in service.get("volumes") or ():
            if each.get("type") in {"bind", "volume"}:
                source = each.get("source") or ""
                mounts.append(Mount(name, volumes.get(source, source), each["target"], not each.get("read_only")))
    return mounts


def bound_directories(config: Config) -> list[str]:
    """Return the paths of the host behind named volumes."""
    options = (each.get("driver_opts") or {} for each in (config.get("volumes") or {}).values())
    return [each["device"] for each in options if str(each.get("device")).startswith("/")]
