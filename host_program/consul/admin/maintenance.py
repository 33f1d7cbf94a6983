"""Read and set Consul's maintenance mode, in which a node or a service is not in DNS.

https://developer.hashicorp.com/consul/api-docs/agent#enable-maintenance-mode
"""

from __future__ import annotations

from typing import Any, NamedTuple

from host_program.consul import api
from host_program.settings import Host
from host_program.system.http import Address
from host_program.system.output import PROGRAM, Failure, shorten

# It tells our maintenance from that of others, and Consul stores it.
REASON = f"{PROGRAM} drain"
OF_NODE, OF_SERVICE = "_node_maintenance", "_service_maintenance:"
SECONDS = 15.0


class Maintenance(NamedTuple):
    """The ID of a service that is in maintenance (empty: the whole node), and the reason that was given."""

    service: str
    reason: str

    @property
    def is_ours(self) -> bool:
        """Whether `drain` has set it."""
        return self.reason == REASON

    @property
    def subject(self) -> str:
        """What is in maintenance, for people."""
        return shorten(self.service) or "this host"


def check_id(service: str) -> str:
    """Return the ID of the check by which Consul keeps a service, or with an empty ID the node, out of DNS."""
    return f"{OF_SERVICE}{service}" if service else OF_NODE


def token_key(service: str) -> str:
    """Return the key of the token that may change the maintenance of a service, or with an empty ID of the node."""
    return "REGISTRATOR_TOKEN_FILE" if service else "AGENT_TOKEN_FILE"


def read(host: Host, place: Address | None) -> tuple[Maintenance, ...]:
    """Return what is in maintenance as far as the agent's token may see; raise Failure if the query fails."""
    return among(api.require(api.ask(host, "agent/checks", at=place), is_ok=True).value)


def among(checks: Any) -> tuple[Maintenance, ...]:
    """Return the maintenances among the agent's checks."""
    return tuple(
        Maintenance(ident.partition(":")[2], str(check.get("Notes")))
        for ident, check in (sorted(checks.items()) if isinstance(checks, dict) else ())
        if isinstance(check, dict) and (ident == OF_NODE or ident.startswith(OF_SERVICE))
    )


def switch(host: Host, place: Address | None, service: str, *, is_on: bool) -> None:
    """Begin or end our maintenance of a service, or with an empty ID of the node; raise Failure if Consul refuses."""
    from urllib.parse import quote  # noqa: PLC0415 - `check` only reads, and importing it takes time

    path = f"agent/service/maintenance/{quote(service, safe='')}" if service else "agent/maintenance"
    key = token_key(service)
    query = f"enable={str(is_on).lower()}&reason={quote(REASON)}"
    token = api.read_token(host, key)
    status, body = api.fetch(host, f"{path}?{query}", method="PUT", token=token, seconds=SECONDS, at=place)
    # A container may have ended meanwhile.
    if status not in {api.OK, 404}:
        reason = shorten(body.decode(errors="replace")) or "it timed out"
        remedy = f"set {key} to a token that may write it" if status in api.REFUSED else f"see {PROGRAM} check"
        raise Failure(
            f"Consul has not changed the maintenance of {Maintenance(service, '').subject}: {reason}; {remedy}"
        )
