"""The version of the packages, which only packaging/settings.toml has."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path

from consul_docker_host.core.workspace import Workspace, write_text

VERSION_LINE = re.compile(r'^version = "(?P<version>[^"]*)"', re.MULTILINE)


def settings_file(work: Workspace) -> Path:
    """Return the one file that has the version."""
    return work.packaging / "settings.toml"


def current_version(work: Workspace) -> str:
    """Return the version that the checkout builds."""
    return str(tomllib.loads(settings_file(work).read_text(encoding="utf-8"))["package"]["version"])


def write_version(work: Workspace, version: str) -> None:
    """Replace the version, and nothing else in the file."""
    path = settings_file(work)
    text = VERSION_LINE.sub(f'version = "{version}"', path.read_text(encoding="utf-8"), count=1)
    write_text(path, text)
