"""Warn of the databases among an application's files that its containers write to."""

import glob
import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from consul_docker_host.compose.mounts import Mount
from consul_docker_host.compose.project import Project
from consul_docker_host.compose.variables import UNKNOWN
from pyinfra_deploy import host_code

EFFECT = "a host that has no such database yet gets this copy, and a host that has one keeps its own"


def database_warnings(project: Project, mounts: Sequence[Mount]) -> Iterator[str]:
    """Yield a warning for each database that one of these writable mounts reaches."""
    certain_first = sorted(mounts, key=lambda mount: UNKNOWN in mount.source)
    kinds = _databases(project)
    found = {path: mount for path in kinds for mount in reversed(certain_first) if mount.reaches(path)}
    # A table has the key only once, so each warning has the line for all databases.
    patterns = [each for path in found if path != "." for each in _patterns(path, kinds[path], project.files)]
    line = f"exclude = {json.dumps(list(dict.fromkeys((*project.exclude, *patterns))), ensure_ascii=False)}"
    for path, mount in found.items():
        verb = "may write" if UNKNOWN in mount.source else "writes"
        remedy = f"to leave it out, write in the application's [[applications]]: {line}"
        if path == ".":
            remedy = "to leave it out, move it into a subdirectory, and add that to exclude in [[applications]]"
        elif path == mount.path and path in project.files:
            remedy = (
                f"Docker creates a directory for a mounted file that a host lacks, so mount its directory; {remedy}"
            )
        yield (
            f"{mount.place}: the package has the {kinds[path]} {PurePosixPath(project.shown, path)},"
            f" to which {mount.service} {verb} through the mount of {mount.shown}\n  {EFFECT}\n  {remedy}"
        )


def _databases(project: Project) -> dict[str, str]:
    """Return what each database is, by its path; one within another is a part of that."""
    rules = host_code.data_files
    entries: dict[PurePosixPath, set[str]] = {}
    kinds: dict[PurePosixPath, str] = {}
    for name, content in project.files.items():
        path = PurePosixPath(name)
        for each in (path, *path.parents[:-1]):
            entries.setdefault(each.parent, set()).add(each.name)
        if kind := rules.database_in_file(content[: rules.HEAD_BYTES]):
            kinds[path] = f"{kind} database"
        elif project.is_excluded(rules.main_file(name)):
            kinds[path] = "database journal"
    kinds |= {
        path: f"{kind} database" for path, names in entries.items() if (kind := rules.database_in_directory(names))
    }
    return {str(path): kinds[path] for path in sorted(kinds) if kinds.keys().isdisjoint(path.parents)}


def _patterns(path: str, kind: str, files: Mapping[str, bytes]) -> list[str]:
    """Return the patterns that name a database and its journals."""
    pattern = ("./" if path.startswith("!") else "") + glob.escape(path)
    # SQLite's journals come and go, so the next build may find one.
    if kind.startswith("SQLite"):
        return [pattern, f"{pattern}-*"]
    endings = host_code.data_files.COMPANIONS
    return [pattern, *(pattern + ending for ending in endings if path + ending in files)]
