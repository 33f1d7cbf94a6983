"""What Consul has of this host's containers: read it, and change what differs.

Changes go to the agent. DNS answers from the cluster's catalog, which the agent may fail to fill, so reports read both.
"""

from __future__ import annotations

import json
import os
from collections.abc import Collection
from typing import Any, NamedTuple
from urllib.parse import quote

from host_program.consul import account, api
from host_program.consul.api import Answer, ask, fetch, read_token
from host_program.containers.registrar import RefusedError, UnansweredError
from host_program.containers.registrar.contract import CHECKS, CLOSED, CONTAINER, Entry, Service, fold
from host_program.containers.registrar.forget import is_of_container
from host_program.settings import Host
from host_program.system.http import NOT_FOUND, OK, Address
from host_program.system.output import shorten
from host_program.system.threads import for_each

AT_ONCE = 8
SECONDS = 6.0
# Without a leader the servers take 7 s to say so, and other containers would wait for that.
SERVERS_SECONDS = 1.0
# All changes of a burst; a thousand take seconds.
BURST_SECONDS = 120.0
SILENT = "Consul does not answer"
# It is in a service's metadata and its checks' notes for a moment, so that the agent sees a change.
RENEWAL = "docker-renewal"
# The output of a HEALTHCHECK itself may have secrets.
OUTPUTS = {"warning": "starting", "critical": "unhealthy, or still starting; see docker inspect on its host"}
SEVERITY = ("", "passing", "warning", "critical")
# The catalog needs a token that may read both the node and the service, which a registrar's may not.
TOKENS = ("AGENT_TOKEN_FILE", "DNS_TOKEN_FILE", "REGISTRATOR_TOKEN_FILE")
SYNCED_SECONDS = 2.0
FAILING = ("critical", "warning")


class _UnchangedError(Exception):
    """The agent has not taken the change of one service; the message says why."""


