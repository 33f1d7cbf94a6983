"""The names that prove.lock_files had in 0.1.0."""

from __future__ import annotations

import tomllib
from collections.abc import Sequence
from pathlib import Path

from consul_docker_host.core.environment import BUILD, Environment
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers.release.lock_files import PIN


def read_groups(work: Workspace) -> tuple[str, ...]:
    """Return the names of the groups that pyproject.toml declares beside a build's packages."""
    project = tomllib.loads((work.root / "pyproject.toml").read_text(encoding="utf-8"))
    return tuple(project["dependency-groups"])


def locked_pins(environment: Environment, groups: Sequence[str]) -> list[str]:
    """Return the current pins of all locks as NAME==VERSION, each once."""
    paths = [path for path in map(environment.lock, groups) if path.is_file()]
    return sorted({match[0] for path in paths for match in PIN.finditer(path.read_text(encoding="utf-8"))})


def union_command(groups: Sequence[str], output: Path) -> list[str]:
    """Return uv's arguments that resolve a build's packages together with every group."""
    return ["pyproject.toml", *(f"--group={group}" for group in groups if group != BUILD), f"--output-file={output}"]


def lock_command(group: str, union: Path, output: Path) -> list[str]:
    """Return uv's arguments that write one group's lock with the versions of the union."""
    source = "pyproject.toml" if group == BUILD else f"--group={group}"
    return [source, f"--constraints={union}", "--generate-hashes", f"--output-file={output}"]
