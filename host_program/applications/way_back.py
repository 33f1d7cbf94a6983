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
    former = WayBack(os.environ.get(FORMER, ""), os.environ.get(REINSTALL, ""))
    for application in (Application(host, name) for name in selection.selected(host) if former.version):
        record, earlier = application.record(), _read(application, former.version)
        if earlier.version or not record or record.fingerprint != application.fingerprint():
            lines = (host.built_in.version, *(earlier if earlier.version else former))
            # A full disk must not stop the upgrade here, because the unit reports it.
            with contextlib.suppress(Failure):
                application.write(state.APPLICATION_WAY_BACK(application.name), "\n".join(lines))


def find(application: Application) -> WayBack:
    """Return the way back from the installed version, unless the application has served with that version."""
    installed = application.host.built_in.version
    found = _read(application, installed)
    if found.version in {"", installed}:
        return WayBack()
    return found._replace(command="cdh deploy.rollback") if os.path.isdir(application.host.path(DEPLOYS)) else found


def forget(application: Application) -> None:
    """Record that the installed version has served."""
    state.APPLICATION_WAY_BACK(application.name).remove(application.host)


def _read(application: Application, version: str) -> WayBack:
    noted_for, *lines = state.APPLICATION_WAY_BACK(application.name).read(application.host).split("\n")
    return WayBack(*lines[:2]) if noted_for == version else WayBack()
