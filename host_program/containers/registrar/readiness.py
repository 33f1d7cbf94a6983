"""Hold a port back until its container listens there, while another instance of the service takes the requests.

The first instance is published at once, because its program may look up its own name before it listens. If it still
does not listen after GRACE_SECONDS, its metadata says so, and it holds nobody back: it may be waiting for the others.
"""

from __future__ import annotations

import time
from collections.abc import Container
from typing import Any, NamedTuple

from host_program.containers.registrar import engine, listening
from host_program.containers.registrar.catalogue import Catalogue
from host_program.containers.registrar.contract import Published
from host_program.containers.registrar.peers import Peers
from host_program.settings import Host

GRACE_SECONDS = 10.0
# How often the sockets of a container are counted while it is expected to listen soon (s).
POLL = 0.1
# A published port at which nothing listens after this time is probably unused, and is no longer polled.
START_SECONDS = 120.0
# How often the other instances are read again for a port that is held back (s).
AGAIN = 2.0


class _Pending(NamedTuple):
    """When a container is reviewed again, and the process whose count of sockets is polled until then, if any."""

    due: float
    process: int = 0
    sockets: str = ""


class Readiness:
    """The containers that are not known to listen at all their ports."""

    def __init__(self, catalogue: Catalogue) -> None:
        self._catalogue = catalogue
        self._host = catalogue.host
        self._pending: dict[str, _Pending] = {}

    def review(
        self, ident: str, container: dict[str, Any], published: Published, peers: Peers, *, is_restarted: bool
    ) -> Published:
        """Return what a container publishes now. A port that is in DNS stays there until the container restarts."""
        was_pending = self._pending.pop(ident, None) is not None
        ports = {each.ident: each.tcp_port for each in published.services if each.tcp_port and not each.checks}
        process = (container.get("State") or {}).get("Pid") or 0
        # The count is read before the table, so that a change between the two is noticed.
        sockets = listening.count_sockets(self._host, process) if ports and process else ""
        if not sockets:
            # A container that has just ended must not appear for a moment.
            return Published() if ports and was_pending and not self._is_registered(published) else published
        has = self._catalogue.has_container_of
        new = [each for each in published.services if each.ident in ports and (is_restarted or not has(each))]
        causes = {each.ident: cause for each in new if (cause := peers.cause_to_wait(each))}
        age = age_of(container["State"].get("StartedAt") or "")
        is_late = age >= GRACE_SECONDS
        is_probed = bool(causes) or (is_late and (was_pending or not self._catalogue.closed.isdisjoint(ports)))
        closed = listening.closed_ports(self._host, container, ports.values()) if is_probed else {}
        faults = {name: closed[port] for name, port in ports.items() if port in closed}
        held = [each for each in published.services if each.ident in causes and each.ident in faults]

        now = time.monotonic()
        if held:
            self._pending[ident] = _Pending(now + AGAIN, process, sockets)
        elif faults and is_late:
            self._pending[ident] = _Pending(now + GRACE_SECONDS, process if age < START_SECONDS else 0, sockets)
        elif faults or (not is_probed and (new or not is_late)):
            self._pending[ident] = _Pending(now + max(GRACE_SECONDS - age, 0.0))
        marks = faults if is_late else {}
        return Published(
            tuple(each._replace(closed=marks.get(each.ident, "")) for each in published.services if each not in held),
            (
                *(f"{each.name} waits: the container {faults[each.ident]}, and {causes[each.ident]}" for each in held),
                *published.reasons,
            ),
        )

    def _is_registered(self, published: Published) -> bool:
        return any(map(self._catalogue.has_container_of, published.services))

    def due(self, running: Container[str], most: int) -> list[str]:
        """Return the containers to review: all whose sockets have changed, and at ``most`` so many others."""
        self._pending = {ident: each for ident, each in self._pending.items() if ident in running}
        now = time.monotonic()
        found: list[str] = []
        for ident, each in self._pending.items():
            sockets = listening.count_sockets(self._host, each.process) if each.process else each.sockets
            if sockets != each.sockets or (each.due <= now and len(found) < most):
                # The engine may not describe it this time.
                self._pending[ident] = _Pending(now + AGAIN, each.process, sockets)
                found.append(ident)
        return found

    def pause(self, longest: float) -> float:
        """Return the seconds until `due` should be called."""
        now = time.monotonic()
        return min([longest, *(POLL if each.process else max(each.due - now, POLL) for each in self._pending.values())])


def mark_closed(host: Host, container: dict[str, Any], published: Published) -> Published:
    """Mark every closed port for a report, also one that has a check or was open before."""
    state = container.get("State") or {}
    if not state.get("Pid") or age_of(state.get("StartedAt") or "") < GRACE_SECONDS:
        return published
    closed = listening.closed_ports(host, container, {each.tcp_port for each in published.services} - {0})
    # A container that has just ended has no sockets at all.
    if not closed or not listening.count_sockets(host, state["Pid"]):
        return published
    marked = (each._replace(closed=closed.get(each.tcp_port, "")) for each in published.services)
    return published._replace(services=tuple(marked))


def age_of(started: str) -> float:
    """Return the seconds since the start of a container."""
    return time.time() - engine.nanoseconds(started) / 1e9
