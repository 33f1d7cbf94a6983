"""Hold a port back until its container listens there, while another instance of the service takes the requests.

The first instance is published at once, because its program may look up its own name before it listens. If it still
does not listen after GRACE_SECONDS, its metadata says so, and it holds nobody back: it may be waiting for the others.
"""

from __future__ import annotations

import time
from collections.abc import Container
from typing import Any, NamedTuple
from urllib.parse import quote

from host_program.consul.api import Answer
from host_program.containers.registrar import engine, listening
from host_program.containers.registrar.catalogue import Catalogue
from host_program.containers.registrar.contract import CLOSED, CONTAINER, Published, Service, fold
from host_program.containers.registrar.keys import started_at
from host_program.settings import Host
from host_program.system.http import SERVER_ERROR

GRACE_SECONDS = 10.0
# How often the sockets of a container are counted while it is expected to listen soon (s).
POLL = 0.1
# A published port at which nothing listens after this time is probably unused, and is no longer polled.
START_SECONDS = 120.0
# How often the other instances are read again for a port that is held back (s).
AGAIN = 2.0

SERVES, UNKNOWN = "another instance serves", "the cluster does not say whether another instance serves"
# With more containers than this, the list of all names comes first, and spares the requests for new ones.
FEW = 2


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
        age = age_of(started_at(container))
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
    if not state.get("Pid") or age_of(started_at(container)) < GRACE_SECONDS:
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


class Peers:
    """Asks the cluster whether a service has another instance that serves, during one look at so many containers.

    The leader is asked, because a server that has just booted knows too little. Without one, no registration reaches
    DNS anyway.
    """

    def __init__(self, catalogue: Catalogue, containers: int) -> None:
        self._catalogue = catalogue
        self._lists_names = containers > FEW
        self._names: set[str] | None = None
        self._instances: dict[str, list[Any]] = {}
        self._is_silent = False

    def cause_to_wait(self, service: Service) -> str:
        """Return why the service should not be published before it listens; empty if it should."""
        name = fold(service.name)
        if name not in self._instances and self._may_exist(name):
            found = self._ask(f"health/service/{quote(service.name, safe='')}")
            self._instances[name] = found if isinstance(found, list) else []
        if any(_is_serving_peer(Answer(0, each), service) for each in self._instances.get(name, ())):
            return SERVES
        return UNKNOWN if self._is_silent else ""

    def _may_exist(self, name: str) -> bool:
        if self._lists_names:
            self._lists_names = False
            found = self._ask("catalog/services")
            self._names = set(map(fold, found)) if isinstance(found, dict) else None
        return self._names is None or name in self._names

    def _ask(self, path: str) -> Any:
        """Return an answer; after one timeout or error, nothing more is asked."""
        if self._is_silent:
            return None
        answer = self._catalogue.ask_servers(path)
        self._is_silent = not answer.status or answer.status >= SERVER_ERROR
        return answer.value


def _is_serving_peer(instance: Answer, service: Service) -> bool:
    """Return whether an instance is in DNS, and is neither this one nor its predecessor on this host."""
    place = instance.text("Service", "ID"), instance.text("Service", "Address")
    is_own = place == (service.ident, service.address)
    is_own = is_own or instance.text("Service", "Meta", CONTAINER) == service.meta[CONTAINER]
    checks = instance.pick("Checks")
    is_in_dns = isinstance(checks, list) and all(Answer(0, each).text("Status") != "critical" for each in checks)
    return is_in_dns and not is_own and not instance.text("Service", "Meta", CLOSED)
