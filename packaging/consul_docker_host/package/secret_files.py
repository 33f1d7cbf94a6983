"""Refuse the user's files that are secrets by their names or their modes."""

import os
import shlex
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.description import TEMPLATE_SUFFIX
from consul_docker_host.package.harmless import PUBLIC, Suspects
from consul_docker_host.package.overlay_files import Found
from consul_docker_host.package.private_files import private_files
from consul_docker_host.package.secret_names import secret_pattern


def secret_files(
    work: Workspace, directory: Path, found: Sequence[Found], suspects: Suspects, removal: Callable[[str], str]
) -> Iterator[BuildError]:
    """Yield the errors of a directory's files; ``removal`` says how to leave out the file of a name."""
    private = private_files(work.project, directory, found)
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
