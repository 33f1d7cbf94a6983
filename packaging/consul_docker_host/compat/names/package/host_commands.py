"""Read the commands of the host's program, as 0.1.0 and 0.2.0 did."""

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
    """Return the tables of commands.py: ``commands`` by their names, and the ``options`` of the program itself."""
    try:
        names = runpy.run_path(str(path))
        return {"commands": names["COMMANDS"], "options": names["OPTIONS"]}
    except (OSError, SyntaxError, NameError, KeyError) as error:
        raise BuildError(f"{path}: {error}", hint="the completion of shells is made from its tables") from error
