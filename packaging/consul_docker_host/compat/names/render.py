"""The module of 0.1.0 that is now ``package.render``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

from consul_docker_host.compat.names.payload import PackageDescription, Relations, Source
from consul_docker_host.compat.names.plan import Entry, Plan, former_plan
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package import plan
from consul_docker_host.package import render as today
from consul_docker_host.package.changelog import Release
from consul_docker_host.package.render import COPYRIGHT, MAN_FOLDER, is_wanted, write_tree
from consul_docker_host.settings.model import Settings

__all__ = [
    "COPYRIGHT", "MAN_FOLDER", "Rendered", "compressed", "is_wanted", "render_files", "render_keyring", "render_tree",
    "wanted_relations", "write_tree",
]  # fmt: skip

compressed = today.compress


@dataclass(frozen=True, kw_only=True)
class Rendered(plan.Rendered):
    """One file ready to be written."""

    is_core: bool = True

    def as_entry(self) -> Entry:
        """Return the file's entry in the plan."""
        return Entry(**asdict(super().as_entry()), is_core=self.is_core)


def wanted_relations(relations: Relations, settings: Settings) -> Relations:
    """Return the relations whose ``when`` holds."""
    return Relations(**today.wanted_relations(relations, settings).model_dump())


def render_files(settings: Settings, payload: tuple[Source, ...], files: Path, epoch: int) -> Iterator[Rendered]:
    """Yield every wanted file of the payload, rendered."""
    for source in payload:
        for file in today.render_files(settings, (source,), files, epoch):
            yield Rendered(**asdict(file), is_core=source.rule.is_core)


def render_keyring(settings: Settings, work: Workspace) -> Iterator[Rendered]:
    """Yield the files of the keyring package."""
    yield from (Rendered(**asdict(file)) for file in today.render_keyring(settings, work))


def render_tree(
    settings: Settings,
    package: PackageDescription,
    payload: tuple[Source, ...],
    work: Workspace,
    *,
    made: Iterable[Rendered] = (),
    files: Path | None = None,
    history: tuple[Release, ...] = (),
) -> Plan:
    """Write build/NAME/tree, replacing an earlier one, and return the plan."""
    made = tuple(made)
    result = today.render_tree(settings, package, payload, work, made=made, files=files, history=history)
    sources = tuple(source for source in payload if not source.rule.is_core)
    rendered = (*made, *render_files(settings, sources, files or work.files, result.epoch))
    return former_plan(result, {file.path for file in rendered if not file.is_core})
