"""Keep what an application's unit must know at its next run, and what `check` reports of the last one."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field

from host_program.applications.project import Application, Difference


@dataclass
class Memory:
    """The content of NAME.memory. It is apart from NAME.started, which release 0.4.0 must read after a rollback."""

    # By service: the digest of its description, the digest of its inputs, and its containers' label.
    labels: dict[str, list[str]] = field(default_factory=dict)
    # The jobs whose containers may be pruned.
    finished_jobs: list[str] = field(default_factory=list)
    # The options that any version has given a network, to tell them from Docker's own.
    network_options: list[str] = field(default_factory=list)
    # From the oldest version on: its key, whether it has served, and the ID of each image by its name.
    versions: list[tuple[str, bool, dict[str, str]]] = field(default_factory=list)
    differences: list[Difference] = field(default_factory=list)
    # The service, source and target of each mount in which its containers could keep data, and whether it is writable.
    storage: list[tuple[str, str, str, bool]] = field(default_factory=list)
    # The paths of the host that containers can write; None if an earlier release has made the last update.
    _writable: list[str] | None = None


def read(application: Application) -> Memory:
    """Return what is stored; a missing or damaged file has nothing."""
    try:
        stored = json.loads(application.memory.read(application.host))
        memory = Memory(**{name: stored[name] for name in asdict(Memory()) if name in stored})
        memory.differences = [Difference(*each) for each in memory.differences]
    except (ValueError, TypeError):
        return Memory()
    return memory


def write(application: Application, memory: Memory) -> None:
    """Store it."""
    application.write(application.memory, json.dumps(asdict(memory)))
