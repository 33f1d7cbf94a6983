"""Give Compose the package's variables and the host's secrets as one .env, and keep their values out of messages."""

from __future__ import annotations

import os
import re
import shutil
import stat

from host_program import state
from host_program.applications import env_file, hiding
from host_program.applications.project import Application, read_list
from host_program.system.files import read_text, replace_file

SEARCHED_BYTES = 1 << 20


def _of_package(application: Application) -> str:
    return read_text(application.host.path(f"{application.shipped}.variables"))


def _of_host(application: Application) -> str:
    return read_text(application.host.path(application.secrets)).removeprefix("\ufeff")


def env_for(application: Application, directory: str) -> str:
    """Return the file that .env in a project's directory must point to; it may be missing.

    With variables in the package it is a copy of these, followed by the host's file, whose lines override them.
    """
    own = _of_package(application)
    if not own:
        remove_copy(directory)
        return application.host.path(application.secrets)
    # The directory protects the file, so that a container which does not run as root can mount it.
    private = f"{directory}{state.APPLICATION_PRIVATE}"
    os.makedirs(private, mode=0o700, exist_ok=True)
    text = own + _of_host(application)
    replace_file(f"{private}/env", text.encode(errors="surrogateescape"), mode=0o644)
    return f"{private}/env"


def remove_copy(directory: str) -> None:
    """Remove the copy of the secrets that env_for has made."""
    shutil.rmtree(f"{directory}{state.APPLICATION_PRIVATE}", ignore_errors=True)


def line_in_secrets(application: Application, line: int) -> int:
    """Return the line of the host's file that is this line of .env."""
    return line - _of_package(application).count("\n")


def in_project(application: Application, names: list[str]) -> list[str]:
    """Return the variables that the package's files use. Any other name may be the end of a password with a $."""
    shipped = application.host.path(application.shipped)
    texts = (read_text(f"{shipped}/{name}", SEARCHED_BYTES) for name in read_list(f"{shipped}.files"))
    used = {name for text in texts for name in re.findall(r"\$\{?(\w+)", text)}
    return [name for name in names if name in used]


def line_with(application: Application, names: list[str]) -> int:
    """Return the first line of the host's file in whose value Compose finds one of these variables; 0 if none."""
    return next((each.line for each in env_file.entries(_of_host(application)) if {*names} & {*each.references}), 0)


def without_values(application: Application, text: str, *, only_secrets: bool = False) -> str:
    """Return a text with the name in place of each secret value; with ``only_secrets``, a short and plain one stays."""
    return hiding.hide_secrets(
        application, text, shortest=hiding.SHORTEST_OF_ANY_NAME if only_secrets else hiding.SHORTEST
    )


def is_public(application: Application) -> bool:
    """Return whether every user of the host can read the secrets file."""
    path = os.path.realpath(application.host.path(application.secrets))
    try:
        if not os.stat(path).st_mode & stat.S_IROTH:
            return False
        while (path := os.path.dirname(path)) not in {"/", application.host.root}:
            if not os.stat(path).st_mode & stat.S_IXOTH:
                return False
    except OSError:
        return False
    return True
