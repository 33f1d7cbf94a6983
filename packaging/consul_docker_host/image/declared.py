"""Combine the settings' table [image] with the flags, which override it."""

import contextlib
import itertools
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.model import Image
from consul_docker_host.settings.sources import Source, default_of
from consul_docker_host.settings.syntax import find_lines

# The keys whose flags have other names.
FLAGS = {"scripts": "script", "mirrors": "mirror", "consul": "with"}
PATH_LISTS = ("files", "scripts", "preload")


def overridden(work: Workspace, declared: Image, flags: Mapping[str, Any]) -> Image:
    """Return the table with the given flags in place, and with its own paths relative to the project.

    ``flags`` are by key, and not validated yet. The value of ``consul`` is that of --with.
    """
    given = {key: value for key, value in flags.items() if value}
    own: dict[str, Any] = {
        key: tuple(str(work.project / name) for name in getattr(declared, key)) for key in PATH_LISTS
    }
    own["base"] = declared.base and str(work.project / declared.base)
    own["consul"] = declared.consul and f"consul={work.project / declared.consul}"
    # A flag that chooses the system also overrides the other way of choosing one.
    if "base" in given:
        own |= {"suite": "", "mirrors": (), "bios": False}
    elif "suite" in given:
        own["base"] = ""
    return declared.model_copy(update=own | given)


def place_of(sources: Sequence[Source], *key: str | int) -> str:
    """Return the file and the line that set a key; empty if the user has not set it."""
    names = [str(part) for part in itertools.takewhile(lambda part: isinstance(part, str), key)]
    for source in reversed(sources):
        if line := find_lines(source.text).get(key):
            return f"{source.name}:{line}"
        # --set has no lines, and can only replace a whole list.
        if not source.text and default_of(source.tables, names) is not None:
            return source.name
    return ""


@contextlib.contextmanager
def naming_settings(sources: Sequence[Source], flags: Mapping[str, Any]) -> Iterator[None]:
    """Let an error about a flag that was not given name the setting that stands for it, with its line."""
    try:
        yield
    except BuildError as error:
        message = error.message
        for key in (key for key, value in flags.items() if not value):
            if place := place_of(sources, "image", key):
                name = f"{place}: image.{key}: ".replace("\\", r"\\")
                message = re.sub(rf"(?m)^--{FLAGS.get(key, key)}(?: consul=|:? )", name, message)
        raise BuildError(message, hint=error.hint) from None
