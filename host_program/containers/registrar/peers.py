"""Ask the cluster whether a service has another instance that serves."""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

from host_program.consul.api import Answer
from host_program.containers.registrar.catalogue import Catalogue
from host_program.containers.registrar.contract import CLOSED, CONTAINER, Service, fold
from host_program.system.http import SERVER_ERROR

SERVES, UNKNOWN = "another instance serves", "the cluster does not say whether another instance serves"
# With more containers than this, the list of all names comes first, and spares the requests for new ones.
FEW = 2


class Peers:
    """The cluster's answers for one look at so many containers.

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
