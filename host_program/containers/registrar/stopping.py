"""Remember which containers were asked to stop. Docker shows them as running, and only its event tells."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Container
from typing import Any

from host_program import state
from host_program.settings import Host
from host_program.system.files import read_text, write_private

# The timeout of "docker stop -t" is in no event or description. A container that runs this long (s) after the signal is
# taken to have ignored one of "docker kill".
SECONDS = 600.0


class Stopping:
    """By container: the start of the run that is about to end, and when that is not expected any more."""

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
        seconds = float("inf") if timeout < 0 else max(timeout, SECONDS)
        self._runs[ident] = _run(container), time.monotonic() + seconds

    def has(self, ident: str, container: dict[str, Any]) -> bool:
        """Return whether this run of the container is about to end."""
        run, end = self._runs.get(ident, ("", 0.0))
        return run == _run(container) and end > time.monotonic()

    def keep(self, running: Container[str]) -> None:
        """Forget the containers that have ended."""
        self._runs = {ident: each for ident, each in self._runs.items() if ident in running}

    def save(self) -> None:
        """Write the file if something has changed."""
        if self._runs != self._saved:
            with contextlib.suppress(OSError):
                write_private(self._path, json.dumps(self._runs).encode(), group=-1, mode=0o644)
                self._saved = dict(self._runs)


def _run(container: dict[str, Any]) -> str:
    return str((container.get("State") or {}).get("StartedAt") or "")
