"""Keep the catalogue equal to the containers that run: the loop, and when it looks at what."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from host_program.containers.registrar import UnansweredError, engine, forget, held, metrics, options, signals
from host_program.containers.registrar.catalogue import Catalogue
from host_program.containers.registrar.contract import Published, Service, describe, fold
from host_program.containers.registrar.data_guard import DataGuard
from host_program.containers.registrar.keys import name_of, read_labels, started_at
from host_program.containers.registrar.labels import is_for_traefik
from host_program.containers.registrar.metrics import Metrics
from host_program.containers.registrar.ports import network_owner
from host_program.containers.registrar.readiness import POLL, Peers, Readiness, mark_closed
from host_program.settings import Host
from host_program.system.output import say, shorten
from host_program.system.sockets import is_local
from host_program.system.threads import start_thread

# Everything is looked at this often (s), because an event may be lost.
INTERVAL = 10.0
# With events of more containers than this, their list comes first.
FEW = 8
# Of more containers than this, one in FIRST_PART is registered while the engine describes the others.
BURST, FIRST_PART = 100, 5
# While Consul or the engine does not answer, the pause is a quarter of the outage so far, within these limits (s).
PAUSES = (0.1, 5.0)
# The engine is asked again this soon for a container that it has not described, or for its events.
AGAIN = 1.0
ADDRESS_SECONDS = 60.0
PAUSED = Published(reasons=("is paused",))
STOPPING = Published(reasons=("was asked to stop; if it is to go on, restart it",))
HELD = Published(reasons=("is being updated, and is published when its application serves",))
UNCONFIRMED = "keeps data, and is published when a server of Consul has said that this host was not replaced"


class Seen(NamedTuple):
    """What a container publishes, and its line in the engine's list at that time."""

    line: str
    name: str
    started: str
    published: Published


