"""Remember the signals of `docker kill` that ask for no end, such as HUP. Docker notes any signal as a stop."""

from __future__ import annotations

import contextlib
import os
import time
from typing import Any

from host_program import state
from host_program.containers.registrar.engine import Event, is_stop
from host_program.settings import Host
from host_program.system.files import write_private

# INT, QUIT, KILL and TERM.
ENDING = {"2", "3", "9", "15"}


def note(host: Host, event: Event) -> None:
    """Keep a container's signal until it gets another one, starts again, or is removed."""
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
