"""Bring an application's containers to the package's version, and keep the former one serving as long as possible."""

from __future__ import annotations

import json
import os
from collections.abc import Callable

from host_program.applications import (
    compose,
    differences,
    directory,
    empty_storage,
    integrity,
    labels,
    memory,
    mounts,
    old_images,
    order,
    project,
    secrets,
    selection,
    serving,
    staging,
    storage,
    traffic,
    way_back,
)
from host_program.applications.compose import StartError
from host_program.applications.copy_plan import CopyPlan
from host_program.applications.project import Application, Difference, Record, Service
from host_program.containers import data_paths
from host_program.containers.registrar import data_guard, held, replacement, storage_marks
from host_program.system.output import say


class Update:
    """One attempt. Call `replace`, `start` and, when the containers serve, `finish`."""

    def __init__(self, application: Application) -> None:
        """Read the project and its secrets."""
        self.application = application
        self.memory = memory.read(application)
        try:
            self.preview = directory.preview(application)
        except integrity.IncompleteError:
            integrity.start_former_version(application)
            raise
        self.config = compose.read_config(application, self.preview)
        self.as_run = mounts.as_run(application, self.preview, self.config)
        self.secrets = secrets.of_services(application, self.preview, self.as_run)
        self.watched = "".join(f"{path}\n" for path in secrets.watched_files(application, self.preview, self.secrets))
        self.mounts = mounts.of_project(self.as_run)
        self.services: dict[str, Service] = {}
        self._images: dict[str, str] = {}
        self._stale_images: list[Difference] = []
        self._containers: list[serving.Container] = []

    def replace(self, fingerprint: str, announce: Callable[[str], None]) -> None:
        """Replace the former version's files, after all that can fail has succeeded while that version serves.

        ``announce`` gets the name of another application that this one waits for.
        """
        self._pull_images()
        self._wait_for_earlier_applications(announce)
        plan = self._plan_copy()
        self._look_at_containers()
        disturbed = self._choose_labels(plan)
        successor = empty_storage.Successor(self.application, self.as_run, self._images, self._containers)
        self._refuse_first_data(successor)
        losses = self._refuse_empty_storage(successor)
        self._refuse_shared_storage(successor)
        staging.stage(self.application, plan)
        if self.application.fingerprint() != fingerprint:
            raise StartError("its files or secrets have changed during the update", "wait for the unit's next attempt")
        self._note_what_is_left_behind(successor, losses)
        # From here on, the former version may stop serving.
        self._drain(disturbed)
        self._copy_files(plan)
        self._record(fingerprint)
        self._remove_dropped_services()

    def start(self) -> None:
        """Let Compose start the containers; raise StartError with the container that has made it fail."""
        self._note_network_options()
        try:
            compose.up(self.application, self.config, self.services)
        except StartError as error:
            raise self._with_cause(error) from None
        finally:
            self._note_storage()
            self._note_other_definitions()
        self._note_awaited_jobs()
        self._refuse_other_data()

    def finish(self) -> None:
        """Record the jobs that have ended, and remove old images."""
        way_back.forget(self.application)
        self._note_ended_jobs()
        old_images.remove_old(self.application, self.memory)
        memory.write(self.application, self.memory)
        old_images.remove_left(self.application)
        self.application.may_start_empty.remove(self.application.host)

    def _pull_images(self) -> None:
        self._images, self._stale_images = compose.pull_images(self.application, self.preview, self.config)

    def _wait_for_earlier_applications(self, announce: Callable[[str], None]) -> None:
        order.wait(self.application, announce)
        announce("")

    def _plan_copy(self) -> CopyPlan:
        writable = [each.source for each in self.mounts if each.is_writable and each.source.startswith("/")]
        self.memory._writable = [*writable, *mounts.bound_directories(self.as_run)]
        return CopyPlan(self.application, self.memory._writable)

    def _look_at_containers(self) -> None:
        self._containers = serving.containers(self.application)

    def _refuse_first_data(self, successor: empty_storage.Successor) -> None:
        selection.refuse_first_data(self.application, self._containers, self.mounts)
        lasting = {name: each for name, each in self.as_run["services"].items() if not self.services[name].is_job}
        volumes = storage.find_image_volumes(lasting, successor.declared)
        selection.refuse_image_volumes(self.application, self._containers, volumes)

    def _refuse_empty_storage(self, successor: empty_storage.Successor) -> list[empty_storage.Loss]:
        """Return the data that the administrator has given up."""
        key = old_images.key_of(self.application, self._images)
        losses = successor.find_losses(has_served=any(each[0] == key and each[1] for each in self.memory.versions))
        successor.refuse(losses)
        return losses

    def _refuse_shared_storage(self, successor: empty_storage.Successor) -> None:
        """Keep a renamed application from the data to which its former containers still write."""
        for other in project.dropped(self.application.host):
            if any(
                each.source in successor.sources for each in storage.of_containers(other, serving.containers(other))
            ):
                raise StartError(f"{other.name} still runs with the same storage", f"journalctl -u {other.unit}")

    def _choose_labels(self, plan: CopyPlan) -> set[str]:
        """Give each service the label by which Compose replaces or keeps it; return those that it may stop."""
        version = labels.Version(self.preview, self.config, self._images, plan.listed, self.secrets, plan.miscopied)
        choice = labels.choose(self.application, version, self.memory.labels, self._containers)
        self.services = choice.services
        self.memory.labels = choice.known
        return choice.disturbed

    def _note_what_is_left_behind(self, successor: empty_storage.Successor, losses: list[empty_storage.Loss]) -> None:
        successor.note(losses)
        for name in sorted({data_paths.name_of(each.old.source) for each in losses}):
            say(f"starting without the data in {name}, which stays until you delete it")
        old_images.note_used(self.application, self.memory, self._images, self._containers)

    def _drain(self, disturbed: set[str]) -> None:
        if disturbed:
            say(f"updating {' '.join(sorted(disturbed))}")
            traffic.drain(self.application, compose.dependents(self.config, disturbed))

    def _copy_files(self, plan: CopyPlan) -> None:
        """Carry out the plan, and note how the host differs from a new one afterwards."""
        saved = staging.commit(self.application)
        directory.link_secrets(self.application, plan.directory)
        earlier = [each for each in self.memory.differences if each.path and os.path.lexists(each.path)]
        found = (*earlier, *saved, *plan.differences, *self._stale_images, *differences.of_variables(self.application))
        self.memory.differences = list(dict.fromkeys(found))

    def _record(self, fingerprint: str) -> None:
        host = self.application.host
        # A setting that starts an application chooses the host, also one that was replaced earlier.
        if not (self.application.started.exists(host) or selection.is_unset(host)):
            replacement.accept(host, self.application.name)
        memory.write(self.application, self.memory)
        self.application.write(self.application.started, json.dumps(Record(fingerprint, self.services)))

    def _remove_dropped_services(self) -> None:
        """Remove our containers of services that are gone; Compose leaves those whose profile is switched off."""
        gone = [each for each in self._containers if serving.label(each, held.SERVICE) not in self.services]
        if idents := [each["Id"] for each in gone if serving.label(each, compose.DIGEST)]:
            compose.docker(self.application, "stop", *idents, seconds=compose.STOP_SECONDS)
            compose.docker(self.application, "rm", *idents, seconds=compose.STOP_SECONDS)

    def _note_network_options(self) -> None:
        networks = (self.as_run.get("networks") or {}).values()
        options = {key for each in networks for key in each.get("driver_opts") or ()}
        self.memory.network_options = sorted(options.union(self.memory.network_options))

    def _note_storage(self) -> None:
        found = storage.of_application(self.application, serving.containers(self.application))
        self.memory.storage = [each for each in found if each.service in self.services]

    def _note_other_definitions(self) -> None:
        found = differences.of_definitions(self.application, self.as_run, self.memory.network_options)
        self.memory.differences += found
        memory.write(self.application, self.memory)

    def _note_awaited_jobs(self) -> None:
        once = {name for name, each in self.config["services"].items() if each.get("restart") == "no"}
        self.memory.finished_jobs = sorted(compose.awaited_jobs(self.config) | once)
        memory.write(self.application, self.memory)

    def _refuse_other_data(self) -> None:
        """Fail if the registrar keeps the application out of DNS because of its data."""
        host, name, containers = self.application.host, self.application.name, serving.containers(self.application)
        storage_marks.forget_unused(host, name, containers)
        if objection := data_guard.find_objection(host, name, containers, may_write=True):
            raise StartError(*objection)

    def _note_ended_jobs(self) -> None:
        ended = (each for each in serving.containers(self.application) if each["State"]["Status"] == "exited")
        self.memory.finished_jobs += [serving.label(each, held.SERVICE) for each in ended]

    def _with_cause(self, error: StartError) -> StartError:
        """Return the error with the log of the job or the dependency that Compose names."""
        for fault in serving.faults(self.application, self.services):
            is_named = fault.rank <= serving.OF_JOB or fault.container in error.reason.split()
            if fault.container and is_named and fault.rank != serving.OF_UNSTARTED:
                remedy = (
                    f"docker logs {fault.container}; correct the cause, and the unit's next attempt starts it again"
                )
                return StartError(f"{error.reason}; {serving.explained(self.application, fault)}", remedy)
        return error
