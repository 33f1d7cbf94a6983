"""Add code for renamed configuration files to maintainer scripts, as 0.1.0 did."""

from __future__ import annotations

import tomllib
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import PROJECT, write_text
from consul_docker_host.package.description import Format

_TEMPLATES = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
DEB, DEB_BACK, RPM_BEFORE, RPM = (_TEMPLATES[name] for name in ("DEB", "DEB_BACK", "RPM_BEFORE", "RPM"))
LINES: dict[Format, dict[str, str]] = {
    "deb": {"preinst": DEB, "postinst": DEB, "prerm": DEB + DEB_BACK, "postrm": DEB},
    "rpm": {"pre": RPM_BEFORE, "posttrans": RPM},
}


def with_renames(
    package_format: Format, scripts: dict[str, Path], renamed: Sequence[Any], folder: Path
) -> dict[str, Path]:
    """Return the scripts by name; those with code for renames are written to ``folder``, under the same names."""
    values = [{**each.model_dump(), "mark": f"/run/{PROJECT}-renamed-{number}"} for number, each in enumerate(renamed)]
    lines = {name: "".join(map(template.format_map, values)) for name, template in LINES[package_format].items()}
    return with_lines(package_format, scripts, lines, folder) if renamed else scripts


def with_lines(
    package_format: Format, scripts: dict[str, Path], lines: Mapping[str, str], folder: Path
) -> dict[str, Path]:
    """Return the scripts by name; each one that has ``lines`` is written to ``folder`` with them."""
    if lost := sorted(set(lines) - set(scripts)):
        raise BuildError(f"scripts.{package_format}.{lost[0]}: is needed by renamed", hint="an empty script is enough")
    for name, text in lines.items():
        write_text(folder / name, inserted(scripts[name].read_text(encoding="utf-8"), text))
    return scripts | {name: folder / name for name in lines}


def inserted(script: str, lines: str) -> str:
    """Return the script with the lines inserted after its header: the comment on $1, and `set -e` if that follows."""
    kept = script.splitlines(keepends=True)
    end = next((number for number, line in enumerate(kept) if not line.startswith("#")), len(kept))
    if kept[end : end + 1] == ["set -e\n"]:
        end += 1
    return "".join((*kept[:end], "\n", lines, *kept[end:]))


def refuse_lost_names(package: str, renamed: Sequence[Any], shipped: Collection[str]) -> None:
    """Raise BuildError if a rename's old file is still shipped, or its new file is not."""
    for number, rename in enumerate(renamed):
        entry = f"packages/{package}.toml:renamed.{number}"
        if rename.former in shipped:
            raise BuildError(f"{entry}.from: /{rename.former} is still a file of the package")
        if rename.path not in shipped:
            raise BuildError(f"{entry}.to: /{rename.path} is not a file of the package", hint="give the new name")
