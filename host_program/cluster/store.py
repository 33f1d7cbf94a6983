"""Store what makes this host a member: the files of settings/membership.py, or keys of the settings file."""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import threading
import time
from collections.abc import Iterator, Mapping

from host_program import settings, state
from host_program.settings import FILE, Host, load_host, membership
from host_program.settings.edit import edit
from host_program.settings.membership import DIRECTORY
from host_program.system.chroot import is_chroot
from host_program.system.files import locked, read_bytes, read_text, replace_file, sync, write_private
from host_program.system.output import Failure, warn

STAGED = f"{DIRECTORY}.new"
# The timers hold the lock briefly, which is not worth a message.
_QUIET_SECONDS = 10
_WAITS = "waits for another command, such as join or backup, to end"
# Where `restore` puts the secrets of a manually configured cluster.
RESTORED = "/etc/consul-docker-host/restored"
# Marker: that cluster does not have its data yet.
RESTORING = f"{RESTORED}/forming"


def require_root(host: Host, command: str) -> None:
    """Raise Failure unless root runs the command."""
    if not host.root and os.geteuid():
        raise Failure(f"{command} needs root")


@contextlib.contextmanager
def exclusive(host: Host, command: str) -> Iterator[Host]:
    """Wait until no other command changes the membership, and give the host as it is then; this needs root."""
    require_root(host, command)
    # In a chroot the lock may be that of the build machine.
    if is_chroot(host.root):
        yield host
        return
    os.makedirs(host.path(state.RUN), exist_ok=True)
    with open(os.open(host.path(state.CLUSTER_LOCK), os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600), "wb") as lock:
        notice = threading.Timer(_QUIET_SECONDS, warn, [f"{command} {_WAITS}"])
        notice.start()
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
        finally:
            notice.cancel()
            notice.join()
        yield load_host(host.root)


def create(host: Host, files: Mapping[str, str]) -> Host:
    """Make the host a member with these files, by name, and return it; an existing membership is never replaced."""
    staged = host.path(STAGED)
    # What is there is of a command that was killed before Consul saw any of it.
    shutil.rmtree(staged, ignore_errors=True)
    try:
        os.makedirs(staged)
        for name, text in files.items():
            _write(f"{staged}/{name}", text)
        sync(staged)
        os.rename(staged, host.path(DIRECTORY))
        sync(os.path.dirname(staged))
    except OSError as error:
        shutil.rmtree(staged, ignore_errors=True)
        raise Failure(f"{DIRECTORY} cannot be written, and this host is unchanged: {error.strerror}") from None
    return load_host(host.root)


def read(host: Host, name: str) -> str:
    """Return the text of a file of the membership; raise Failure if it cannot be read."""
    content = read_bytes(host.path(membership.path(name)))
    if not content:
        raise Failure(f"{membership.path(name)} is missing or empty; copy it from another server, or from a backup")
    return content.decode(errors="replace")


def read_word(host: Host, name: str) -> str:
    """Return the same without spaces around it; empty if the file is missing."""
    return read_text(host.path(membership.path(name))).strip()


def replace(host: Host, name: str, text: str) -> bool:
    """Replace a file of the membership atomically, and return whether it changed."""
    try:
        return _write(host.path(membership.path(name)), text)
    except OSError as error:
        raise Failure(f"{membership.path(name)} cannot be written and is unchanged: {error.strerror}") from None


def end_forming(host: Host) -> Host:
    """Record that the cluster exists, so that this server never starts another one, and return the host."""
    for name in (membership.CLIENT_CA, membership.FORMING):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(host.path(membership.path(name)))
    sync(host.path(DIRECTORY))
    return load_host(host.root)


def _write(path: str, text: str) -> bool:
    mode = 0o644 if os.path.basename(path) in membership.PUBLIC else 0o600
    return write_private(path, text.encode(), group=-1, mode=mode, is_synced=True)


def is_forming(host: Host) -> bool:
    """Return whether `init` or `restore` has made this host a server, and has not completed the cluster."""
    if host.member:
        return host.member.is_forming
    return host.values["BOOTSTRAP_EXPECT"] == "1" and os.path.exists(host.path(RESTORING))


def set_keys(host: Host, changes: Mapping[str, str | None]) -> Host:
    """Change keys in the settings file (None removes one), and return the host with them."""
    if changes:
        with locked(host.path(state.SETTINGS_LOCK)):
            replace_file(host.path(FILE), edit(settings.read_file(host), changes), name=FILE)
    return settings.load_host(host.root)


def new_directory(host: Host, prefix: str) -> str:
    """Create a directory that only root can enter, named by a prefix and the time, and return its path."""
    path = f"{prefix}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
    os.makedirs(os.path.dirname(host.path(path)), exist_ok=True)
    os.mkdir(host.path(path), 0o700)
    return path
