"""The code for renamed configuration files, which 0.1.0 read from a directory of fragments."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from consul_docker_host.compat.names.maintscripts import inserted, refuse_lost_names, with_lines
from consul_docker_host.compat.names.maintscripts import with_renames as _with_built_in
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.package.description import Format
from consul_docker_host.package.scripts import fragment_body

__all__ = ["FRAGMENTS", "insert_lines", "refuse_lost_names", "values_of", "with_renames"]

FRAGMENTS: dict[Format, dict[str, tuple[str, ...]]] = {
    "deb": {"preinst": ("deb",), "postinst": ("deb",), "prerm": ("deb", "deb-prerm"), "postrm": ("deb",)},
    "rpm": {"pre": ("rpm-pre",), "posttrans": ("rpm-posttrans",)},
}
insert_lines = inserted


def values_of(renamed: Any, number: int) -> str:
    """Return the assignments that a fragment reads."""
    values = {
        "from": f"/{renamed.former}",
        "to": f"/{renamed.path}",
        "since": renamed.since,
        "mark": f"/run/{PROJECT}-renamed-{number}",
    }
    return "".join(f"renamed_{name}={shlex.quote(value)}\n" for name, value in values.items())


def with_renames(
    package_format: Format, scripts: dict[str, Path], renamed: Sequence[Any], folder: Path, *, fragments: Path
) -> dict[str, Path]:
    """Return the scripts with code for renames, which is built in if the directory ``fragments`` does not exist."""
    if not renamed or not fragments.is_dir():
        return _with_built_in(package_format, scripts, renamed, folder)
    lines = {}
    for name, parts in FRAGMENTS[package_format].items():
        body = "".join(fragment_body(fragments / part) for part in parts)
        lines[name] = "".join(values_of(rename, number) + body for number, rename in enumerate(renamed))
    return with_lines(package_format, scripts, lines, folder)
