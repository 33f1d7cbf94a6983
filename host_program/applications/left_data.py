"""Remember the volumes and directories that applications have stopped using, and report those that may be missed."""

from __future__ import annotations

import contextlib
import glob
import json
from collections.abc import Collection, Iterable, Iterator
from shlex import quote
from typing import NamedTuple

from host_program import state
from host_program.applications import project, serving, spare, storage
from host_program.applications.mounts import Mount
from host_program.applications.project import Application, Difference
from host_program.applications.stored_data import database_at
from host_program.containers import data_paths
from host_program.containers.registrar import UnansweredError, held
from host_program.settings import Host
from host_program.system.files import locked

UNKNOWN = Difference("applications may have left data: Docker does not answer", "see journalctl -u docker")


class Left(NamedTuple):
    """Data of an ``application``, which had it at ``target``. Without a target, no service is to inherit it.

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
            if _may_be_missed(application, each.source) and storage.holds_data(application, each.source):
                is_cache = was_disposable(application, each.service, each.target)
                left[each.source] = Left(application.name, "" if is_cache else each.target)
        for source in left.keys() & settled:
            del left[source]


def note_replaced(application: Application, source: str) -> None:
    """Record storage whose data lives on elsewhere, so that a rollback does not return to it unawares."""
    with _editing(application) as left:
        left[source] = Left(application.name, "")


def was_disposable(application: Application, service: str, path: str) -> bool:
    """Return whether the version that has the containers lets a service lose the files at a path."""
    own = (each for each in serving.containers(application) if serving.label(each, held.SERVICE) == service)
    return any(data_paths.is_disposable(each["Config"]["Labels"], path) for each in own)


def _may_be_missed(application: Application, source: str) -> bool:
    """Return False for a path of the host, unless it is a database or directly above one."""
    if not source.startswith("/") or data_paths.is_below(source, application.host.path(application.directory)):
        return True
    paths = (source, *glob.glob(f"{glob.escape(source)}/*"))
    return not spare.is_of_host(application.host, source) and any(map(database_at, paths))


def of_application(application: Application) -> list[str]:
    """Return the names of what an application has left, without the originals of copies."""
    left = read(application.host).items()
    return [data_paths.name_of(source) for source, each in left if each.application == application.name and each.target]


def warnings(host: Host) -> list[Difference]:
    """Return the unused data of applications that the package has dropped, or after which another started empty."""
    shipped = project.shipped(host)
    left = {source: each for source, each in read(host).items() if each.heir or each.application not in shipped}
    try:
        used = spare.find_used(host) if left else set()
        found = (_warning(Application(host, each.application), source, each, used) for source, each in left.items())
        return list(filter(None, found))
    except UnansweredError:
        return [UNKNOWN]


def _warning(application: Application, source: str, left: Left, used: Collection[str]) -> Difference | None:
    host, is_path = application.host, source.startswith("/")
    place = spare.locate(host, source)
    if place in used or not storage.holds_data(application, source):
        return None
    use = "mount it" if is_path else f'give a volume "name: {source}"'
    remedy = f"to use it, {use} in a Compose file"
    is_needed = any(spare.overlaps(place, each) for each in used) or _is_any_pending(host)
    if spare.is_own(application, source) and not is_needed:
        remedy += f"; to delete it: rm -r {quote(source)}" if is_path else f"; to delete it: docker volume rm {source}"
    empty = f", and {left.heir} has started with empty storage" if left.heir else ""
    text = f"{left.application} has left data in {data_paths.name_of(source)}{empty}"
    return Difference(text, f"{remedy}; to keep it without a warning: rm {state.LEFT_DATA}")


def _is_any_pending(host: Host) -> bool:
    """Return whether a version has yet to get its containers, so that nothing tells what it will mount."""
    for application in (Application(host, name) for name in project.shipped(host)):
        requested, record = application.requested.read(host), application.record()
        if requested and (application.error.exists(host) or not record or record.fingerprint != requested):
            return True
    return False
