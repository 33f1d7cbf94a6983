"""Read the states of units from systemd, and request a restart."""

from __future__ import annotations

import contextlib
import os
import time
from typing import NamedTuple

from host_program.system.chroot import is_chroot
from host_program.system.files import Prefixed
from host_program.system.process import TIMED_OUT, Done, have, run
from host_program.system.queries import ask

DNSMASQ = "dnsmasq.service"
DOCKER = "docker.service"
# The snap of Docker has a unit, a command and a configuration file of its own.
SNAP_DOCKER = "snap.docker.dockerd.service"
REGISTRATOR = "consul-docker-host-registrator.service"
BACKUP, BACKUP_TIMER = "consul-docker-host-backup.service", "consul-docker-host-backup.timer"
GUARD = "consul-docker-host-guard.service"
PROPERTIES = (
    "Id",
    "LoadState",
    "ActiveState",
    "SubState",
    "ActiveEnterTimestampMonotonic",
    "StateChangeTimestampMonotonic",
    "InvocationID",
    "NRestarts",
    "NeedDaemonReload",
    "Job",
)
UP = ("active", "activating", "reloading")
# A program that answers nothing yet is taken for starting as long as this after its unit's last change.
STARTING_SECONDS = 30


class Unit(NamedTuple):
    """A unit's load state, active state and sub-state; ``since`` is in microseconds of the monotonic clock.

    All states are empty if systemd does not answer. ``changed`` is the time of the last change of its state,
    ``invocation`` the ID of its present run, and ``restarts`` how often systemd has restarted it by itself.
    """

    name: str
    load: str = ""
    active: str = ""
    sub: str = ""
    since: int = 0
    changed: int = 0
    invocation: str = ""
    restarts: int = 0
    needs_reload: bool = False
    has_job: bool = False

    @property
    def is_known(self) -> bool:
        """Whether systemd reported it."""
        return bool(self.load)

    @property
    def is_running(self) -> bool:
        """Whether its program runs now."""
        return self.active == "active" and self.sub == "running"

    @property
    def is_live(self) -> bool:
        """Whether its program runs now, even if it has not reported to be ready, as Consul does before it has joined.

        See https://github.com/hashicorp/consul/issues/18097.
        """
        return self.is_running or (self.active == "activating" and self.sub == "start")

    @property
    def is_masked(self) -> bool:
        """Whether the administrator masked it."""
        return self.load == "masked"

    @property
    def is_missing(self) -> bool:
        """Whether no installed package provides it."""
        return self.load == "not-found"

    @property
    def is_stopped(self) -> bool:
        """Whether it is stopped on purpose."""
        return self.active == "inactive"

    @property
    def is_stopping(self) -> bool:
        """Whether its program is being stopped."""
        return self.active == "deactivating"

    @property
    def is_starting(self) -> bool:
        """Whether its program was started a moment ago, and has not crashed since."""
        is_started = self.is_running or (self.active == "activating" and self.sub != "auto-restart")
        return is_started and self.is_younger_than(STARTING_SECONDS)

    def is_younger_than(self, seconds: float) -> bool:
        """Return whether its state has changed since then, and not because it crashed."""
        return bool(self.changed) and time.monotonic() - self.changed / 1_000_000 < seconds and not self.restarts

    def has_just_crashed(self, seconds: float) -> bool:
        """Return whether it runs because systemd has restarted it by itself since then."""
        return self.is_live and bool(self.restarts) and time.monotonic() - self.changed / 1_000_000 < seconds

    @property
    def is_unusable(self) -> bool:
        """Whether it is missing, or systemd refuses its file."""
        return self.load in {"not-found", "bad-setting", "error"}

    @property
    def is_failing(self) -> bool:
        """Whether its program has failed, finally or until systemd's next attempt."""
        # dnsmasq's unit pauses in ExecStopPost= between its attempts.
        is_pausing = self.name == DNSMASQ and self.sub == "stop-post" and bool(self.restarts)
        return self.active == "failed" or self.sub == "auto-restart" or is_pausing


