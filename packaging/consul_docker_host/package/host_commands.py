"""Read the commands of the host's program, for the templates of its manual and of the completion of shells."""

from __future__ import annotations

import functools
import runpy
from pathlib import Path
from typing import Any

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import PROJECT, ROOT

TABLE = ROOT / "files" / "usr/lib" / PROJECT / "host_program/cli/commands.py"


@functools.cache
def read_host_commands(path: Path = TABLE) -> dict[str, Any]:
    """Return the tables of commands.py: ``commands`` by their names, and the ``options`` of the program itself.

    The module is run by its path, because the builder cannot import the host's program.
    """
    try:
        names = runpy.run_path(str(path))
        return {"commands": names["COMMANDS"], "options": names["OPTIONS"]}
    except (OSError, SyntaxError, NameError, KeyError) as error:
        raise BuildError(f"{path}: {error}", hint="the completion of shells is made from its tables") from error
