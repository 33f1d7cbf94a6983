"""Remember the inputs of the last build, so that a build that is up to date is not repeated.

This module has no heavy imports, because a build that is up to date only reads its inputs, compares and reports.
"""

import json
import os
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields
from pathlib import Path
from typing import Any, get_origin

from consul_docker_host.compose.variables import VARIABLE, name_in_env_file
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.core.programs import compose_programs, find_fpm, find_validator
from consul_docker_host.core.report import warn
from consul_docker_host.core.workspace import Workspace, content_key, file_digest, write_text
from consul_docker_host.package.overlay_files import overlay_key
from consul_docker_host.settings.sources import PROJECT_FILE, Source

INPUT_FILES = ("CHANGELOG.md", "locks/build.txt")
# A parser that was installed since the last build causes a new build, which runs it.
PARSER_PROGRAMS = ("systemd-analyze", "dnsmasq", "consul", "nft")
BUILDER = "the builder"
# The one file of dist/ that is not recorded, because it may contain secrets.
USER_DATA = "cloud-init/user-data.yaml"


@dataclass(frozen=True, slots=True, kw_only=True)
class Built:
    """A remembered build: the key of its inputs, its lines for the user, each artefact's SHA-256 by path in dist/.

    ``outside`` has the SHA-256 of the files that were read because settings name them, by path; ``settings`` are the
    options that the settings came from, and ``report`` is what programs get instead of the lines. ``trees`` has the key
    of the tree that each artefact was made from, by the artefact's path, and ``overlays`` those of the overlay and
    the applications, by their directories in the project, without the files ``images``. ``inputs`` are those of
    `input_digests`, and ``tree`` is the key of this build's tree. ``excludes`` has the patterns of each application
    in a directory, and ``names`` the result of `project_names`, on which the ``warnings`` depend.
    """

    key: str
    settings: str
    report: Mapping[str, Any]
    lines: tuple[str, ...]
    outputs: Mapping[str, str]
    outside: Mapping[str, str]
    trees: Mapping[str, str]
    overlays: Mapping[str, str] = field(default_factory=dict)
    inputs: Mapping[str, str] = field(default_factory=dict)
    tree: str = ""
    images: tuple[str, ...] = ()
    excludes: Mapping[str, Sequence[Sequence[str]]] = field(default_factory=dict)
    names: Mapping[str, str] = field(default_factory=dict)
    warnings: tuple[str, ...] = ()


def input_files(work: Workspace) -> Iterator[Path]:
    """Yield every file that an artefact may depend on, sorted."""
    for folder in (work.files, work.packaging, work.program):
        for parent, folders, names in os.walk(folder):
            folders[:] = sorted(name for name in folders if name != "__pycache__")
            yield from (Path(parent, name) for name in sorted(names))
    yield from (work.root / name for name in INPUT_FILES if (work.root / name).exists())


def builder_key(work: Workspace) -> str:
    """Return one key for the names and the content of the builder's own files."""
    parts: list[bytes | str] = []
    for path in input_files(work):
        parts += [str(path).removeprefix(str(work.root)), path.read_bytes()]
    return content_key(parts)


def build_key(
    work: Workspace, *, backend: str, targets: tuple[str, ...], settings: Sequence[Source] = (), builder: str = ""
) -> str:
    """Return one key for everything that affects the artefacts: inputs, settings, backend, targets, parsers, clock.

    ``builder`` is the result of `builder_key`, if the caller has it.
    """
    parts: list[bytes | str] = [sys.version, os.environ.get("SOURCE_DATE_EPOCH", ""), backend, *targets]
    # `auto` depends on whether fpm is installed, so the fpm that it would use is part of the key.
    parts.append(str(find_fpm() if backend != "nfpm" else None))
    parts += [str(find_validator(name)) for name in PARSER_PROGRAMS]
    parts += [f"{path} {path.stat().st_mtime_ns}" for path in compose_programs()]
    parts.append(builder or builder_key(work))
    # In a checkout with umask 077, it decides which files a build refuses as private.
    parts.append(file_digest(work.project / ".gitignore"))
    for source in settings:
        parts += [source.name, source.text, json.dumps(source.tables, default=str)]
    return content_key(parts)


def state_file(work: Workspace) -> Path:
    """Return the path of the record."""
    return work.memory("built").with_suffix(".json")


def last_build(work: Workspace) -> Built | None:
    """Return the remembered build, or None if there is no readable record."""
    try:
        state = json.loads(state_file(work).read_text())
        # JSON has lists for tuples. The record of an earlier release lacks the fields that have defaults.
        containers: dict[object, type] = {tuple: tuple, Mapping: dict}
        kinds = {each.name: containers.get(get_origin(each.type), str) for each in fields(Built)}
        return Built(**{name: kind(state[name]) for name, kind in kinds.items() if name in state})
    except OSError, ValueError, TypeError:
        return None


