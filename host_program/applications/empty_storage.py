"""Refuse a version that would put a service on empty storage where it had data, and say how to copy that data."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from host_program.applications import compose, copying, left_data, memory, project, serving, spare, storage
from host_program.applications.compose import Config, StartError
from host_program.applications.mounts import Mount, of_project
from host_program.applications.project import Application
from host_program.applications.serving import Container
from host_program.applications.stored_data import is_up_to_date
from host_program.containers import data_paths
from host_program.containers.registrar import UnansweredError, engine, held
from host_program.system import docker
from host_program.system.output import PROGRAM
from host_program.system.process import timeout_factor

TAG = re.compile("(:[^/@]*)?(@.*)?$")


def find_predecessors(application: Application, config: Config, known: list[Mount]) -> Iterator[tuple[str, Mount]]:
    """Yield such storage with the name of its project; ``known`` is what the application is remembered to have."""
    host, name = application.host, application.name
    # A removal records its data before it removes its containers, so this order misses none.
    for other in project.dropped(host):
        yield from ((other.name, each) for each in storage.of_application(other, serving.containers(other)))
    left, shipped = left_data.read(host), project.shipped(host)
    for source, each in left.items():
        if each.target and not each.heir and (each.application == name or each.application not in shipped):
            remembered = memory.read(Application(host, each.application)).storage
            service = next((mount[0] for mount in remembered if mount[1] == source), "")
            yield each.application, Mount(service, source, each.target, is_writable=True)
    if not known:
        # After `docker compose down`, nothing tells where a project has mounted its volumes.
        volumes = (each for each in storage.volumes_of(application) if each not in left)
        yield from ((name, Mount("", each, "", is_writable=True)) for each in volumes)
    if not application.started.exists(host):
        yield from _of_twins(application, config)


def _of_twins(application: Application, config: Config) -> Iterator[tuple[str, Mount]]:
    """Yield the storage of projects that somebody has started by hand with the same services and images."""
    wanted = {(name, TAG.sub("", each["image"])) for name, each in config["services"].items()}
    listed = docker.ask_socket(application.host, "/containers/json?all=1", seconds=docker.SECONDS * timeout_factor())
    if not isinstance(listed, list):
        raise UnansweredError("Docker does not answer")
    names = {(each.get("Labels") or {}).get(held.PROJECT, "") for each in listed}
    for name in sorted(each for each in names if each and is_foreign(application, each)):
        containers = serving.containers(Application(application.host, name))
        if {(serving.label(each, held.SERVICE), TAG.sub("", each["Config"]["Image"])) for each in containers} == wanted:
            yield from ((name, each) for each in storage.of_containers(application, containers))


def is_foreign(application: Application, name: str) -> bool:
    """Return whether a Compose project is neither this application, nor one that the package has ever started."""
    return name != application.name and not Application(application.host, name).copied.exists(application.host)


def has_run(application: Application, image: str) -> bool:
    """Return whether an application has used any version of an image; True if its images are not known."""
    known = {TAG.sub("", name) for _, _, images in memory.read(application).versions for name in images}
    return not known or TAG.sub("", image) in known


def name_in_project(application: Application, source: str) -> str:
    """Return what the package's index calls storage, which another name of the application does not change."""
    top = application.host.path(application.directory)
    if source.startswith("/"):
        return f"./{os.path.relpath(source, top)}" if data_paths.is_below(source, top) else source
    return f"volume {data_paths.ANONYMOUS.sub('', source).removeprefix(f'{application.name}_')}"


class Loss(NamedTuple):
    """The data that the project ``owner`` has in ``old``, and the mount that a service gets in its place.

    Each mount has the data at the path ``below`` it. ``new`` has no source if the data cannot be copied there.
    """

    owner: str
    old: Mount
    new: Mount
    old_below: str = ""
    new_below: str = ""


