"""Find out whether this host has the data of an application, which lets it run here although no setting names it."""

from __future__ import annotations

import os

from host_program.applications import left_data, memory, project, serving, storage
from host_program.applications.compose import StartError
from host_program.applications.mounts import Mount
from host_program.applications.project import Application
from host_program.applications.serving import Container
from host_program.applications.stored_data import files_below
from host_program.containers.registrar import UnansweredError
from host_program.system import docker


def has_own_data(application: Application) -> bool:
    """Return whether an application that is not started has data here; without Docker, only its directory counts.

    The data is that of a project that was started by hand, or of a package that was removed.
    """
    # A setting has taken it off this host, so another host may have newer data.
    if left_data.of_application(application):
        return False
    if _has_own_files(application):
        return True
    try:
        return docker.may_ask() and _has_storage(application, serving.containers(application))
    except (UnansweredError, StartError):
        return False


def is_first(application: Application, containers: list[Container], wanted: list[Mount]) -> bool:
    """Return whether the ``wanted`` mounts are the first in which a running application keeps data."""
    if not (containers and any(each.is_writable and storage.may_be_data(application, each.source) for each in wanted)):
        return False
    has_written = any(storage.may_be_data(application, each) for each in memory.read(application)._writable or ())
    return not (has_written or _has_own_files(application) or _has_storage(application, containers))


def _has_storage(application: Application, containers: list[Container]) -> bool:
    return bool(storage.of_containers(application, containers) or storage.volumes_of(application, docker.SECONDS))


def _has_own_files(application: Application) -> bool:
    """Return whether its directory has a file that the package has not put there."""
    top = application.host.path(application.directory)
    copied = {".env", *project.read_list(application.host.path(application.copied))}
    return any(os.path.relpath(path, top) not in copied for path in files_below(top))