class Hints:
    """The containers to look at next, each with its last event, or the last one with a signal."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._containers: dict[str, engine.Event] = {}
        self._is_everything = True

    def add(self, event: engine.Event) -> None:
        """Add the container of an event."""
        with self._changed:
            former = self._containers.get(event.ident)
            if former and event.action == engine.NETWORK:
                return
            if event.signal or not former or not former.signal:
                self._containers[event.ident] = event
            elif former.is_kill:
                self._containers[event.ident] = former._replace(action=event.action)
            self._changed.notify()

    def put_back(self, containers: dict[str, engine.Event]) -> None:
        """Add containers again that could not be looked at."""
        with self._changed:
            self._containers = {**containers, **self._containers}

    def add_everything(self) -> None:
        """Add all containers."""
        with self._changed:
            self._is_everything = True
            self._changed.notify()

    def take(self, seconds: float) -> tuple[bool, dict[str, engine.Event]]:
        """Wait for a hint, at most this long; return whether all containers are due, and those with an event."""
        with self._changed:
            if not self._is_everything and not self._containers:
                self._changed.wait(seconds)
            taken = self._is_everything, self._containers
            self._is_everything, self._containers = False, {}
            return taken


class Registrar:
    """What was seen of the containers, and the catalogue that follows. One that ``is_report`` only compares them."""

    def __init__(self, host: Host, *, is_report: bool = False) -> None:
        self.host = host
        self._is_report = is_report
        self.seen: dict[str, Seen] = {}
        self.catalogue = Catalogue(host)
        self._publisher = options.read_options(host)
        self._has_fixed_address = bool(self._publisher.address)
        self._asked_at = 0.0
        self._stopping = signals.Stopping(host)
        self._readiness = Readiness(self.catalogue)
        self._data = DataGuard(host, may_write=not is_report)
        # The containers that are routed at the ports of others, with the IDs of those.
        self._owners: dict[str, str] = {}
        # The names of containers that the engine has not described yet, by their IDs.
        self.unknown: dict[str, str] = {}
        # Whether the engine has not described a container that had an event.
        self.has_missed = False
        # While only a part of a burst has been seen, an unseen container may be the successor of one that has ended.
        self._is_partial = False
        self._reported: set[str] = set()
        self._refused = 0
        # How many services were wrong although no event had announced a change.
        self._missed = 0

    def correct(self, *, is_announced: bool = True) -> None:
        """Make the catalogue equal to what was seen, by an event or, if not ``is_announced``, by a regular look."""
        self._stopping.save()
        before = self.catalogue.corrected - self.catalogue.expected
        refused = self.catalogue.make_equal(wanted(self.seen), self.unknown, may_remove=not self._is_partial)
        self._refused = len(refused)
        if not is_announced:
            self._missed += self.catalogue.corrected - self.catalogue.expected - before
        self._report(refused)

    def withdraw_killed(self, hints: dict[str, engine.Event]) -> dict[str, engine.Event]:
        """Deregister the containers that were killed; return the hints without those whose end is still to come.

        The engine describes such a container only when its network is gone, and other events would wait for that.
        """
        killed = {
            ident: Seen("", seen.name, seen.started, Published())
            for ident, event in hints.items()
            if event.is_kill and (seen := self.seen.get(ident)) and event.time >= engine.nanoseconds(seen.started)
        }
        if killed:
            self.seen.update(killed)
            for ident, seen in killed.items():
                self._stopping.add(ident, {"State": {"StartedAt": seen.started}})
            # Only the look that follows finds a Consul again that was silent.
            with contextlib.suppress(UnansweredError):
                self.correct()
        return {ident: event for ident, event in hints.items() if ident not in killed or event.action != "kill"}

    def waiting(self) -> dict[str, engine.Event]:
        """Return a hint for each container that waits for something of which the engine sends no event."""
        running = {ident for ident, seen in self.seen.items() if seen.published is not PAUSED}
        due = (*self._held(), *self._readiness.due(running, FEW), *self._data.find_due(running))
        return {ident: engine.Event(ident) for ident in due}

    def pause(self) -> float:
        """Return the seconds until `waiting` should be called."""
        return POLL if self._held() else min(self._readiness.pause(INTERVAL), self._data.pause(INTERVAL))

    def _held(self) -> list[str]:
        return [ident for ident, seen in self.seen.items() if seen.published is HELD]

    def count(self) -> Metrics:
        """Return the counts after a look at everything."""
        return Metrics(
            containers=len(self.seen),
            services=len(wanted(self.seen)),
            refused=self._refused,
            not_published=len(left_out(self.seen)),
            corrected=self.catalogue.corrected,
            missed=self._missed,
            last_look=int(time.time()),
        )

    def look(
        self, hints: dict[str, engine.Event], *, is_everything: bool, meanwhile: Callable[[], None] | None = None
    ) -> None:
        """Look at the catalogue and all containers, or at the containers with an event; change nothing.

        In a burst, ``meanwhile`` is called when the first containers have been seen.
        """
        now = time.monotonic()
        # A correction would remove the services of a container that has run before and is not seen yet.
        if is_everything or self.unknown:
            meanwhile = None
        listed: dict[str, engine.Listed] = {}
        if is_everything:
            self.catalogue.read()
            self._find_address(now)
            self._follow_name()
        hints = {ident: event for ident, event in hints.items() if self._matters(ident, event)}
        self._owners = {ident: owner for ident, owner in self._owners.items() if ident in self.seen}
        hints = {**{ident: engine.Event(ident) for ident, owner in self._owners.items() if owner in hints}, **hints}
        # Docker does not describe a container that was paused during its health check, and all others would wait for
        # that. Its list shows a pause later than the event, so the event is enough.
        paused = {ident for ident, event in hints.items() if event.action == "pause" and ident in self.seen}
        self.seen.update({ident: Seen("", self.seen[ident].name, "", PAUSED) for ident in paused})
        hints = {ident: event for ident, event in hints.items() if ident not in paused}
        if is_everything or len(hints) > FEW or any(self._may_be_paused(*hint) for hint in hints.items()):
            listed = engine.running(self.host)
            self.seen = {ident: seen for ident, seen in self.seen.items() if ident in listed}
            self.unknown = {}
            self._stopping.keep(listed)
            # A question about each container that has ended would delay those that have just started.
            hints = {ident: event for ident, event in hints.items() if ident in listed}
            for ident in [ident for ident, each in listed.items() if each.is_paused or ident in paused]:
                self.seen[ident] = Seen("", listed.pop(ident).name, "", PAUSED)
                hints.pop(ident, None)
        self._describe(hints, listed, meanwhile)

    def _describe(
        self, hints: dict[str, engine.Event], listed: dict[str, engine.Listed], meanwhile: Callable[[], None] | None
    ) -> None:
        """Note what the engine says of the containers that have an event, or another line in its list."""
        changed = {
            ident for ident, each in listed.items() if ident not in self.seen or self.seen[ident].line != each.line
        }
        waiting = changed.union(hints)
        peers = Peers(self.catalogue, len(waiting))

        def note(described: dict[str, dict[str, Any] | None]) -> None:
            waiting.difference_update(described)
            self._data.observe(filter(None, described.values()))
            for ident, container in described.items():
                self.unknown.pop(ident, None)
                if container is None:
                    self.seen.pop(ident, None)
                else:
                    line = listed[ident].line if ident in listed else ""
                    self._note(ident, container, peers, event=hints.get(ident), line=line)

        if meanwhile and len(hints) > BURST:
            first = list(hints)[: len(hints) // FIRST_PART]
            note(engine.inspect(self.host, first))
            others = start_thread(partial(engine.inspect, self.host, waiting.difference(first)))
            self._is_partial = True
            try:
                meanwhile()
            finally:
                self._is_partial = False
            note(others.result())
        else:
            note(engine.inspect(self.host, waiting))
        self.has_missed = not waiting.isdisjoint(hints)
        self.unknown.update({ident: listed[ident].name for ident in (waiting & changed).difference(self.seen)})

    def _matters(self, ident: str, event: engine.Event) -> bool:
        """Return False for the network events of a start or an end, during which the engine describes no container."""
        return event.action != engine.NETWORK or (ident in self.seen and any(self.seen[ident].published))

    def _may_be_paused(self, ident: str, event: engine.Event) -> bool:
        """Return whether a container may be paused after an event, such as a new name for one that was."""
        seen = self.seen.get(ident)
        return event.action == "pause" or (seen is not None and seen.published is PAUSED and event.action != "unpause")

    def _note(
        self, ident: str, container: dict[str, Any], peers: Peers, *, event: engine.Event | None, line: str
    ) -> None:
        """Note what a container publishes: nothing from the request to stop on, for as long as a stop takes."""
        state = container.get("State") or {}
        started = started_at(container)
        if event and engine.is_stop(container, event):
            self._stopping.add(ident, container)
        is_stopping = self._stopping.has(ident, container)
        try:
            published = describe(container, self._publisher, self._owner(ident, container))
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            published = Published(reasons=(f"cannot be read: {error}",))
        if is_stopping:
            published = STOPPING if published.services else Published()
        elif published.services and held.has(self.host, container):
            published = HELD
        elif published.services and (reason := self._find_reason_to_withhold(container, published)):
            published = Published(reasons=(reason,))
        if self._publisher.waits_for_port:
            is_restarted = ident in self.seen and self.seen[ident].started != started
            published = self._readiness.review(ident, container, published, peers, is_restarted=is_restarted)
            published = mark_closed(self.host, container, published) if self._is_report else published
        # Without a line, the next look at everything looks at it again: the list may be older than this.
        is_running = state.get("Running") and not state.get("Restarting") and not state.get("Paused")
        is_settled = is_running and not is_stopping and ident not in self._owners
        self.seen[ident] = Seen(line if is_settled else "", name_of(container), started, published)

    def _find_reason_to_withhold(self, container: dict[str, Any], published: Published) -> str:
        """Return why the data of its application keeps a container out of DNS; empty if it does not."""
        project = held.project_of(container)
        if objection := self._data.find_objection(project):
            return "; ".join(objection)
        # Only a boot empties the agent's list, so a restart of this program takes nothing out of DNS.
        is_registered = any(map(self.catalogue.has_container_of, published.services))
        return UNCONFIRMED if self._data.awaits_server(project) and not is_registered else ""

    def _owner(self, ident: str, container: dict[str, Any]) -> dict[str, Any] | None:
        """Return the running container whose network it uses, if Traefik is to reach it there."""
        named = network_owner(container)
        if not named or not is_for_traefik(read_labels(container)):
            return None
        owner = engine.inspect(self.host, [named]).get(named)
        self._owners[ident] = str(owner["Id"]) if owner else named
        return owner if owner and (owner.get("State") or {}).get("Running") else None

    def _find_address(self, now: float) -> None:
        """Ask the agent for the address that it advertises: now and then, and when the host lacks the last one."""
        known = self._publisher.address
        if self._has_fixed_address or (known and now - self._asked_at < ADDRESS_SECONDS and is_local(known)):
            return
        self._asked_at = now
        try:
            address = self.catalogue.address()
        except UnansweredError:
            # With ACLs the agent may answer only some.
            if not self._publisher.address:
                raise
            return
        if address != self._publisher.address:
            self._publisher = self._publisher._replace(address=address)
            self.seen = {}

    def _follow_name(self) -> None:
        """Follow a new host name. The unit's sandbox hides it until a restart, so a report goes by the agent's IDs."""
        name = forget.host_name(self.catalogue.services if self._is_report else ())
        if name != self._publisher.name:
            self._publisher = self._publisher._replace(name=name)
            self.seen = {}

    def _report(self, refused: dict[str, str]) -> None:
        """Report what is new since the last look: what is not published, and why."""
        lines = {f"{name}: {reason}" for name, reason in left_out(self.seen) if reason not in STOPPING.reasons}
        lines |= {f"{ident} is not changed in Consul: {reason}" for ident, reason in refused.items()}
        say(*(shorten(line) for line in sorted(lines - self._reported)))
        self._reported = lines


def wanted(seen: dict[str, Seen]) -> dict[str, Service]:
    """Return the services that Consul should have; of two with the same ID, that of the younger container."""
    by_age = sorted(seen.values(), key=lambda each: each.started)
    services = {fold(service.ident): service for each in by_age for service in each.published.services}
    return {service.ident: service for service in services.values()}


def left_out(seen: dict[str, Seen]) -> list[tuple[str, str]]:
    """Return what is not published and why, each with the name of its container."""
    by_age = sorted(seen.values(), key=lambda each: each.started)
    owners = {fold(service.ident): each.name for each in by_age for service in each.published.services}
    reasons = []
    for each in sorted(by_age, key=lambda each: each.name):
        reasons += [(each.name, reason) for reason in each.published.reasons]
        reasons += [
            (each.name, f"{service.name} is not published: the younger container {owner} has the same SERVICE_ID")
            for service in each.published.services
            if (owner := owners[fold(service.ident)]) != each.name
        ]
    return reasons


def main(host: Host, arguments: list[str]) -> int:
    """Run until systemd ends this program. The services stay, because their containers still answer."""
    del arguments
    say(*options.faults(host), *options.differences(host))
    hints, registrar = Hints(), Registrar(host)
    threading.Thread(target=_listen, args=(host, hints), daemon=True).start()
    reported, failed_at, due = "", 0.0, 0.0
    while True:
        is_everything, containers = hints.take(min(max(due - time.monotonic(), 0.0), registrar.pause()))
        containers = {**registrar.waiting(), **containers}
        is_due = is_everything or time.monotonic() >= due
        if not (containers or is_due):
            continue
        try:
            former = registrar.unknown
            containers = registrar.withdraw_killed(containers)
            registrar.look(containers, is_everything=is_due, meanwhile=registrar.correct)
            registrar.correct(is_announced=is_everything or bool(containers))
            if is_due:
                metrics.write(host, registrar.count())
                # An engine under load refuses some questions. One that hangs for a container is not asked all the time.
                is_partial = registrar.has_missed or bool(registrar.unknown.keys() - former.keys())
                due = time.monotonic() + (AGAIN if is_partial else INTERVAL)
            elif registrar.has_missed:
                due = min(due, time.monotonic() + AGAIN)
            reported = ""
        except UnansweredError as error:
            if not reported:
                failed_at = time.monotonic()
            if str(error) != reported:
                say(f"{error}; the services stay as they are until it does")
            hints.put_back(containers)
            reported, due = str(error), 0.0
            time.sleep(min(max((time.monotonic() - failed_at) / 4, PAUSES[0]), PAUSES[1]))


def _listen(host: Host, hints: Hints) -> None:
    """Pass events on as hints; what happens between two streams is found by a look at everything."""
    while True:
        with contextlib.suppress(OSError):
            for event in engine.events(host):
                if event.ident:
                    hints.add(event)
                    signals.note(host, event)
                else:
                    hints.add_everything()
        time.sleep(AGAIN)
