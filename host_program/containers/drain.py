"""Find out what a drain takes out of DNS, and what the catalogue shows of it."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any, NamedTuple
from urllib.parse import quote

from host_program.consul import api
from host_program.consul.admin import maintenance
from host_program.containers.registrar import UnansweredError, engine
from host_program.containers.registrar.contract import CONTAINER
from host_program.containers.registrar.forget import is_of_container
from host_program.settings import Host
from host_program.system.http import Address
from host_program.system.output import PROGRAM, Failure, shorten, warn
from host_program.system.process import wait_until

CATALOGUE_SECONDS = 30.0
PAUSE = 0.1
# Docker's own short form of an ID, and the least of it that is taken for one.
ID_LENGTH, SHORTEST_ID = 12, 4


class Node(NamedTuple):
    """The local agent: where it answers, its description of itself, and its services by their IDs."""

    host: Host
    place: Address | None
    itself: api.Answer
    services: dict[str, Any]

    @property
    def name(self) -> str:
        """The node's name."""
        return self.itself.text("Config", "NodeName")

    def ask(self, path: str) -> list[Any] | None:
        """Return a list of the catalogue; None if it cannot be read."""
        value = api.ask(self.host, path, at=self.place).value
        return value if isinstance(value, list) else None


def read_node(host: Host) -> Node:
    """Ask the agent; raise Failure if it does not describe itself."""
    place = api.find(host)
    itself, services = (api.require(api.ask(host, path, at=place)) for path in ("agent/self", "agent/services"))
    if not itself.is_ok or not isinstance(services.value, dict):
        reason = "refuses the agent's token" if itself.is_refused else "does not answer"
        raise Failure(f"Consul {reason}, and nothing is changed; see {PROGRAM} check")
    return Node(host, place, itself, services.value)


def services_of(node: Node, containers: Sequence[str]) -> list[str]:
    """Return the IDs of the services of containers that are given by name or ID; raise Failure if one has none."""
    try:
        running = {} if engine.is_stopped(node.host) else engine.running(node.host)
    except UnansweredError as error:
        raise Failure(f"{error}, and nothing is changed; see {PROGRAM} check") from None
    found: list[str] = []
    for given in containers:
        named = [ident for ident, each in running.items() if each.name == given]
        named = named or [ident for ident in running if len(given) >= SHORTEST_ID and ident.startswith(given)]
        own = own_services(node, named[0], running[named[0]].name) if len(named) == 1 else []
        if not own:
            reason = "has no service" if len(named) == 1 else "is not the name or ID of one running container"
            raise Failure(f"{shorten(given)} {reason}, and nothing is changed; see {PROGRAM} services")
        found += own
    return sorted(set(found))


def own_services(node: Node, container: str, name: str) -> list[str]:
    """Return the IDs of the services of the container with this ID and name."""
    return [ident for ident, service in node.services.items() if _belongs(ident, service, container, name)]


def _belongs(ident: str, service: Any, container: str, name: str) -> bool:
    mark = (service.get("Meta") or {}).get(CONTAINER)
    return bool(mark == container[:ID_LENGTH] if mark else is_of_container(ident, service) and f":{name}:" in ident)


def last_instances(node: Node, idents: Collection[str]) -> list[str]:
    """Return the names that are in DNS now, and would not be without these services; also if that is unknown."""

    def is_last(name: str) -> bool:
        answer = api.ask(node.host, f"health/service/{quote(name, safe='')}?stale", at=node.place)
        if not isinstance(entries := answer.value, list):
            warn(f"the other instances of {shorten(name)} are unknown: {api.describe_failure(answer)}")
            return True
        healthy = [each for each in entries if all(check["Status"] != "critical" for check in each["Checks"])]
        return bool(healthy) and all(
            each["Node"]["Node"] == node.name and each["Service"]["ID"] in idents for each in healthy
        )

    return sorted(filter(is_last, {str(node.services[ident].get("Service")) for ident in idents}))


def wait_for_catalogue(node: Node, idents: Collection[str], *, is_on: bool) -> None:
    """Wait until the catalogue has, or lacks, the maintenance of these services; an empty ID stands for the node."""

    def is_shown() -> bool:
        # A container that has ended meanwhile takes its maintenance with it.
        at_agent = {each.service for each in maintenance.read(node.host, node.place)} if is_on else idents
        wanted = {maintenance.check_id(ident) for ident in idents if not ident or ident in at_agent}
        checks = node.ask(f"health/node/{quote(node.name, safe='')}")
        shown = wanted.intersection(each["CheckID"] for each in checks or ())
        return checks is not None and shown == (wanted if is_on else set())

    if not wait_until(is_shown, CATALOGUE_SECONDS, PAUSE):
        raise Failure(f"the agent has the change, but the catalog and DNS do not yet; see {PROGRAM} check")
