"""Keep an application with data out of DNS, unless this host is chosen for it and has the storage that it had last."""

from __future__ import annotations

import time
from collections.abc import Container as Idents
from collections.abc import Iterable
from typing import NamedTuple

from host_program import state
from host_program.containers import data_paths
from host_program.containers.registrar import held, keys, replacement, storage_marks
from host_program.containers.registrar.storage_marks import Container
from host_program.settings import APPLY, SET, Host

# The records are read so often (s): usually, and until a server has answered for the first time.
INTERVAL, FIRST_INTERVAL = 2.0, 0.2


class Objection(NamedTuple):
    """Why an application is not in DNS, and the remedy."""

    reason: str
    remedy: str


class _Member(NamedTuple):
    """A running container of an application."""

    project: str
    has_data: bool
    objection: Objection | None


class DataGuard:
    """The running containers of the package's applications. Only one that ``may_write`` marks and records storage."""

    def __init__(self, host: Host, *, may_write: bool) -> None:
        self._host, self._may_write = host, may_write
        self._members: dict[str, _Member] = {}
        self._judged: dict[str, object] = {}
        self._due = 0.0
        self._is_confirmed = not (may_write and state.DATA_ID.exists(host))

    def observe(self, containers: Iterable[Container]) -> None:
        """Look at the storage of containers that may have started or stopped."""
        for container in containers:
            self._members.pop(container["Id"], None)
            project = held.project_of(container)
            if project and container["State"].get("Pid") and state.APPLICATION_STARTED(project).exists(self._host):
                has_data = bool(data_paths.of_container(container))
                objection = self._judge_storage(project, container) if has_data else None
                self._members[container["Id"]] = _Member(project, has_data, objection)
                if objection:
                    # The other containers of its application leave DNS at once.
                    self._due = 0.0

    def awaits_server(self, project: str) -> bool:
        """Return whether an application keeps data, and this host may have been replaced without knowing it."""
        return not self._is_confirmed and self._has_data(project)

    def find_objection(self, project: str) -> Objection | None:
        """Return why no container of an application may be in DNS; None if they may."""
        if self._has_data(project) and replacement.is_replaced(self._host, project):
            return Objection(
                "is not in DNS, because a deploy has replaced this host for it, so its data here is outdated",
                f"take it off this host with cdh deploy or {SET} APPLICATIONS=...;"
                f" to publish it with this data: {APPLY} --accept-data {project}",
            )
        own = (each.objection for each in self._members.values() if each.project == project)
        return next(filter(None, own), None)

    def find_due(self, running: Idents[str]) -> list[str]:
        """Return the containers of each application for which something has changed that Docker does not announce."""
        self._members = {ident: each for ident, each in self._members.items() if ident in running}
        projects = {each.project for each in self._members.values() if each.has_data}
        if time.monotonic() < self._due or not (projects or self._judged):
            return []
        self._is_confirmed = replacement.exchange(self._host) or self._is_confirmed
        self._due = time.monotonic() + (INTERVAL if self._is_confirmed else FIRST_INTERVAL)
        former, self._judged = self._judged, {project: self._summarise(project) for project in projects}
        changed = {project for project, _ in former.items() ^ self._judged.items()}
        return [ident for ident, each in self._members.items() if each.project in changed]

    def pause(self, longest: float) -> float:
        """Return the seconds until `find_due` should be called."""
        has_data = any(each.has_data for each in self._members.values())
        return max(self._due - time.monotonic(), 0.0) if has_data else longest

    def _has_data(self, project: str) -> bool:
        return any(each.has_data and each.project == project for each in self._members.values())

    def _summarise(self, project: str) -> object:
        return self._is_confirmed, self.find_objection(project), state.STORAGE_MARKS(project).read(self._host)

    def _judge_storage(self, project: str, container: Container) -> Objection | None:
        if not (changed := storage_marks.find_changed(self._host, project, container, may_write=self._may_write)):
            return None
        return Objection(
            f"is not in DNS, because {' and '.join(changed)} is not the storage from which it has served last",
            f"mount the disk or restore the data, then: docker restart {keys.name_of(container)};"
            f" to publish it with the present data: {APPLY} --accept-data {project}",
        )


def find_objection(host: Host, project: str, containers: Iterable[Container], *, may_write: bool) -> Objection | None:
    """Return why the registrar keeps an application with these containers out of DNS; None if it does not."""
    guard = DataGuard(host, may_write=may_write)
    guard.observe(containers)
    return guard.find_objection(project)
