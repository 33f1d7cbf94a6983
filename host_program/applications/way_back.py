"""Remember the last version with which an application has served, until the upgraded one serves."""

from __future__ import annotations

import contextlib
import os
from typing import NamedTuple

from host_program import state
from host_program.applications import selection
from host_program.applications.project import Application
from host_program.settings import Host
from host_program.system.output import PROGRAM, Failure

# The maintainer scripts set these: the version that is replaced, and the command that installs it again.
FORMER, REINSTALL = "CONSUL_DOCKER_HOST_FORMER", "CONSUL_DOCKER_HOST_REINSTALL"
DEPLOYS = f"/var/lib/{PROGRAM}-releases"


class WayBack(NamedTuple):
    """The version that has served, and the command that returns to it."""

    version: str = ""
    command: str = ""

    @property
    def advice(self) -> str:
        """The end of a remedy; empty if there is no way back."""
        return self.command and f"; to go back: {self.command}"


def note(host: Host) -> None:
    """Record the way back for each application that an upgrade changes. A version that has never served is skipped."""
    former = _read_environment()
    for application in (Application(host, name) for name in selection.selected(host) if former.version):
        record, earlier = application.record(), _read(application, former.version)
        if earlier.version or not record or record.fingerprint != application.fingerprint():
            lines = (host.built_in.version, *(earlier if earlier.version else former))
            # A full disk must not stop the upgrade here, because the unit reports it.
            with contextlib.suppress(Failure):
                application.write(state.APPLICATION_WAY_BACK(application.name), "\n".join(lines))


def find(application: Application) -> WayBack:
    """Return the way back from the installed version, unless the application has served with that version."""
    return _adapt(application.host, _read(application, application.host.built_in.version))


def find_former(host: Host) -> WayBack:
    """Return the way back to the version that the package manager is replacing."""
    return _adapt(host, _read_environment())


def _adapt(host: Host, found: WayBack) -> WayBack:
    if found.version in {"", host.built_in.version}:
        return WayBack()
    return found._replace(command="cdh deploy.rollback") if os.path.isdir(host.path(DEPLOYS)) else found


def _read_environment() -> WayBack:
    return WayBack(os.environ.get(FORMER, ""), os.environ.get(REINSTALL, ""))


def forget(application: Application) -> None:
    """Record that the installed version has served."""
    state.APPLICATION_WAY_BACK(application.name).remove(application.host)


def _read(application: Application, version: str) -> WayBack:
    noted_for, *lines = state.APPLICATION_WAY_BACK(application.name).read(application.host).split("\n")
    return WayBack(*lines[:2]) if noted_for == version else WayBack()
