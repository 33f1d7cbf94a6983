"""Refuse what looks like a secret unless package.harmless names it, and print the line that would name it."""

import contextlib
import json
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.sources import PROJECT_FILE

PUBLIC = "everybody who gets the package can read it"


@dataclass(slots=True, kw_only=True)
class Suspects:
    """The files and variables that a build refuses. ``declared`` is package.harmless, and ``found`` what it lacks.

    A file is given by its path in the ``project``; a directory stands for all files in it.
    """

    project: Path
    declared: Sequence[str]
    found: list[str] = field(default_factory=list)
    _refused: set[Path] = field(default_factory=set)

    def is_harmless(self, origin: str) -> bool:
        """Return whether the settings declare a file harmless."""
        path = self._path(origin)
        return any(path.is_relative_to(self._path(each)) for each in self.declared if each)

    def file(self, origin: str, error: BuildError) -> Iterator[BuildError]:
        """Yield the error of a file, unless the file is declared harmless or has been refused already."""
        path = self._path(origin)
        if not self.is_harmless(origin) and self._refused.isdisjoint((path, *path.parents)):
            self.never(origin)
            self.found.append(origin)
            yield error

    def never(self, origin: str) -> None:
        """Record that a file has an error which no declaration lifts, so that the advice does not name it."""
        self._refused.add(self._path(origin))

    def variables(self, names: Sequence[str], error: BuildError) -> Iterator[BuildError]:
        """Yield an error, unless all of its variables are declared harmless."""
        if undeclared := [name for name in names if name not in self.declared]:
            self.found += undeclared
            yield error

    def _path(self, name: str) -> Path:
        return Path(os.path.normpath(self.project / name))


@contextlib.contextmanager
def collecting(settings: Settings, work: Workspace, outer: Suspects | None = None) -> Iterator[Suspects]:
    """Yield the suspects, and add the line for all of them to the block's BuildError.

    A table has the key only once, so the line is left to the block of ``outer`` if there is one.
    """
    suspects = outer or Suspects(project=work.project, declared=settings.package.harmless)
    try:
        yield suspects
    except BuildError as error:
        if outer or not suspects.found:
            raise
        names = json.dumps(list(dict.fromkeys((*suspects.declared, *suspects.found))), ensure_ascii=False)
        advice = f"if everybody may read these, write in [package] of {PROJECT_FILE}:\n  harmless = {names}"
        raise BuildError(error.message, hint=f"{error.hint}\n  {advice}" if error.hint else advice) from None