class Successor:
    """The version of an application that is to start; ``images`` has the ID of each of its images."""

    def __init__(
        self, application: Application, config: Config, images: dict[str, str], containers: list[Container]
    ) -> None:
        self._application, self._config, self._containers = application, config, containers
        self._volumes = {each["name"]: (key, each) for key, each in (config.get("volumes") or {}).items()}
        self.declared = {
            name: storage.declared_by(application, images[each["image"]]) for name, each in config["services"].items()
        }
        self._left = left_data.read(application.host)
        self._changes: list[Loss] = []
        self.former = storage.of_application(application, containers)
        self.mounts = list(self._find_mounts())
        self.sources = {each.source for each in self.mounts}

    def _find_mounts(self) -> Iterator[Mount]:
        """Yield the mounts with the volumes of the images. Compose hands anonymous volumes on to the next container."""
        running = storage.of_containers(self._application, self._containers)
        inherited = {each[::2]: each.source for each in running if data_paths.ANONYMOUS.fullmatch(each.source)}
        found = {
            (name, target): Mount(name, "", target, is_writable=True)
            for name, targets in self.declared.items()
            for target in sorted(targets)
        }
        found |= {(each.service, each.target): each for each in of_project(self._config)}
        for each in found.values():
            yield each._replace(source=each.source or inherited.get(each[::2], ""))

    def find_losses(self, *, has_served: bool) -> list[Loss]:
        """Return the data that services would miss. A version that ``has_served`` here needs no later one's mounts."""
        former = {each.service for each in self.former}
        kept = (name for name in self.declared if name in former)
        pairs = [pair for name in kept for pair in self._pair_kept(name, has_served=has_served)]
        orphans = [(self._application.name, each) for each in self.former if each.service not in self.declared]
        if not self._containers:
            orphans += find_predecessors(self._application, self._config, self.former)
        # An application that gets its former name back remembers storage whose data has moved on.
        replaced = {source for source, each in self._left.items() if not each.target}
        writable = (each for each in self.mounts if each.is_writable)
        new = [each for each in writable if each.service not in former or each.source in replaced]
        for owner, old in orphans:
            if old.source not in self.sources and (heirs := self._find_heirs(owner, old, new)):
                pairs.append(self._pair(owner, old, heirs))
        self._changes = list(filter(self._changes_storage, pairs))
        found: dict[tuple[str, str], Loss] = {}
        for loss in (each for each in self._changes if not self._has_arrived(each)):
            found.setdefault((loss.old.source + loss.old_below, loss.new.service), loss)
        return list(found.values())

    def _find_heirs(self, owner: str, old: Mount, new: list[Mount]) -> list[Mount]:
        """Return the mounts of new services that may take the place of one whose service is gone."""
        if not old.target:
            return [each for each in new if each.source in self._volumes and not self._is_filled(each.source)]
        near = [each for each in new if spare.overlaps(each.target, old.target) and self._is_related(owner, old, each)]
        return [each for each in near if each.service == old.service] or near

    def _is_related(self, owner: str, old: Mount, new: Mount) -> bool:
        """Return whether two mounts may be one application's: by the image, or by the names of service and storage."""
        application, other = self._application, Application(self._application.host, owner)
        if owner == application.name or has_run(other, self._config["services"][new.service]["image"]):
            return True
        is_alike = name_in_project(other, old.source) == name_in_project(application, new.source)
        return is_alike and old.service == new.service

    def _pair_kept(self, name: str, *, has_served: bool) -> Iterator[Loss]:
        """Yield what a service has now and what it gets, for each path at which either version has a mount."""
        owner = self._application.name
        old, new = ({each.target: each for each in own if each.service == name} for own in (self.former, self.mounts))
        added = [each for target, each in new.items() if target not in old and each.is_writable]
        # The project does not list the mounts that a service takes from another container.
        may_lack = (has_served and not added) or self._config["services"][name].get("volumes_from")
        # A new image may keep its data at another path, as PostgreSQL 18 does.
        image = next((each["Image"] for each in self._containers if serving.label(each, held.SERVICE) == name), "")
        now = self.declared[name]
        before = storage.declared_by(self._application, image) if image else now
        elsewhere = [new[target] for target in sorted(now - before)]
        yield from (self._pair(owner, old[target], elsewhere) for target in old if elsewhere and target in before - now)
        for target in sorted({*old, *new}):
            had, gets = _covering(old, target), _covering(new, target)
            if had and gets and (target in old or not os.path.isfile(self._shipped(gets.source))):
                below = (target.removeprefix(each.target.rstrip("/")) for each in (had, gets))
                yield Loss(owner, had, gets._replace(target=target), *below)
            elif had and not (gets or had.source in self.sources or may_lack):
                yield self._pair(owner, had, added or [had._replace(source="")])

    def _shipped(self, path: str) -> str:
        directory, shipped = map(self._application.host.path, (self._application.directory, self._application.shipped))
        return path.replace(directory, shipped, 1)

    def _pair(self, owner: str, old: Mount, heirs: list[Mount]) -> Loss:
        """Pair former storage with the heir to which somebody has copied it, or else with the first."""
        return Loss(owner, old, next((each for each in heirs if self._is_filled(each.source)), heirs[0]))

    def _changes_storage(self, loss: Loss) -> bool:
        """Return whether a service gets other storage for data that it must not lose."""
        old, new = loss.old, loss.new
        labels = self._config["services"][new.service].get("labels") or {}
        if old.source == new.source or not new.is_writable or data_paths.is_disposable(labels, new.target):
            return False
        if not new.source and data_paths.ANONYMOUS.fullmatch(old.source) and new.service in self._jobs():
            return False
        owner = Application(self._application.host, loss.owner)
        if spare.is_of_host(owner.host, self._path_of(old.source, loss.old_below)):
            return False
        is_cache = left_data.was_disposable(owner, old.service, old.target + loss.old_below)
        return not is_cache and storage.holds_data(owner, old.source, loss.old_below)

    def _has_arrived(self, loss: Loss) -> bool:
        """Return whether the new storage can be seen to have data, and not just an outdated copy."""
        old, new = self._path_of(loss.old.source, loss.old_below), self._path_of(loss.new.source, loss.new_below)
        if not (new and storage.holds_data(self._application, new)):
            return False
        return not self._was_left(loss) or (bool(old) and is_up_to_date(new, old))

    def _was_left(self, loss: Loss) -> bool:
        return loss.new.source in self._left or self._key(loss.new, loss.new_below) in self._left

    def _key(self, mount: Mount, below: str) -> str:
        """Return the name of storage in the record of left data; a part of a volume has its path."""
        return self._path_of(mount.source, below) if below else mount.source

    def _jobs(self) -> set[str]:
        once = {name for name, each in self._config["services"].items() if each.get("restart") == "no"}
        return once | compose.awaited_jobs(self._config)

    def _is_filled(self, source: str) -> bool:
        """Return whether storage can be seen to have data, and not just a copy that an earlier version has left."""
        path = self._path_of(source)
        return bool(path) and source not in self._left and storage.holds_data(self._application, path)

    def _look_up(self, source: str) -> Config | None:
        return engine.look_up(self._application.host, f"/volumes/{source}")

    def _path_of(self, source: str, below: str = "") -> str:
        """Return the real path in a volume or a directory; empty if it cannot be seen, or Docker has yet to make it."""
        path = source
        if source and not source.startswith("/"):
            given = self._volumes.get(source, ("", {}))[1]
            planned = {"Driver": given.get("driver", "local"), "Options": given.get("driver_opts"), "Mountpoint": ""}
            path = storage.directory_of(self._look_up(source) or planned)
        return path and os.path.realpath(path + below)

    def refuse(self, losses: list[Loss]) -> None:
        """Raise StartError if there are losses, unless the administrator has accepted them for this version."""
        application = self._application
        if not losses or application.may_start_empty.read(application.host) == application.fingerprint():
            return
        reason = "; ".join(map(self._describe, losses))
        again = f"to start without that data: {PROGRAM} apply --start-empty {application.name}"
        raise StartError(reason, f"{self._advise(losses)}; {again}")

    def _describe(self, loss: Loss) -> str:
        what = "an older copy of its data" if self._was_left(loss) else "empty storage"
        whose = "its" if loss.owner == self._application.name else f"{loss.owner}'s"
        return (
            f"{loss.new.service} would start with {what} at {loss.new.target},"
            f" while {whose} data is in {data_paths.name_of(loss.old.source + loss.old_below)}"
        )

    def _advise(self, losses: list[Loss]) -> str:
        application = self._application
        for loss in losses:
            if is_foreign(application, loss.owner):
                return f"to take that project over, name the application {loss.owner}"
            if not loss.new.source:
                return f"to keep the data, first mount a named volume at {loss.new.target} in the Compose file"
        copies = list(filter(None, map(self._plan_copy, losses)))
        if len(copies) < len(losses) or not (steps := copying.commands(copies, spare.find_used(application.host))):
            return "to keep the data, mount its present storage in the Compose file, or copy it yourself"
        stops = [f"docker compose --project-name {name} stop" for name in dict.fromkeys(each.owner for each in losses)]
        commands = (f"systemctl stop {application.unit}", *stops, *steps, f"{PROGRAM} apply")
        return f"to copy the data: {' && '.join(commands)}"

    def _plan_copy(self, loss: Loss) -> copying.Copy | None:
        """Return None if either storage cannot be seen, or if nothing tells where the data belongs."""
        application, source = self._application, loss.new.source
        if not (loss.old.target and (old := self._path_of(loss.old.source, loss.old_below))):
            return None
        if new := self._path_of(source, loss.new_below):
            return copying.Copy(new, old, spare.is_own(application, source))
        key, given = self._volumes.get(source, ("", {}))
        if not key or given.get("driver") or given.get("driver_opts") or self._look_up(source):
            return None
        labels = f"--label {held.PROJECT}={application.name} --label com.docker.compose.volume={key} "
        return copying.Copy(source + loss.new_below, old, is_own=True, options="" if given.get("external") else labels)

    def note(self, losses: Iterable[Loss]) -> None:
        """Record the data that the package's containers stop using, except the accepted ``losses``."""
        host = self._application.host
        is_takeover = not self._application.started.exists(host)
        kept = {each.service for each in self.mounts}
        former = [each for each in self.former if not (is_takeover and each.service in kept)]
        taken = (self._key(each.new, each.new_below) for each in self._changes)
        settled = {*self.sources, *taken, *(self._key(each.old, each.old_below) for each in losses)}
        left_data.note(self._application, former, settled)
        for each in self._changes:
            if (key := self._key(each.old, each.old_below)) and key not in settled:
                left_data.note_replaced(Application(host, each.owner), key)


def _covering(mounts: dict[str, Mount], path: str) -> Mount | None:
    """Return the mount that provides a path of a container."""
    return mounts.get(max((target for target in mounts if data_paths.is_below(path, target)), key=len, default=""))