class Catalogue:
    """The agent's services, by their IDs, and the health that it has from us, by the checks' IDs."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.services: dict[str, Entry] = {}
        # The IDs of those that have the mark CLOSED, which is no part of their entry.
        self.closed: set[str] = set()
        # Those of other programs, by their folded IDs.
        self._foreign: dict[str, Entry] = {}
        # What was refused is tried again after the next reading.
        self._refused: dict[str, str] = {}
        self.health: dict[str, str] = {}
        # The services that have the checks, by the checks' folded IDs.
        self._owners: dict[str, str] = {}
        # How many services were registered, changed or deregistered.
        self.corrected = 0
        # How many of them Consul had removed as their containers asked.
        self.expected = 0
        # The worst check of each service, by its folded ID.
        self._worst: dict[str, dict[str, Any]] = {}
        # The services that Consul has removed while their check was critical: SERVICE_CHECK_DEREGISTER_AFTER.
        self._reaped: set[str] = set()
        self._token = ""
        # The agent writes a service into the catalogue with the token that it was registered with, and does not show
        # which one that is. These services were registered with the present one.
        self._current: set[str] = set()
        self._place: Address | None = None
        # Where the changes of one comparison go, and who may receive the token there. Finding both for each request
        # would take longer than the request.
        self._endpoint: Address | None = None
        self._trusted: frozenset[int] = frozenset()

    def read(self) -> None:
        """Read what the agent has; raise UnansweredError if it does not answer or refuses our token."""
        self._follow_token()
        try:
            services = self._ask("agent/services")
        except RefusedError:
            raise
        except UnansweredError:
            # The agent may listen elsewhere since its restart.
            place = api.find(self.host)
            if place in {None, self._place}:
                raise
            self._place = place
            services = self._ask("agent/services")
        checks = self._ask("agent/checks")
        failing = {ident for ident in self.services if self.health.get(f"service:{ident}") == "critical"}
        self._reaped = (self._reaped | failing).difference(services)
        self.services, self._foreign, self._refused, self.closed = {}, {}, {}, set()
        for ident, entry in services.items():
            meta = entry["Meta"] if isinstance(entry.get("Meta"), dict) else {}
            if meta.pop(CLOSED, None):
                self.closed.add(ident)
            tags = tuple(entry.get("Tags") or ())
            value = Entry(entry.get("Service"), entry.get("Address"), entry.get("Port"), tags, meta)
            if is_of_container(ident, entry):
                self.services[ident] = value
            else:
                self._foreign[fold(ident)] = value
        self.health = {ident: str(check.get("Status")) for ident, check in checks.items()}
        self._owners = {fold(ident): fold(str(check.get("ServiceID"))) for ident, check in checks.items()}
        known = [each for each in checks.values() if each.get("Status") in SEVERITY]
        by_severity = sorted(known, key=lambda each: SEVERITY.index(each["Status"]))
        self._worst = {fold(str(check.get("ServiceID"))): check for check in by_severity}

    def _follow_token(self) -> None:
        """Use the token that its file has now; the former one may be deleted at any moment."""
        token = read_token(self.host, "REGISTRATOR_TOKEN_FILE")
        if token != self._token:
            self._token, self._current = token, set()

    def read_synced(self) -> Synced:
        """Return what the cluster's catalogue has of the agent's services."""
        return _read_synced(self.host, self._place, self.services)

    def ask_servers(self, path: str) -> api.Answer:
        """Return the cluster's answer, if it comes soon."""
        return ask(self.host, path, token=self._token, seconds=SERVERS_SECONDS, at=self._place)

    def worst_check(self, service: Service) -> dict[str, Any]:
        """Return a critical check of the node, or else the worst one of the service; empty without checks."""
        of_node = self._worst.get("", {})
        return of_node if of_node.get("Status") == "critical" else self._worst.get(fold(service.ident), {})

    def status(self, service: Service) -> str:
        """Return the status of its worst check; empty without checks."""
        return str(self.worst_check(service).get("Status", ""))

    def address(self) -> str:
        """Return the address that the agent advertises to other hosts; raise UnansweredError if there is none."""
        address = ask(self.host, "agent/self", seconds=SECONDS, at=self._place).text("Member", "Addr")
        if not address:
            raise UnansweredError("Consul does not show which address it advertises (set HOST_IP= to this host's)")
        return address

    def lacks_token(self) -> bool:
        """Return whether there is no token where one is required: the agent then shows an empty list, not a refusal."""
        return not self._token and ask(self.host, "agent/self", token="", seconds=SECONDS, at=self._place).is_refused

    def make_equal(self, wanted: dict[str, Service], unknown: dict[str, str], *, may_remove: bool) -> dict[str, str]:
        """Register, correct and deregister what differs; return what is refused, by the services' IDs.

        ``unknown`` are the names of containers that the engine did not describe, by their IDs: their services stay.
        """
        self._follow_token()
        refused = self._refused

        def change(ident: str) -> None:
            if SILENT in refused.values():
                return
            try:
                if ident in wanted:
                    self._register(wanted[ident])
                else:
                    self._deregister(ident)
            except _UnchangedError as error:
                refused[ident] = str(error)

        # A change of the mark CLOSED is a renewal, and no fault that was corrected.
        self._current &= {ident for ident, each in wanted.items() if bool(each.closed) == (ident in self.closed)}
        self._reaped.intersection_update(wanted)
        changes = [
            ident
            for ident in self.differences(wanted)
            if ident not in refused and (ident in wanted or (may_remove and not self._is_of(ident, unknown)))
        ]
        renewals = wanted.keys() - self._current - refused.keys() - set(changes)
        reaped = set(self._reaped)
        if changes or renewals:
            self._endpoint = self._place or api.expected(self.host)
            self._trusted = account.trusted(self.host) if self._token else frozenset()
        for_each(change, [*changes, *renewals], at_once=AT_ONCE, seconds=BURST_SECONDS)
        if SILENT in refused.values():
            raise UnansweredError(SILENT)
        self.corrected += len(set(changes).difference(refused))
        self.expected += len(reaped - self._reaped)
        return dict(refused)

    def _is_of(self, ident: str, containers: dict[str, str]) -> bool:
        """Return whether a service belongs to one of the containers, by its mark or by Registrator's ID."""
        mark = self.services[ident].meta.get(CONTAINER)
        return any(mark == each[:12] or f":{name}:" in ident for each, name in containers.items())

    def differences(self, wanted: dict[str, Service]) -> list[str]:
        """Return the IDs of the services that the agent has too much, lacks, or has otherwise."""
        gone = [ident for ident in self.services if ident not in wanted]
        return gone + [ident for ident, service in wanted.items() if not self.has(service)]

    def lists(self, service: Service) -> bool:
        """Return whether the agent has it by its name and address, whoever registered it."""
        return self._entry(service)[:3] == service.entry[:3]

    def has_container_of(self, service: Service) -> bool:
        """Return whether the agent has a service with this ID for the same container."""
        return self._entry(service).meta.get(CONTAINER) == service.meta[CONTAINER]

    def has(self, service: Service) -> bool:
        """Return whether the agent has the service as it should be, with its health."""
        is_healthy = not service.health or self.health.get(service.health_check) == service.health
        is_same = self.services.get(service.ident) == self._with_their_tags(service).entry
        return is_healthy and is_same and not self._lacks_check(service)

    def _lacks_check(self, service: Service) -> bool:
        """Return whether the agent has the service without its check: see forget.suspend_checks."""
        return self._has_marks(service) and bool(service.checks) and service.own_check not in self.health

    def _has_marks(self, service: Service) -> bool:
        """Return whether the agent has the service for the same container, and with the same checks."""
        return self.has_container_of(service) and self._entry(service).meta.get(CHECKS) == service.meta.get(CHECKS)

    def _entry(self, service: Service) -> Entry:
        return self.services.get(service.ident, Entry())

    def _with_their_tags(self, service: Service) -> Service:
        """Return the service with the tags that the agent has, if other programs may change them."""
        if not service.is_tagged_by_others or not self.has_container_of(service):
            return service
        return service._replace(tags=self._entry(service).tags)

    def conflict(self, service: Service) -> str:
        """Return why the service is not registered in place of another one; empty if there is none."""
        ident = fold(service.ident)
        foreign = self._foreign.get(ident)
        if foreign and foreign[:3] != service.entry[:3]:
            return "another program has registered a service with this ID"
        if service.checks and self._owners.get(fold(service.own_check), ident) != ident:
            return "another service has a check with this ID"
        return ""

    def _register(self, service: Service) -> None:
        """Register a service, or change its health alone."""
        service = self._with_their_tags(service)
        if reason := self.conflict(service):
            raise _UnchangedError(reason)
        is_same = self.services.get(service.ident) == service.entry and not self._lacks_check(service)
        if not is_same or service.ident not in self._current:
            self._send(service)
            self.services[service.ident] = service.entry
            self._current.add(service.ident)
            self._reaped.discard(service.ident)
            (self.closed.add if service.closed else self.closed.discard)(service.ident)
            if service.checks:
                self.health.setdefault(service.own_check, "")
        if service.health:
            # A registration keeps the status of a check that exists.
            update = {"Status": service.health, "Output": OUTPUTS.get(service.health, "")}
            self._put(f"agent/check/update/{quote(service.health_check, safe='')}", update)
            self.health[service.health_check] = service.health

    def _send(self, service: Service) -> None:
        """Send the definition of a service."""
        # Whatever its initial status is, a service stays out of DNS, or in it, until its check has run.
        status = "critical" if service.ident in self._reaped else "passing" if self._lacks_check(service) else ""
        if status:
            service = service._replace(checks=tuple({**check, "Status": status} for check in service.checks))
        definition = service.definition
        # Replacing the checks would also end a maintenance, and remove the checks that others have added.
        path = "agent/service/register" + ("" if self._has_marks(service) else "?replace-existing-checks=true")
        if self._token and service.ident in self.services and service.ident not in self._current:
            # The agent would write an unchanged service or check only at its next full sync, a minute or more later.
            checks = [{**check, "Notes": RENEWAL} for check in definition["Checks"]]
            self._put(path, {**definition, "Meta": {**service.meta, RENEWAL: "true"}, "Checks": checks})
        self._put(path, definition)

    def _deregister(self, ident: str) -> None:
        self._put(f"agent/service/deregister/{quote(ident, safe='')}", None)
        self.services.pop(ident, None)
        self.closed.discard(ident)

    def _put(self, path: str, value: Any) -> None:
        content = b"" if value is None else json.dumps(value).encode()
        status, body = fetch(
            self.host,
            path,
            method="PUT",
            token=self._token,
            content=content,
            seconds=SECONDS,
            at=self._endpoint,
            trusted=self._trusted,
        )
        if not status:
            raise _UnchangedError(SILENT)
        # A service that is not there needs no removal.
        if status != OK and not (status == NOT_FOUND and value is None):
            raise _UnchangedError(shorten(body.decode("utf-8", "replace")) or f"HTTP {status}")

    def _ask(self, path: str) -> dict[str, Any]:
        answer = ask(self.host, path, token=self._token, seconds=SECONDS, at=self._place)
        if answer.is_refused:
            refusal = api.with_reason("Consul refuses the registrar's token", answer)
            raise RefusedError(refusal if self._token else "Consul requires a token")
        if answer.status >= api.FAILING:
            raise UnansweredError(api.with_reason(f"Consul answers with HTTP {answer.status}", answer))
        if not answer.is_ok or not isinstance(answer.value, dict):
            raise UnansweredError(SILENT)
        # Whoever holds the port may answer anything.
        return {ident: entry for ident, entry in answer.value.items() if isinstance(entry, dict)}


