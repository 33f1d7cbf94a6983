"""Remove the registrations of the last boot, which Consul has stored and would announce again.

A shutdown withdraws them, but a loss of power does not. Their ports may belong to other containers by now.
"""

from __future__ import annotations

import contextlib
import json

from host_program import state
from host_program.consul.stored import data
from host_program.settings import Host


def discard(host: Host, place: str) -> None:
    """Remove the containers' services from the data directory, before Consul starts; it drops their checks itself."""
    for path, text in data.files(host, place, "services") if place else ():
        # Most boots find none.
        from host_program.containers.registrar.forget import is_of_container  # noqa: PLC0415

        with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError, RecursionError, OSError):
            service = json.loads(text)["Service"]
            # Another Registrator gives its services the same IDs, and may never register them again.
            if is_of_container(service["ID"], service, is_marked=state.OTHER_REGISTRAR.exists(host)):
                data.remove(host, place, path)
