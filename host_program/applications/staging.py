"""Change all files of an application's directory, or none.

The directory has the containers' data too, so it cannot be exchanged. The new files are first copied beside it. Then a
journal is renamed, and from there on the update only renames and deletes, which `settle` completes after any crash.
"""

from __future__ import annotations

import collections
import contextlib
import errno
import json
import os
import shutil
from shlex import quote

from host_program import state
from host_program.applications import integrity, memory
from host_program.applications.compose import StartError
from host_program.applications.copy_plan import CopyPlan, find_link, free_name, refuse_link
from host_program.applications.project import Application, Difference, read_list
from host_program.applications.stored_data import digest_of
from host_program.system import disks
from host_program.system.files import SUFFIX, sync
from host_program.system.output import PROGRAM

BLOCK = 4096
# An update leaves as much space as it takes, within these limits, so that the containers can still write.
LEAST_LEFT, MOST_LEFT = 1 << 20, 64 << 20


def stage(application: Application, plan: CopyPlan) -> None:
    """Copy the plan's files beside the directory, each under its number."""
    host, staged = application.host, _locate(application)
    os.makedirs(plan.directory, exist_ok=True)
    if not plan.written and plan.listed == read_list(host.path(application.copied)):
        return
    sources = {name: f"{host.path(application.shipped)}/{name}" for name in plan.written}
    _refuse_full_disk(plan, sources)
    os.mkdir(staged, 0o700)
    for number, (name, source) in enumerate(sources.items()):
        _copy(source, f"{staged}/{number}", int(plan.wanted[name].split()[0], 8))
    # The package manager may have begun another installation meanwhile.
    integrity.verify(application)
    journal = [[(name, plan.list_digests(name)) for name in names] for names in (plan.removed, plan.written)]
    listed = "".join(f"{entry} {name}\n" for name, entry in plan.listed.items())
    for name, text in (("list", listed), ("planned", json.dumps(journal))):
        with open(f"{staged}/{name}", "x", encoding="utf-8") as file:
            file.write(text)
        sync(file.name)


def commit(application: Application) -> list[Difference]:
    """Put the staged files in place, and return the host's own versions that were saved."""
    staged = _locate(application)
    if os.path.exists(staged):
        os.replace(f"{staged}/planned", f"{staged}/journal")
        sync(staged)
    return _complete(application)


def settle(application: Application) -> None:
    """Complete an update that was interrupted after its commit, and delete its temporary files."""
    state.StateFile(f"{application.directory}.*").remove_unfinished(application.host)
    if saved := _complete(application):
        stored = memory.read(application)
        stored.differences += saved
        memory.write(application, stored)


def _locate(application: Application) -> str:
    return application.host.path(state.APPLICATION_STAGED(application.name))


def _refuse_full_disk(plan: CopyPlan, sources: dict[str, str]) -> None:
    beside = disks.mount_point(os.path.dirname(plan.directory))
    needed = collections.Counter({beside: 0})
    mounts = {parent: disks.mount_point(f"{plan.directory}/{parent}") for parent in set(map(os.path.dirname, sources))}
    for name, source in sources.items():
        needed.update(dict.fromkeys((beside, mounts[os.path.dirname(name)]), os.path.getsize(source) + BLOCK))
    for mount, size in needed.items():
        wanted, disk = size + min(max(size, LEAST_LEFT), MOST_LEFT), disks.measure(mount)
        if disk and disk.free < wanted:
            reason = f"the update needs {disks.in_units(wanted)} on {mount}, which has {disks.in_units(disk.free)} free"
            raise StartError(reason, f"free some space there, then: {PROGRAM} apply")


def _complete(application: Application) -> list[Difference]:
    staged, top, saved = _locate(application), application.host.path(application.directory), []
    if os.path.exists(f"{staged}/journal"):
        with open(f"{staged}/journal", "rb") as file:
            removed, written = json.load(file)
        # The containers have run on since the plan was made, so each file is compared again.
        for name, digests in removed:
            if not find_link(top, name) and digest_of(f"{top}/{name}") in digests:
                os.unlink(f"{top}/{name}")
        for number, (name, digests) in enumerate(written):
            if os.path.exists(f"{staged}/{number}"):
                saved += _install(f"{staged}/{number}", refuse_link(top, name), digests)
        for parent in {os.path.dirname(f"{top}/{name}") for name, _ in written}:
            sync(parent)
        with contextlib.suppress(FileNotFoundError):
            os.replace(f"{staged}/list", application.host.path(application.copied))
        sync(os.path.dirname(staged))
    shutil.rmtree(staged, ignore_errors=True)
    return saved


def _install(source: str, path: str, digests: list[str]) -> list[Difference]:
    model, saved = _prepare(path), []
    _inherit(model, source)
    if os.path.lexists(path) and digest_of(path) not in digests:
        os.replace(path, copy := free_name(path))
        text = f"has saved this host's version of {path} as {copy}, because the package has a new one"
        saved.append(Difference(text, f"compare the two, then: rm {quote(copy)}", copy))
    try:
        os.replace(source, path)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        # The host has mounted another disk within the directory.
        beside = f"{os.path.dirname(path)}/{SUFFIX}new"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(beside)
        _copy(source, beside, os.stat(source).st_mode)
        _inherit(source, beside)
        os.replace(beside, path)
    return saved


def _prepare(path: str) -> str:
    """Make the directories above a file, and return whatever gives the file its owner."""
    # Empty directories make way, such as the one that Docker creates for a missing mount.
    for directory, _, _ in os.walk(path, topdown=False) if not os.path.islink(path) else ():
        os.rmdir(directory)
    if os.path.lexists(path):
        return path
    parent = os.path.dirname(path)
    if not os.path.lexists(parent):
        model = _prepare(parent)
        os.mkdir(parent)
        _inherit(model, parent)
    return f"{parent}/"


def _inherit(model: str, path: str) -> None:
    """Give a file the owner of another, and its SELinux label if it has one."""
    owner = os.lstat(model)
    os.lchown(path, owner.st_uid, owner.st_gid)
    with contextlib.suppress(OSError):
        label = os.getxattr(model, "security.selinux", follow_symlinks=False)
        os.setxattr(path, "security.selinux", label, follow_symlinks=False)


def _copy(source: str, path: str, mode: int) -> None:
    with open(source, "rb") as original, open(path, "xb") as copy:
        shutil.copyfileobj(original, copy)
        os.fchmod(copy.fileno(), mode)
        copy.flush()
        os.fsync(copy.fileno())
