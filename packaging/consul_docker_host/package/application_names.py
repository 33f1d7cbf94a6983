"""Warn where a Compose project has another name than its application, because the name selects its volumes."""

import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from consul_docker_host.compose.project import ENV, Project
from consul_docker_host.compose.project_name import VARIABLE, name_in_env_file
from consul_docker_host.compose.variables import UNKNOWN, as_far_as_known
from consul_docker_host.settings.positions import find_lines
from consul_docker_host.settings.sources import Source, default_of


def name_warnings(
    name: str,
    project: Project,
    directory: Path,
    variables: Mapping[str, str],
    sources: Sequence[Source],
    *,
    own: str = "",
) -> Iterator[str]:
    """Yield a warning for each place that gives the project another name.

    ``variables`` are test.variables, and ``own`` is the name in the application's variables.
    """
    top, (line, in_file) = project.top.get("name"), name_in_env_file(directory)
    places = (
        (top.place, "name:", top.text),
        (f"{project.shown}/{ENV}:{line}", VARIABLE, in_file),
        (place_of_variable(sources, name, VARIABLE), f"variables.{VARIABLE}", own),
        (_place_in_settings(sources), f"test.variables.{VARIABLE}", variables.get(VARIABLE, "")),
        ("the build's environment", VARIABLE, os.environ.get(VARIABLE, "")),
    )
    for place, key, written in places:
        other = as_far_as_known(written, variables)
        # Where that variable has a value, its own place gets the warning.
        if other.lower() in {"", name, f"{UNKNOWN}{VARIABLE}}}".lower()}:
            continue
        wanted = "that project's name" if UNKNOWN in other else f'name = "{other.lower()}"'
        yield (
            f"{place}: {key} is {other!r}, but hosts use the application's name {name!r},"
            " which selects its volumes, directory and secrets\n"
            f"  a project that runs as {other!r} is not taken over, and its volumes are not used\n"
            f"  to take it over, write {wanted} in [[applications]]; otherwise remove {key} or set it to {name}"
        )


def place_of_variable(sources: Sequence[Source], application: str, variable: str) -> str:
    """Return where the settings give an application this variable."""
    for source in reversed(sources):
        entries = source.tables.get("applications", [])
        if isinstance(entries, Mapping):
            if default_of(entries, (application, "variables", variable)) is not None:
                return source.name
            continue
        for index, entry in enumerate(entries):
            if entry.get("name") == application and variable in entry.get("variables", {}):
                line = find_lines(source.text).get(("applications", index, "variables", variable))
                return f"{source.name}:{line}" if line else source.name
    return "the settings"


def _place_in_settings(sources: Sequence[Source]) -> str:
    for source in reversed(sources):
        if VARIABLE in source.tables.get("test", {}).get("variables", {}):
            line = find_lines(source.text).get(("test", "variables", VARIABLE))
            return f"{source.name}:{line}" if line else source.name
    return "the settings"
