"""Copy an application's files from the package to the directory that it runs from. Its own data there stays."""

from __future__ import annotations

import contextlib
import os
import shutil
from shlex import quote

from host_program import state
from host_program.applications import variables
from host_program.applications.compose import StartError
from host_program.applications.copy_plan import CopyPlan, free_name
from host_program.applications.project import Application, Difference
from host_program.system.files import SUFFIX, replace_file
from host_program.system.output import PROGRAM


def preview(application: Application, directory: str = "") -> str:
    """Return a directory in which Compose sees the package's version of the project with the host's secrets."""
    host = application.host
    directory = directory or host.path(state.APPLICATION_PREVIEW(application.name))
    shipped = host.path(application.shipped)
    _refuse_own_env(application, host.path(application.directory))
    shutil.rmtree(directory, ignore_errors=True)
    os.makedirs(directory)
    for name in os.listdir(shipped):
        os.symlink(f"{shipped}/{name}", f"{directory}/{name}")
    _link_secrets(application, directory)
    return directory


def install(application: Application, plan: CopyPlan | None = None) -> list[Difference]:
    """Carry out the plan, and return the copies that were saved. Without a plan, every file may be data."""
    plan = plan or CopyPlan(application, ["/"])
    shipped, saved = application.host.path(application.shipped), []
    os.makedirs(plan.directory, exist_ok=True)
    # The containers have run on since the plan was made, so each file is compared again.
    for name in filter(plan.is_unchanged, plan.removed):
        os.unlink(plan.path(name))
    for name in plan.written:
        path = plan.path(name)
        owner = _prepare(path)
        if os.path.lexists(path) and not plan.is_unchanged(name):
            os.replace(path, copy := free_name(path))
            text = f"has saved this host's version of {path} as {copy}, because the package has a new one"
            saved.append(Difference(text, f"compare the two, then: rm {quote(copy)}", copy))
        _replace(f"{shipped}/{name}", path, int(plan.wanted[name].split()[0], 8), owner)
    _link_secrets(application, plan.directory)
    lines = (f"{entry} {name}\n" for name, entry in plan.listed.items())
    replace_file(application.host.path(application.copied), "".join(lines).encode())
    return saved


def _prepare(path: str) -> os.stat_result:
    """Make the directories above a file, and return the status of whatever gives the file its owner."""
    # Empty directories make way, such as the one that Docker creates for a missing mount.
    for directory, _, _ in os.walk(path, topdown=False) if not os.path.islink(path) else ():
        os.rmdir(directory)
    if os.path.lexists(path):
        return os.lstat(path)
    parent = os.path.dirname(path)
    if not os.path.lexists(parent):
        owner = _prepare(parent)
        os.mkdir(parent)
        os.lchown(parent, owner.st_uid, owner.st_gid)
    return os.stat(parent)


def _replace(source: str, path: str, mode: int, owner: os.stat_result) -> None:
    beside = f"{path}{SUFFIX}new"
    with contextlib.suppress(FileNotFoundError):
        os.unlink(beside)
    with open(source, "rb") as original, open(beside, "xb") as copy:
        shutil.copyfileobj(original, copy)
        os.fchown(copy.fileno(), owner.st_uid, owner.st_gid)
        os.fchmod(copy.fileno(), mode)
        copy.flush()
        os.fsync(copy.fileno())
    os.replace(beside, path)


def _refuse_own_env(application: Application, directory: str) -> None:
    link, secrets = f"{directory}/.env", application.host.path(application.secrets)
    if os.path.lexists(link) and not os.path.islink(link):
        move = f"mkdir -p {os.path.dirname(secrets)} && chmod 0600 {link} && mv {link} {secrets}"
        remedy = f"compare it with {secrets}, then: rm {link}" if os.path.exists(secrets) else move
        raise StartError(f"{link} is not read", f"{remedy} && {PROGRAM} apply")


def _link_secrets(application: Application, directory: str) -> None:
    """Let .env have the variables and the host's secrets, so that both ${NAME} and "env_file: .env" work."""
    link, secrets = f"{directory}/.env", variables.env_for(application, directory)
    _refuse_own_env(application, directory)
    if os.path.islink(link):
        os.unlink(link)
    if os.path.exists(secrets):
        os.symlink(secrets, link)
