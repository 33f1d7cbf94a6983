"""Give Compose a directory that has an application's files together with the host's secrets."""

from __future__ import annotations

import os
import shutil

from host_program import state
from host_program.applications import integrity, variables
from host_program.applications.compose import StartError
from host_program.applications.project import Application, read_list
from host_program.system.output import PROGRAM


def preview(application: Application, directory: str = "") -> str:
    """Return a directory in which Compose sees the package's version of the project with the host's secrets."""
    host = application.host
    directory = directory or host.path(state.APPLICATION_PREVIEW(application.name))
    shipped = host.path(application.shipped)
    integrity.verify(application)
    _refuse_own_env(application, host.path(application.directory))
    shutil.rmtree(directory, ignore_errors=True)
    os.makedirs(directory)
    # An interrupted installation may have left files of another version.
    for name in {path.partition("/")[0] for path in read_list(f"{shipped}.files")}:
        os.symlink(f"{shipped}/{name}", f"{directory}/{name}")
    link_secrets(application, directory)
    return directory


def _refuse_own_env(application: Application, directory: str) -> None:
    link, secrets = f"{directory}/.env", application.host.path(application.secrets)
    if os.path.lexists(link) and not os.path.islink(link):
        move = f"mkdir -p {os.path.dirname(secrets)} && chmod 0600 {link} && mv {link} {secrets}"
        remedy = f"compare it with {secrets}, then: rm {link}" if os.path.exists(secrets) else move
        raise StartError(f"{link} is not read", f"{remedy} && {PROGRAM} apply")


def link_secrets(application: Application, directory: str) -> None:
    """Let .env have the variables and the host's secrets, so that both ${NAME} and "env_file: .env" work."""
    link, secrets = f"{directory}/.env", variables.env_for(application, directory)
    _refuse_own_env(application, directory)
    if os.path.islink(link):
        os.unlink(link)
    if os.path.exists(secrets):
        os.symlink(secrets, link)