def is_booted(host: Prefixed) -> bool:
    """Return whether systemd runs this host, which is not so in a chroot or an image under construction."""
    return os.path.isdir(host.path("/run/systemd/system")) and have("systemctl") and not is_chroot(host.root)


def is_up(name: str) -> bool:
    """Return whether a unit runs, has not completed its start, as Consul before it has joined, or will be retried.

    A unit about which systemd gives no answer counts as well, so that no restart is left out in silence.
    """
    done = ask("systemctl", "is-active", name, seconds=30)
    state = done.out.strip()
    return state in UP or done.code == TIMED_OUT or bool(done.err and not state)


def is_active(name: str) -> bool:
    """Return whether a unit has completed its start."""
    return ask("systemctl", "--quiet", "is-active", name, seconds=30, may_refuse=True).is_ok


def is_enabled(name: str) -> bool:
    """Return whether a boot starts a unit."""
    return ask("systemctl", "--quiet", "is-enabled", name, seconds=30, may_refuse=True).is_ok


def has_job(name: str) -> bool:
    """Return whether systemd has yet to start, stop or restart a unit."""
    return ask("systemctl", "show", "--property=Job", "--value", name).out.strip() not in {"", "0"}


def request_restart(name: str) -> Done:
    """Restart a unit unless it is stopped, without waiting for it."""
    # Some releases, such as 247, ignore try-restart during a start, which a lone Consul with Type=notify never ends.
    is_starting = run("systemctl", "is-active", name, seconds=30).out.strip() == "activating"
    return run("systemctl", "--no-block", "restart" if is_starting else "try-restart", name, seconds=30)


def report_ready() -> None:
    """End the start of this program's unit, if it has Type=notify; a second call does nothing. See sd_notify(3)."""
    import socket  # noqa: PLC0415 - see system/sockets.py

    if path := os.environ.pop("NOTIFY_SOCKET", ""):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
            sock.sendto(b"READY=1", f"\0{path[1:]}" if path.startswith("@") else path)


def extend_stop(name: str, seconds: int) -> None:
    """Let a unit's ExecStop= command, if one runs, go on for so long; systemd keeps a timeout that ends later.

    This is EXTEND_TIMEOUT_USEC of sd_pid_notify(3), sent for the main process, which alone may notify by default.
    """
    import socket  # noqa: PLC0415 - only a stop needs them
    import struct  # noqa: PLC0415

    shown = run("systemctl", "show", "--property=SubState,NotifyAccess,MainPID", name).out
    values = dict(line.partition("=")[::2] for line in shown.splitlines())
    if values.get("SubState") != "stop" or values.get("NotifyAccess") == "none":
        return
    sender = (socket.SOL_SOCKET, socket.SCM_CREDENTIALS, struct.pack("3i", _number(values.get("MainPID", "")), 0, 0))
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifier:
        notifier.sendmsg([f"EXTEND_TIMEOUT_USEC={seconds * 1_000_000}".encode()], [sender], 0, "/run/systemd/notify")


def show(*names: str, seconds: float = 5.0) -> dict[str, Unit]:
    """Return the units by name, in systemd's order; empty if systemd does not answer."""
    output = ask("systemctl", "show", *(f"--property={name}" for name in PROPERTIES), *names, seconds=seconds).out
    units = {}
    for block in output.split("\n\n"):
        values = dict(line.partition("=")[::2] for line in block.splitlines())
        if "Id" in values:
            units[values["Id"]] = Unit(
                name=values["Id"],
                load=values.get("LoadState", ""),
                active=values.get("ActiveState", ""),
                sub=values.get("SubState", ""),
                since=_number(values.get("ActiveEnterTimestampMonotonic", "")),
                changed=_number(values.get("StateChangeTimestampMonotonic", "")),
                invocation=values.get("InvocationID", ""),
                restarts=_number(values.get("NRestarts", "")),
                needs_reload=values.get("NeedDaemonReload") == "yes",
                has_job=values.get("Job", "") not in {"", "0"},
            )
    return units


def _number(text: str) -> int:
    return int(text) if text.isdigit() else 0
