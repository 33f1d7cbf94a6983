"""The version of the packages, which packaging/settings.toml sets and the manual repeats."""

import re
import tomllib
from pathlib import Path

from consul_docker_host.core.workspace import PROJECT, Workspace, write_text

VERSION_LINE = re.compile(r'^version = "(?P<version>[^"]*)"', re.MULTILINE)
# How the manual writes the current version. Elsewhere the same number means that release, and stays.
MENTIONS = (PROJECT + "_{}_", PROJECT + "-{}-", '| `version` | `"{}"` |')


def settings_file(work: Workspace) -> Path:
    """Return the one file that has the version."""
    return work.packaging / "settings.toml"


def current_version(work: Workspace) -> str:
    """Return the version that the checkout builds."""
    return str(tomllib.loads(settings_file(work).read_text())["package"]["version"])


def write_version(work: Workspace, version: str) -> None:
    """Replace the version, and nothing else in the file."""
    path = settings_file(work)
    text = VERSION_LINE.sub(f'version = "{version}"', path.read_text(), count=1)
    write_text(path, text)


def rewrite_manual(work: Workspace, former: str, version: str) -> list[Path]:
    """Put a new version into the manual's commands, and return the pages that changed."""
    changed = []
    for page in sorted([*work.root.glob("README.md"), *work.root.glob("docs/**/*.md")]):
        text = before = page.read_text()
        for mention in MENTIONS:
            text = text.replace(mention.format(former), mention.format(version))
        if text != before:
            write_text(page, text)
            changed.append(page)
    return changed
