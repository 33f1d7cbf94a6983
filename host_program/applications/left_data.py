"""Remember the volumes and directories that applications have stopped using, and report those that may be missed."""

from __future__ import annotations

import contextlib
import glob
import json
from collections.abc import Collection, Iterable, Iterator
from shlex import quote
from typing import NamedTuple

from host_program import state
from host_program.applications import project, storage
from host_program.applications.mounts import Mount, is_below
from host_program.applications.project import Application, Difference
from host_program.applications.stored_data import database_at
from host_program.containers.registrar import UnansweredError
from host_program.settings import Host
from host_program.system import docker
from host_program.system.files import locked

UNKNOWN = Difference("applications may have left data: Docker does not answer", "see journalctl -u docker")


class Left(NamedTuple):
    """Data of an ``application``, which had it at ``target``.

    Only release 0.8.0 and earlier have stored a ``heir``: an application that they have started with empty storage
    since, with the ``service`` that has that storage at the same target.
    """

    application: str
    target: str
    heir: str = ""
    service: str = ""


def read(host: Host) -> dict[str, Left]:
    """Return the record, by volume or path."""
    try:
        return {source: Left(*each) for source, each in json.loads(state.LEFT_DATA.read(host)).items()}
    except (ValueError, TypeError, AttributeError):
        return {}


@contextlib.contextmanager
def _editing(application: Application) -> Iterator[dict[str, Left]]:
    with locked(application.host.path(state.LEFT_DATA_LOCK)):
        left = read(application.host)
        yield left
        if left:
            application.write(state.LEFT_DATA, json.dumps(left))
        else:
            state.LEFT_DATA.remove(application.host)


def note(application: Application, former: Iterable[Mount], settled: Collection[str] = ()) -> None:
    """Record the ``former`` storage that has data, except what is ``settled``: still in use, or given up."""
    with _editing(application) as left:
        for each in (each for each in former if each.source not in settled):
            if _is_own(application, each.source) and storage.holds_data(application, each.source):
                left[each.source] = Left(application.name, each.target)
        for source in left.keys() & settled:
            del left[source]


def _is_own(application: Application, source: str) -> bool:
    """Return False for a path of the host, such as /var/log, unless it is a database or directly above one."""
    if not source.startswith("/") or is_below(source, application.host.path(application.directory)):
        return True
    return any(map(database_at, (source, *glob.glob(f"{glob.escape(source)}/*"))))


def of_application(application: Application) -> list[str]:
    """Return the names of what an application has left."""
    left = read(application.host)
    return [storage.name_of(source) for source, each in left.items() if each.application == application.name]


def warnings(host: Host) -> list[Difference]:
    """Return the unused data of applications that the package has dropped, or after which another started empty."""
    shipped = project.shipped(host)
    left = {source: each for source, each in read(host).items() if each.heir or each.application not in shipped}
    listed = docker.ask_socket(host, "/containers/json?all=1", seconds=docker.SECONDS) if left else []
    if not isinstance(listed, list):
        return [UNKNOWN]
    used = {storage.source_of(mount) for container in listed for mount in container.get("Mounts") or ()}
    try:
        return [
            _warning(source, each)
            for source, each in left.items()
            if source not in used and storage.holds_data(Application(host, each.application), source)
        ]
    except UnansweredError:
        return [UNKNOWN]


def _warning(source: str, left: Left) -> Difference:
    is_path = source.startswith("/")
    use = "mount it" if is_path else f'give a volume "name: {source}"'
    delete = f"rm -r {quote(source)}" if is_path else f"docker volume rm {source}"
    empty = f", and {left.heir} has started with empty storage" if left.heir else ""
    remedy = f"to use it, {use} in a Compose file; to delete it: {delete}"
    text = f"{left.application} has left data in {storage.name_of(source)}{empty}"
    return Difference(text, f"{remedy}; to keep it without a warning: rm {state.LEFT_DATA}")
