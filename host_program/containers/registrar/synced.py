"""Ask the cluster's catalogue for this node's services. DNS answers from there, and the agent may fail to fill it."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from types import MappingProxyType
from typing import Any, NamedTuple
from urllib.parse import quote

from host_program.consul.api import OK, Answer, ask, read_token
from host_program.containers.registrar.contract import Service
from host_program.containers.registrar.forget import is_of_container
from host_program.settings import Host
from host_program.system.http import Address

# It takes one that may read both the node and the service, which a registrar's token may not allow.
TOKENS = ("AGENT_TOKEN_FILE", "DNS_TOKEN_FILE", "REGISTRATOR_TOKEN_FILE")
SECONDS = 2.0
FAILING = ("critical", "warning")


class Synced(NamedTuple):
    """The containers' services in the catalogue, and the IDs of which it would show if it had them.

    ``statuses`` are those of the checks there, by the IDs of their services (empty: of the node). A check with one of
    the statuses ``hiding`` keeps a service out of DNS.
    """

    entries: dict[str, tuple[Any, ...]]
    readable: frozenset[str]
    statuses: Mapping[str, set[str]] = MappingProxyType({})
    hiding: tuple[str, ...] = FAILING[:1]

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


def read(host: Host, place: Address | None, idents: Collection[str]) -> Synced:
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
        answer = ask(host, f"catalog/{path}", token=token, seconds=SECONDS, at=place)
        services = answer.pick("Services")
        if not answer.is_ok and not answer.is_refused:
            break
        # Consul leaves out what a token may not read, without an error; so does the agent in its own list.
        if not isinstance(services, dict):
            continue
        for ident, entry in services.items():
            if isinstance(entry, dict) and is_of_container(ident, entry):
                entries[ident] = tuple(entry.get(key) for key in ("Service", "Address", "Port"))
        checks = ask(host, f"health/{path}", token=token, seconds=SECONDS, at=place).value if entries else None
        for check in (Answer(OK, each) for each in (checks if isinstance(checks, list) else ())):
            statuses.setdefault(check.text("ServiceID"), set()).add(check.text("Status"))
        listed = ask(host, "agent/services", token=token, at=place).value
        readable.update(listed if isinstance(listed, dict) else ())
        if readable.issuperset(idents):
            break
    hiding = FAILING if itself.pick("DebugConfig", "DNSOnlyPassing") else FAILING[:1]
    return Synced(entries, frozenset(readable), statuses, hiding)
