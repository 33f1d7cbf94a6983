"""Bring an application's containers to the package's version, and keep the former one serving as long as possible."""

from __future__ import annotations

import json
import os
from collections.abc import Callable

from host_program.applications import (
    compose,
    differences,
    directory,
    labels,
    left_data,
    memory,
    mounts,
    old_images,
    order,
    secrets,
    serving,
    traffic,
)
from host_program.applications.compose import StartError
from host_program.applications.copy_plan import CopyPlan
from host_program.applications.mounts import Mount
from host_program.applications.project import Application, Record, Service
from host_program.containers.registrar import engine, held
from host_program.system.output import say
from host_program.system.process import run


class Update:
    """One attempt. Call `replace`, `start` and, when the containers serve, `finish`."""

    def __init__(self, application: Application) -> None:
        """Read the project and its secrets."""
        self.application, self.memory = application, memory.read(application)
        self.preview = directory.preview(application)
        self.config = compose.read_config(application, self.preview)
        self.as_run = mounts.as_run(application, self.preview, self.config)
        self.secrets = secrets.of_services(application, self.preview, self.as_run)
        self.watched = "".join(f"{path}\n" for path in secrets.watched_files(application, self.preview, self.secrets))
        self.mounts = mounts.of_project(self.as_run)
        self.services: dict[str, Service] = {}

    def replace(self, fingerprint: str, announce: Callable[[str], None]) -> None:
        """Do all that can fail while the former version still serves; then drain it, and copy the files.

        ``announce`` gets the name of another application that this one waits for.
        """
        application, stored = self.application, self.memory
        images, stale_images = compose.pull_images(application, self.preview, self.config)
        order.wait(application, announce)
        announce("")
        writable = [each.source for each in self.mounts if each.is_writable and each.source.startswith("/")]
        plan = CopyPlan(application, [*writable, *mounts.bound_directories(self.as_run)])
        containers = serving.containers(application)
        left_data.refuse_lost_database(application, containers, self.mounts)
        version = labels.Version(self.preview, self.config, images, plan.listed, self.secrets)
        self.services, disturbed, stored.labels = labels.choose(application, version, stored.labels, containers)
        left_data.note_update(application, containers, self.mounts, self._declared_volumes(images))
        old_images.note(application, stored, images, containers)
        if disturbed:
            say(f"updating {' '.join(sorted(disturbed))}")
            traffic.drain(application, compose.dependents(self.config, disturbed))
        saved = directory.install(application, plan)
        earlier = [each for each in stored.differences if each.path and os.path.lexists(each.path)]
        found = (*earlier, *saved, *plan.differences, *stale_images, *differences.of_variables(application))
        stored.differences = list(dict.fromkeys(found))
        memory.write(application, stored)
        application.write(application.started, json.dumps(Record(fingerprint, self.services)))
        self._remove_switched_off(containers)

    def start(self) -> None:
        """Let Compose start the containers; raise StartError with the container that has made it fail."""
        application, stored = self.application, self.memory
        networks = (self.as_run.get("networks") or {}).values()
        options = {key for each in networks for key in each.get("driver_opts") or ()}
        stored.network_options = sorted(options.union(stored.network_options))
        try:
            compose.up(application, self.config, self.services)
        except StartError as error:
            raise self._with_cause(error) from None
        finally:
            stored.differences += differences.of_definitions(application, self.as_run, stored.network_options)
            memory.write(application, stored)
        once = {name for name, each in self.config["services"].items() if each.get("restart") == "no"}
        stored.finished_jobs = sorted(compose.awaited_jobs(self.config) | once)
        memory.write(application, stored)

    def finish(self) -> None:
        """Record the jobs that have ended, and remove old images."""
        ended = (each for each in serving.containers(self.application) if each["State"]["Status"] == "exited")
        self.memory.finished_jobs += [serving.label(each, held.SERVICE) for each in ended]
        old_images.remove(self.application, self.memory)
        memory.write(self.application, self.memory)

    def _declared_volumes(self, images: dict[str, str]) -> list[Mount]:
        """Return the anonymous volumes that the images of the services ask for; those of jobs keep no data."""
        jobs, found = compose.awaited_jobs(self.config), []
        for name, service in self.config["services"].items():
            image = engine.look_up(self.application.host, f"/images/{images[service['image']]}/json") or {}
            targets = () if name in jobs else (image.get("Config") or {}).get("Volumes") or ()
            found += [Mount(name, "", target.rstrip("/"), is_writable=True) for target in targets]
        return found

    def _remove_switched_off(self, containers: list[serving.Container]) -> None:
        """Remove our containers of services that are gone; Compose leaves those whose profile is switched off."""
        gone = [each for each in containers if serving.label(each, held.SERVICE) not in self.services]
        if idents := [each["Id"] for each in gone if serving.label(each, compose.DIGEST)]:
            for command in ("stop", "rm"):
                run("docker", command, *idents, seconds=compose.STOP_SECONDS)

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
