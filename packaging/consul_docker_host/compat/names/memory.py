"""The module of 0.1.0 that is now ``build.last``."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from consul_docker_host.build import last
from consul_docker_host.build.last import (
    INPUT_FILES,
    INPUT_FOLDERS,
    PARSER_PROGRAMS,
    input_files,
    is_current,
    remember,
    state_file,
)
from consul_docker_host.core.workspace import Workspace, file_digest
from consul_docker_host.settings.sources import NOTHING_GIVEN, read_toml

__all__ = [
    "INPUT_FILES", "INPUT_FOLDERS", "PARSER_PROGRAMS", "Built", "build_key", "file_digest", "input_files", "is_current",
    "last_build", "remember", "state_file",
]  # fmt: skip


@dataclass(frozen=True, kw_only=True)
class Built(last.Built):
    """A remembered build, whose later fields are optional."""

    settings: str = NOTHING_GIVEN.summary
    report: Mapping[str, Any] = field(default_factory=dict)
    trees: Mapping[str, str] = field(default_factory=dict)


def build_key(work: Workspace, *, backend: str, targets: tuple[str, ...], settings: Path | None) -> str:
    """Return one key for everything that affects the artefacts."""
    return last.build_key(work, backend=backend, targets=targets, settings=[read_toml(settings)] if settings else [])


def last_build(work: Workspace) -> Built | None:
    """Return the remembered build, or None if there is no readable record."""
    built = last.last_build(work)
    return Built(**asdict(built)) if built else None
