"""Change the state files of DNS: some are watched by systemd, read by a running dnsmasq, or saved for the next boot."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterable, Iterator
from functools import partial

from host_program import state
from host_program.settings import Host
from host_program.system import changes, systemd
from host_program.system.changes import Change, optional
from host_program.system.files import read_bytes, read_text
from host_program.system.process import run

SUBJECT = "dns"


def put(host: Host, path: str, text: str | None) -> Iterator[Change]:
    """Yield the change that gives a file this text; None removes it."""
    if text is None:
        return changes.remove(host, SUBJECT, path)
    return changes.write(host, SUBJECT, path, text.encode(errors="surrogateescape"))


def put_in_place(host: Host, path: str, text: str) -> Iterator[Change]:
    """Do the same without replacing the file, which a path unit would not notice, and which costs a restorecon."""
    content = text.encode(errors="surrogateescape")

    def write() -> None:
        os.makedirs(os.path.dirname(host.path(path)), exist_ok=True)
        with open(host.path(path), "wb") as file:
            file.write(content)

    if read_bytes(host.path(path)) != content:
        yield Change(SUBJECT, f"write {path}", write, path)


def save(host: Host, path: str, text: str | None) -> Iterator[Change]:
    """Yield the change of a file's saved copy, which the shell scripts use without Python (shell/dns.sh)."""
    # Only root and Consul may enter it, and `plan` of another user would report each file.
    is_closed = state.SAVED.exists(host) and not os.access(host.path(state.SAVED), os.X_OK)
    # An image under construction would get the servers of the build machine.
    if systemd.is_booted(host) and not state.REMOVED.exists(host) and not is_closed:
        yield from optional(put(host, saved_path(path), text))


def saved_path(path: str) -> str:
    """Return where the saved copy has a file of /run."""
    return f"{state.SAVED}/{os.path.basename(path)}"


def followed_by(steps: Iterable[Change], action: Callable[[], object]) -> Iterator[Change]:
    """Yield the changes so that each one ends with the action."""

    def execute(change: Change) -> None:
        change.execute()
        action()

    return (change._replace(execute=partial(execute, change)) for change in steps)


def put_copy(host: Host, path: str, text: str, *, original: str) -> Iterator[Change]:
    """Yield the change of a copy, which gets the SELinux label of its original if this host has labels."""

    def label() -> None:
        with contextlib.suppress(OSError):
            os.setxattr(host.path(path), "security.selinux", os.getxattr(host.path(original), "security.selinux"))

    return followed_by(put(host, path, text), label)


def is_active(host: Host, unit: str) -> bool:
    """Return whether the unit has completed its start."""
    return systemd.is_booted(host) and systemd.is_active(unit)


def reload_dnsmasq(host: Host) -> None:
    """Let a running dnsmasq read its servers and names again; the signal would end the commands of one that starts."""
    if is_active(host, systemd.DNSMASQ):
        run("systemctl", "kill", "--kill-who=main", "--signal=HUP", systemd.DNSMASQ, seconds=30)


def uptime() -> int:
    """Return the seconds since the boot; the clock may be wrong until the network is up."""
    return int(read_text("/proc/uptime").partition(".")[0] or 0)


def is_recent(then: str, seconds: int) -> bool:
    """Return whether a recorded uptime was less than so many seconds ago."""
    return then.strip().isdigit() and uptime() - int(then) < seconds