def is_current(work: Workspace, built: Built | None, key: str) -> bool:
    """Return whether the remembered build has this key and its artefacts are unchanged."""
    if built is None or built.key != key:
        return False
    if _changed_directories(work, built) or project_names(work, built.names) != built.names:
        return False
    files = {work.dist / name: digest for name, digest in built.outputs.items()}
    files |= {Path(name): digest for name, digest in built.outside.items()}
    return all(file_digest(path) == digest for path, digest in files.items())


def _changed_directories(work: Workspace, built: Built) -> list[str]:
    try:
        keys = directory_keys(work, built.overlays, built.images, built.excludes)
    except BuildError:
        # An application has outgrown its limits, which the next build reports.
        return list(built.excludes)
    return [name for name, key in built.overlays.items() if keys[name] != key]


def directory_keys(
    work: Workspace, directories: Iterable[str], images: Iterable[str], excludes: Mapping[str, Sequence[Sequence[str]]]
) -> dict[str, str]:
    """Return the key of what is shipped from each directory; applications that share one may exclude other paths."""
    without = [work.project / name for name in images]
    return {
        name: " ".join(
            overlay_key(work.project / name, without, each, application=name if name in excludes else "")
            for each in excludes.get(name, [()])
        )
        for name in directories
    }


def project_names(work: Workspace, directories: Iterable[str]) -> dict[str, str]:
    """Return what the environment and the .env, which may be excluded, call the project in each directory."""
    return {name: repr((os.environ.get(VARIABLE), name_in_env_file(work.project / name))) for name in directories}


def input_digests(work: Workspace, settings: Sequence[Source], *, builder: str = "") -> dict[str, str]:
    """Return the digests of the builder's own files, and of each settings file by its path in the project."""
    files = [path for each in settings if (path := Path(each.name).resolve()).is_file()]
    names = [*map(work.shown, files), *([PROJECT_FILE] if work.own else [])]
    return {BUILDER: builder or builder_key(work)} | {name: _digest_of(work, name) for name in names}


def _digest_of(work: Workspace, name: str) -> str:
    return builder_key(work) if name == BUILDER else file_digest(work.project / name)


def outdated(work: Workspace) -> str:
    """Return why dist/ is older than the project, with the remedy; empty if it is not, or has no record."""
    built = last_build(work)
    return _why_outdated(work, built, _changes(work, built)) if built else ""


def refuse_outdated(work: Workspace, packages: Iterable[Path]) -> None:
    """Raise BuildError if one of these packages is from the last build, and the project has changed since.

    Other packages, such as those that a pipeline has downloaded, cannot be judged. A new builder, or a format that the
    last build has left out, is only a warning, because nothing that the user has edited need be missing.
    """
    built = last_build(work)
    if built is None or not any(built.outputs.get(path.name) == file_digest(path) for path in packages):
        return
    changed = _changes(work, built)
    if own := [name for name in changed if name != BUILDER]:
        raise BuildError(_built_before(work, own), hint=f"run {command()} build first")
    if reason := _why_outdated(work, built, changed):
        warn(reason)


def _changes(work: Workspace, built: Built) -> list[str]:
    changed = [name for name, digest in built.inputs.items() if _digest_of(work, name) != digest]
    changed += [f"{name}/" for name in _changed_directories(work, built)]
    changed += [work.shown(Path(name)) for name, digest in built.outside.items() if file_digest(Path(name)) != digest]
    return changed


def _built_before(work: Workspace, changed: Sequence[str]) -> str:
    return f"{work.shown(work.dist)}/ was built before a change of {', '.join(changed)}"


def _why_outdated(work: Workspace, built: Built, changed: Sequence[str]) -> str:
    remedy = f"run {command()} build first"
    if changed:
        return f"{_built_before(work, changed)}; {remedy}"
    older = [
        name for name, key in built.trees.items() if name.endswith((".deb", ".rpm")) and built.tree not in ("", key)
    ]
    return f"{work.shown(work.dist)}/ has {', '.join(older)} of an earlier build; {remedy}" if older else ""


def has_other_snippets(work: Workspace, built: Built) -> bool:
    """Return whether a snippet of that build has changed since."""
    snippets = (name for name in built.outputs if name.startswith("cloud-init/"))
    return any(file_digest(work.dist / name) != built.outputs[name] for name in snippets)


def remember(work: Workspace, built: Built) -> None:
    """Write the record of a finished build."""
    write_text(state_file(work), json.dumps(asdict(built), indent=1) + "\n")
