"""The tasks that start a user's project and explain its settings."""

import os
import sys

from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given
lazy from consul_docker_host.project.start import schema_text, start_project
lazy from consul_docker_host.settings.load import effective_lines


def init(*, pipeline: str = "") -> None:
    """Start a project in this directory: cdh.toml, files/, tasks.py, a pipeline, .gitignore.

    A file that exists is kept as it is, but .gitignore gets the patterns for secrets that it lacks.
    """
    start_project(Workspace(), pipeline=pipeline)


def print_settings(*, effective: bool = False, settings: Given = NOTHING_GIVEN) -> None:
    """Print every key of cdh.toml with its default and its meaning; with --effective, your project's values."""
    work = Workspace()
    if effective or settings.files or settings.pairs or settings.version:
        text = "\n".join(effective_lines(work, settings.sources))
    else:
        text = (work.packaging / "settings.toml").read_text().rstrip()
    try:
        say(text)
    except BrokenPipeError:
        # The reader, such as head, has enough. Python would report the rest at its exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def print_schema() -> None:
    """Print the JSON Schema of cdh.toml, by which editors complete and check it."""
    say(schema_text(Workspace()).rstrip())
