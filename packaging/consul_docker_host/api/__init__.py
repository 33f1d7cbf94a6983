"""The Python API: the tasks of cdh for your own tasks.py. docs/build/package.md has examples."""

import os
from pathlib import Path

from invoke.collection import Collection

from consul_docker_host.commands.cdh import users_tasks
from consul_docker_host.core.invocation import Invocation

__all__ = ["tasks"]


def tasks(project: str | os.PathLike[str] | None = None) -> Collection:
    """Return a new collection with the tasks of cdh, named "cdh".

    ``project`` is the directory of cdh.toml, build/ and dist/; by default the working directory when a task starts.
    A task that fails raises ``invoke.Exit``, with the message and the exit code that cdh would give.
    """
    fixed = None if project is None else Path(project).absolute()
    collection = users_tasks(lambda: Invocation(command="invoke", project=fixed or Path.cwd()))
    collection.name = "cdh"
    return collection
