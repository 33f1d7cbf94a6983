"""Refuse the user's files that are secrets by their names or their modes."""

import os
import shlex
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import find_program, run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.description import TEMPLATE_SUFFIX
from consul_docker_host.package.harmless import PUBLIC, Suspects
from consul_docker_host.package.overlay_files import Found, is_private
from consul_docker_host.package.secret_names import is_ignored, secret_pattern
from consul_docker_host.settings.sources import PROJECT_FILE


def find_private_files(project: Path, directory: Path, found: Iterable[Found]) -> set[str]:
    """Return the names of the directory's files that are private on purpose.

    With umask 077 the settings file and the directory are private as well, and a file's mode says nothing. Then only
    the files that git ignores count. Git records no such mode, so one of these two signs is enough for a tracked file.
    """
    private = [file for file in found if file.is_private]
    if not private:
        return set()
    settings = project / PROJECT_FILE
    signs = [is_private(each.stat().st_mode) for each in (settings if settings.exists() else project, directory)]
    if not any(signs):
        return {file.name for file in private}
    tracked = _listed(directory, "--cached", "--recurse-submodules")
    untracked = [file for file in private if file.source not in tracked]
    if not all(signs):
        return {file.name for file in untracked}
    # A repository that ignores the whole project, such as one of a home directory, says nothing about its files.
    is_outside = bool(_git(project, "check-ignore", "."))
    ignored = set() if is_outside else _listed(directory, "--others", "--ignored", "--exclude-standard")
    return {
        file.name
        for file in untracked
        if file.source in ignored or is_ignored(project, os.path.relpath(directory / file.source, project))
    }


def _listed(directory: Path, *options: str) -> set[str]:
    return set(_git(directory, "ls-files", "-z", *options).split("\0"))


def _git(directory: Path, *arguments: str) -> str:
    """Return git's output; it is empty without git, and outside a repository."""
    return run(["git", *arguments], cwd=directory, check=False).stdout if find_program("git") else ""


def refuse_secret_files(
    work: Workspace, directory: Path, found: Sequence[Found], suspects: Suspects, removal: Callable[[str], str]
) -> Iterator[BuildError]:
    """Yield the errors of a directory's files; ``removal`` says how to leave out the file of a name."""
    private = find_private_files(work.project, directory, found)
    for file in (each for each in found if not each.fault):
        path = directory / file.name
        origin, hint = work.shown(path), removal(file.name)
        if pattern := secret_pattern(os.path.relpath(path, work.project).removesuffix(TEMPLATE_SUFFIX)):
            reason = f"has the name of a secret ({pattern})"
        elif file.name in private:
            reason = f"is private (mode {path.stat().st_mode & 0o777:04o})"
            hint += f"\n  if the mode is an accident, run: chmod a+r {shlex.quote(origin)}"
        else:
            continue
        yield from suspects.file(origin, BuildError(f"{origin}: {reason}, but {PUBLIC}", hint=hint))
