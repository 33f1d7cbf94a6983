"""Refuse the databases among an application's files, except those that its containers only read."""

import glob
import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from consul_docker_host.compose.mounts import Mount, data_mounts, mounts_of, with_driver
from consul_docker_host.compose.project import Project
from consul_docker_host.compose.variables import UNKNOWN
from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.harmless import Suspects
lazy from host_program.applications import data_files

EFFECT = "everybody who gets the package can read it, and a host that has no such database yet starts with this copy"


def packaged_databases(
    project: Project, choices: Sequence[Mapping[str, str]], suspects: Suspects
) -> Iterator[BuildError]:
    """Yield an error for each database, unless it is mounted only for reading; ``choices`` are values of variables."""
    writable = sorted(
        (mount for values in choices for mount in data_mounts(project, values)),
        key=lambda mount: UNKNOWN in mount.source,
    )
    read = [mount for values in choices for mount in _read_only(project, values)]
    kinds = _databases(project)
    writers = {path: next((mount for mount in writable if mount.reaches(path)), None) for path in kinds}
    found = {
        path: mount
        for path, mount in writers.items()
        if (mount or not any(each.reaches(path) for each in read))
        and not suspects.is_harmless(str(PurePosixPath(project.shown, path)))
    }
    # A table has the key only once, so each error has the line for all databases.
    patterns = [each for path in found if path != "." for each in _patterns(path, kinds[path], project.files)]
    line = f"exclude = {json.dumps(list(dict.fromkeys((*project.exclude, *patterns))), ensure_ascii=False)}"
    for path, mount in found.items():
        origin = str(PurePosixPath(project.shown, path))
        remedy = f"to leave it out, write in the application's [[applications]]: {line}"
        if path == ".":
            remedy = "to leave it out, move it into a subdirectory, and add that to exclude in [[applications]]"
        elif mount and path == mount.path and path in project.files:
            remedy = (
                f"Docker creates a directory for a mounted file that a host lacks, so mount its directory; {remedy}"
            )
        reason = f"{origin}: this {kinds[path]} would be in the package"
        if mount:
            verb = "may write" if UNKNOWN in mount.source else "writes"
            reason = (
                f"{mount.place}: the package would have the {kinds[path]} {origin},"
                f" to which {mount.service} {verb} through the mount of {mount.shown}"
            )
        yield from suspects.file(origin, BuildError(reason, hint=f"{EFFECT}\n  {remedy}"))


def _read_only(project: Project, values: Mapping[str, str]) -> Iterator[Mount]:
    for name, service in project.top.get("services").keys.items():
        mounts = (with_driver(each, project.top, values) for each in mounts_of(name, service, values))
        yield from (mount for mount in mounts if not mount.is_writable)


def _databases(project: Project) -> dict[str, str]:
    """Return what each database is, by its path; one within another is a part of that."""
    rules = data_files
    entries: dict[PurePosixPath, set[str]] = {}
    kinds: dict[PurePosixPath, str] = {}
    for name in project.files:
        path = PurePosixPath(name)
        for each in (path, *path.parents[:-1]):
            entries.setdefault(each.parent, set()).add(each.name)
        if kind := rules.database_in_file(project.read(name, rules.HEAD_BYTES)):
            kinds[path] = f"{kind} database"
        elif project.is_excluded(rules.main_file(name)):
            kinds[path] = "database journal"
    kinds |= {
        path: f"{kind} database" for path, names in entries.items() if (kind := rules.database_in_directory(names))
    }
    return {str(path): kinds[path] for path in sorted(kinds) if kinds.keys().isdisjoint(path.parents)}


def _patterns(path: str, kind: str, files: Mapping[str, object]) -> list[str]:
    """Return the patterns that name a database and its journals."""
    pattern = ("./" if path.startswith("!") else "") + glob.escape(path)
    # SQLite's journals come and go, so the next build may find one.
    if kind.startswith("SQLite"):
        return [pattern, f"{pattern}-*"]
    endings = data_files.COMPANIONS
    return [pattern, *(pattern + ending for ending in endings if path + ending in files)]
