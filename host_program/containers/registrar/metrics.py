"""Write what the registrar has seen and done in Prometheus' text format; "check --prometheus" adds it to its own."""

from __future__ import annotations

import contextlib
from typing import NamedTuple

from host_program import state
from host_program.settings import Host
from host_program.system.files import write_private


class Metrics(NamedTuple):
    """The values of one look at everything; their names and descriptions are in ``MEANINGS``."""

    containers: int
    services: int
    refused: int
    not_published: int
    corrected: int
    missed: int
    last_look: int


# The end of each name, its type, and what it counts, in the order of the values.
MEANINGS = (
    ("containers", "gauge", "Containers that run."),
    ("services", "gauge", "Services that these containers have."),
    ("refused", "gauge", "Services that Consul refuses to change."),
    ("not_published", "gauge", "Reasons why a port or a setting is left out."),
    ("corrected_total", "counter", "Services registered, changed or deregistered since the start."),
    ("missed_total", "counter", "Those of them that no event announced."),
    ("last_look_timestamp_seconds", "gauge", "When containers and catalog were last compared."),
)


def write(host: Host, metrics: Metrics) -> None:
    """Write the file; one that cannot be written keeps its time stamp, which shows that it is old."""
    text = []
    for (name, metric_type, meaning), value in zip(MEANINGS, metrics):
        full = f"consul_docker_host_registrar_{name}"
        text += [f"# HELP {full} {meaning}", f"# TYPE {full} {metric_type}", f"{full} {value}"]
    with contextlib.suppress(OSError):
        write_private(host.path(state.REGISTRAR_METRICS), "\n".join([*text, ""]).encode("ascii"), group=-1, mode=0o644)


def read(host: Host) -> str:
    """Return what the registrar wrote last; empty if Registrator's image is at work, which has no such counts."""
    return state.REGISTRAR_METRICS.read(host) if host.values["REGISTRATOR_ENGINE"] == "native" else ""
