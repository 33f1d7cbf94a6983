"""Know whether a deploy has replaced this host for an application with data, also while the host was down.

The deploy writes its record on the hosts that answer. They copy the replacements into one key of Consul, where a host
that returns finds its own. Each replacement has a number that only grows, so an old backup of Consul undoes nothing.
"""

from __future__ import annotations

import contextlib
import json
from typing import Any

from host_program import state
from host_program.consul import api
from host_program.containers.registrar.catalogue import SERVERS_SECONDS
from host_program.settings import Host
from host_program.settings.shipped import read_index
from host_program.system.files import replace_file
from host_program.system.http import NOT_FOUND
from host_program.system.output import PROGRAM, Failure

KEY = f"kv/{PROGRAM}/replaced"


def is_replaced(host: Host, name: str) -> bool:
    """Return whether the application has gone on without this host, and nobody has chosen the host again since."""
    own = _own_id(host)
    holdings = (each for each in _holdings(host) if each["application"] == name and own in each["holders"].values())
    chosen = max([int(state.DATA_ACCEPTED(name).read(host) or 0), *(each["number"] for each in holdings)])
    return _known(host).get(f"{name} {own}", 0) > chosen and not read_index(host).get(name, {}).get("data_per_host")


def accept(host: Host, name: str) -> None:
    """Choose this host for an application, whatever has replaced it so far."""
    exchange(host)
    if number := _known(host).get(f"{name} {_own_id(host)}"):
        replace_file(host.path(state.DATA_ACCEPTED(name)), str(number).encode())


def exchange(host: Host) -> bool:
    """Give Consul and this host the replacements that the other one knows; return False if no server has answered."""
    if not _own_id(host):
        return True
    token = api.read_token(host, "REGISTRATOR_TOKEN_FILE")
    client = api.Client(host, token=token, seconds=SERVERS_SECONDS)
    answer = client.ask(f"{KEY}?raw&stale")
    if not answer.is_ok and answer.status != NOT_FOUND:
        # A cluster whose policy does not allow the key has no record.
        return answer.is_refused
    known = _known(host)
    merged = _merge(known, answer.value)
    if merged != known:
        with contextlib.suppress(Failure):
            replace_file(host.path(state.REPLACED), json.dumps(merged).encode())
    if merged and merged != answer.value:
        client.request("PUT", KEY, json.dumps(merged).encode())
    return True


def _own_id(host: Host) -> str:
    return state.DATA_ID.read(host).strip()


def _holdings(host: Host) -> list[dict[str, Any]]:
    return list(state.DEPLOY_RECORD.read_object(host).get("data", ()))


def _known(host: Host) -> dict[str, int]:
    """Return the number of each replacement, by the application's name and the host's ID."""
    recorded = {
        f"{each['application']} {ident}": number
        for each in _holdings(host)
        for ident, number in each.get("replaced", {}).items()
    }
    return _merge(recorded, state.REPLACED.read_object(host))


def _merge(known: dict[str, int], other: object) -> dict[str, int]:
    """Return the higher number of each entry. Without ACLs, any container can write nonsense into the key."""
    entries = other.items() if isinstance(other, dict) else ()
    return known | {key: number for key, number in entries if isinstance(number, int) and number > known.get(key, 0)}
