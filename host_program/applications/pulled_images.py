"""Record the images that an application's unit has pulled. The deploy's scripts/pull.py writes the same records."""

from __future__ import annotations

import contextlib
import hashlib
import json
from collections.abc import Iterator

from host_program import state
from host_program.applications.project import Application
from host_program.settings import Host
from host_program.state import StateFile
from host_program.system.files import matching
from host_program.system.output import Failure


def note(application: Application, name: str, ident: str) -> None:
    """Record a pull. Each has its own file, because several programs pull at the same time."""
    text = json.dumps([name, ident])
    # Without its record, the image only stays.
    with contextlib.suppress(Failure, OSError):
        application.write(state.PULLED_IMAGE(hashlib.sha256(text.encode()).hexdigest()), text)


def read(host: Host) -> Iterator[tuple[StateFile, str, str]]:
    """Yield the record, the name and the ID of each image."""
    for path in matching(host, state.PULLED_IMAGE("*")):
        record = StateFile(path)
        try:
            name, ident = json.loads(record.read(host))
        except (ValueError, TypeError):
            continue
        yield record, name, ident
