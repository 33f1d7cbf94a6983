"""Find the files that only their owner may read, as opposed to those of a checkout that was made with umask 077."""

import os
from collections.abc import Iterable
from pathlib import Path

from consul_docker_host.core.run import find_program, run
from consul_docker_host.package.overlay_files import Found, is_private
from consul_docker_host.package.secret_names import is_ignored
from consul_docker_host.settings.sources import PROJECT_FILE


def private_files(project: Path, directory: Path, found: Iterable[Found]) -> set[str]:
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
