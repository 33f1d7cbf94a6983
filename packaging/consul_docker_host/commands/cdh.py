"""The installed program: the users' tasks, for the project in the working directory."""

import atexit
import contextlib
import gc
import os
import stat
import sys
from collections.abc import Callable, Mapping
from pathlib import Path

from invoke.collection import Collection

from consul_docker_host.commands.options import group_of
from consul_docker_host.commands.program import Inv
from consul_docker_host.commands.table import IN_CHECKOUT, OF_USERS
from consul_docker_host.commands.wiring import Wiring
from consul_docker_host.core.extras import require
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.report import warn
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import NOTHING_GIVEN, PROJECT_FILE, Given

COMMON = ("init", "build", "test", "repo", "deploy", "deploy.status", "deploy.rollback", "image")
OBJECTS_BETWEEN_COLLECTIONS = 100_000


def users_tasks(way: Callable[[], Invocation]) -> Collection:
    """Return the users' tasks; ``way`` is asked when one of them starts."""
    return Wiring(prepare=_prepare, way=way).collection(OF_USERS, known_as=IN_CHECKOUT)


def _prepare(task: str, arguments: Mapping[str, object]) -> None:
    if extra := group_of(task):
        require(extra, task=task)
    with contextlib.suppress(OSError):
        _warn_of_project_file(Workspace().project / PROJECT_FILE, arguments.get("settings"))
    if arguments.get("settings") == NOTHING_GIVEN:
        above = next((each for each in Workspace().project.parents if (each / PROJECT_FILE).is_file()), None)
        if above:
            warn(f"this directory has no {PROJECT_FILE}, so the defaults are used; for your project, go to {above}")


def _warn_of_project_file(path: Path, given: object) -> None:
    """Warn of a cdh.toml in another letter case, and of an empty one that is the only source of settings."""
    for other in path.parent.iterdir():
        # On macOS and Windows both names are one file.
        if other.name.lower() == path.name != other.name and not (path.exists() and path.samefile(other)):
            warn(f"{other.name} is ignored; rename it to {path.name}, or move its settings there")
    is_alone = isinstance(given, Given) and not (given.files or given.pairs)
    if is_alone and path.is_file() and path.stat().st_size < 100 and not path.read_bytes().strip():
        warn(f"{path.name} is empty, so the defaults are used; if you want them, write a comment into it")


def _project_of(directory: Path) -> Path:
    """Return the nearest directory with a cdh.toml, up to the top of a git repository; else the directory itself."""
    for each in (directory, *directory.parents):
        # Anybody may put a file into /tmp, and settings have commands that hosts run.
        if each.stat().st_uid != directory.stat().st_uid or (each != directory and each.stat().st_mode & stat.S_IWOTH):
            break
        if os.path.lexists(each / PROJECT_FILE):
            return each
        if os.path.lexists(each / ".git"):
            break
    return directory


def main() -> None:
    """Run the command line."""
    # Python's last garbage collection would take nearly a tenth of a build.
    atexit.register(gc.freeze)
    # So would the collections during the imports, which leave next to no garbage.
    gc.set_threshold(OBJECTS_BETWEEN_COLLECTIONS)
    try:
        way = Invocation(command="cdh", project=Path.cwd() if "init" in sys.argv[1:] else _project_of(Path.cwd()))
    except FileNotFoundError:
        sys.exit("the working directory has been removed\n  change into your project again")
    with started_as(way):
        Inv(users_tasks(lambda: way), name="cdh", common=COMMON).run()