class Synced(NamedTuple):
    """The containers' services in the catalogue, and the IDs of which it would show if it had them.

    ``statuses`` are those of the checks there, by the IDs of their services (empty: of the node). A check with one of
    the statuses ``hiding`` keeps a service out of DNS.
    """

    entries: dict[str, tuple[Any, ...]]
    readable: frozenset[str]
    statuses: dict[str, set[str]]
    hiding: tuple[str, ...]

    def has(self, service: Service) -> bool | None:
        """Return whether the catalogue has the service by its name and address; None if that cannot be read."""
        if service.ident in self.entries:
            return self.entries[service.ident] == service.entry[:3]
        return False if service.ident in self.readable else None

    def status(self, service: Service, at_agent: str) -> str:
        """Return the worst status that DNS goes by, or the one ``at_agent`` if the catalogue does not show it."""
        if service.ident not in self.entries or not self.statuses:
            return at_agent
        statuses = self.statuses.get(service.ident, set()) | self.statuses.get("", set()).intersection(self.hiding)
        return next((each for each in (*FAILING, "passing") if each in statuses), "")


def _read_synced(host: Host, place: Address | None, idents: Collection[str]) -> Synced:
    """Read the catalogue with one token after the other, until one may read the agent's services with these IDs."""
    tokens = list(dict.fromkeys(read_token(host, key) for key in TOKENS))
    answers = (ask(host, "agent/self", token=token, at=place) for token in tokens)
    itself = next((each for each in answers if each.is_ok), Answer(0, None))
    node = itself.text("Config", "NodeName") or host.values["NODE_NAME"] or os.uname().nodename
    # Any server may answer, as for DNS.
    path = f"node/{quote(node, safe='', errors='replace')}?stale"
    statuses: dict[str, set[str]] = {}
    entries: dict[str, tuple[Any, ...]] = {}
    readable: set[str] = set()
    for token in tokens:
        answer = ask(host, f"catalog/{path}", token=token, seconds=SYNCED_SECONDS, at=place)
        services = answer.pick("Services")
        if not answer.is_ok and not answer.is_refused:
            break
        # Consul leaves out what a token may not read, without an error; so does the agent in its own list.
        if not isinstance(services, dict):
            continue
        for ident, entry in services.items():
            if isinstance(entry, dict) and is_of_container(ident, entry):
                entries[ident] = tuple(entry.get(key) for key in ("Service", "Address", "Port"))
        checks = ask(host, f"health/{path}", token=token, seconds=SYNCED_SECONDS, at=place).value if entries else None
        for check in (Answer(OK, each) for each in (checks if isinstance(checks, list) else ())):
            statuses.setdefault(check.text("ServiceID"), set()).add(check.text("Status"))
        listed = ask(host, "agent/services", token=token, at=place).value
        readable.update(listed if isinstance(listed, dict) else ())
        if readable.issuperset(idents):
            break
    hiding = FAILING if itself.pick("DebugConfig", "DNSOnlyPassing") else FAILING[:1]
    return Synced(entries, frozenset(readable), statuses, hiding)
