"""The names that ``fleet.session`` had in earlier releases."""

from __future__ import annotations

from typing import Any

from pyinfra.api.host import Host

from consul_docker_host.fleet.ssh.paramiko_login import SILENT_SECONDS
from consul_docker_host.fleet.ssh.session import Session, note_package
from pyinfra_deploy.facts import InstalledPackage

__all__ = ["SILENT_SECONDS", "version_of"]


def _version_in_session(opened: Session, host: Host) -> str:
    return str(opened.fact(host, InstalledPackage, manager=str(host.data.get("cdh_manager", ""))).version)


def version_of(*arguments: Any, **keywords: Any) -> str:
    """Return the version of the package on ``host``; 7ecead3 takes the session ``opened`` before it."""
    if len(arguments) + len(keywords) == 2:
        return _version_in_session(*arguments, **keywords)
    return note_package(*arguments, **keywords)
