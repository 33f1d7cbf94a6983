"""Remember the signals that containers have got, which only Docker's events name.

Docker shows a container that was asked to stop as running, and notes any signal of `docker kill`, even HUP, as a stop.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Container
from typing import Any

from host_program import state
from host_program.containers.registrar.engine import Event, is_stop
from host_program.containers.registrar.keys import started_at
from host_program.settings import Host
from host_program.system.files import read_text, write_private

# INT, QUIT, KILL and TERM.
ENDING = {"2", "3", "9", "15"}

# The timeout of "docker stop -t" is in no event or description. A container that runs this long (s) after the signal is
# taken to have ignored one of "docker kill".
STOP_SECONDS = 600.0


def note(host: Host, event: Event) -> None:
    """Keep a signal that asks for no end, until the container gets another one, starts again, or is removed."""
    file = state.CONTAINER_SIGNAL(event.ident)
    with contextlib.suppress(OSError):
        if event.signal and event.signal not in ENDING:
            os.makedirs(os.path.dirname(host.path(file)), exist_ok=True)
            write_private(host.path(file), event.signal.encode(), group=-1, mode=0o644)
        elif event.signal or event.action in {"start", "destroy"}:
            file.remove(host)


def was_to_go_on(host: Host, container: dict[str, Any]) -> bool:
    """Return whether the last signal that the container got has not asked it to end."""
    sent = state.CONTAINER_SIGNAL(container["Id"]).read(host)
    return bool(sent) and not is_stop(container, Event(signal=sent, time=time.time_ns()))


class Stopping:
    """The containers that were asked to stop, each with the start of its run and when its end is no longer expected."""

    def __init__(self, host: Host) -> None:
        self._path = host.path(state.REGISTRAR_STOPPING)
        self._runs: dict[str, tuple[str, float]] = {}
        with contextlib.suppress(ValueError, TypeError, AttributeError):
            self._runs = {ident: (run, float(end)) for ident, (run, end) in json.loads(read_text(self._path)).items()}
        self._saved = dict(self._runs)

    def add(self, ident: str, container: dict[str, Any]) -> None:
        """Note the request to stop."""
        timeout = (container.get("Config") or {}).get("StopTimeout") or 0
        # Docker waits without an end if the timeout is negative.
        seconds = float("inf") if timeout < 0 else max(timeout, STOP_SECONDS)
        self._runs[ident] = started_at(container), time.monotonic() + seconds

    def has(self, ident: str, container: dict[str, Any]) -> bool:
        """Return whether this run of the container is about to end."""
        run, end = self._runs.get(ident, ("", 0.0))
        return run == started_at(container) and end > time.monotonic()

    def keep(self, running: Container[str]) -> None:
        """Forget the containers that have ended."""
        self._runs = {ident: each for ident, each in self._runs.items() if ident in running}

    def save(self) -> None:
        """Write the file if something has changed."""
        if self._runs != self._saved:
            with contextlib.suppress(OSError):
                write_private(self._path, json.dumps(self._runs).encode(), group=-1, mode=0o644)
                self._saved = dict(self._runs)
