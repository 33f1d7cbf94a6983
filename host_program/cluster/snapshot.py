"""Stream a snapshot of Consul's data from and to this host's agent, and verify one by its own checksums."""

from __future__ import annotations

import contextlib
import hashlib
import json
import tarfile
import zlib
from collections.abc import Iterator
from typing import IO

from host_program.cluster import manage
from host_program.consul import access, account, admin_agent, api, discovery
from host_program.consul.admin import subcommands
from host_program.consul.api import Client
from host_program.consul.config import effective
from host_program.settings import SET, Host
from host_program.system import http
from host_program.system.output import PROGRAM, Failure, shorten
from host_program.system.process import wait_until

# For each part of an answer. Consul is silent while it writes or loads all its data.
SECONDS = 600.0
PART = 1024 * 1024
CATCH_UP_SECONDS = 60
# What the readers of gzip and tar raise for a damaged file.
DAMAGED = (OSError, EOFError, KeyError, ValueError, tarfile.TarError, zlib.error)
NEEDS_TOKEN = f"name a file with a management token: {SET} MANAGEMENT_TOKEN_FILE=FILE"


def is_server(host: Host) -> bool:
    """Return whether Consul is configured as a server."""
    return bool(effective.read(host).get("server"))


def has_leader(host: Host) -> bool:
    """Return whether this host's agent knows a leader."""
    return bool(api.ask(host, "status/leader").text())


def own_api(host: Host) -> Client:
    """Return the API of this host's agent with the management token, or else with the caller's."""
    return Client(host, api.find(host) or discovery.usual(host), manage.token(host) or subcommands.token(()))


def describe(agent: Client) -> api.Answer:
    """Return the agent's description of itself; raise Failure if it gives none."""
    itself = api.require(agent.read("agent/self"))
    if itself.is_refused:
        raise Failure(f"Consul requires a token; {NEEDS_TOKEN}")
    if not itself.is_ok:
        raise Failure(f"Consul does not answer; start it first: systemctl start {agent.host.built_in.consul_unit}")
    return itself


@contextlib.contextmanager
def unblocked(host: Host, path: str) -> Iterator[Client]:
    """Give an API that serves /v1/PATH: that of this host's agent, or of a second one if that blocks it."""
    own = own_api(host)
    if f"/v1/{path}".startswith(tuple(access.blocked_by(own.read("agent/self"), effective.read(host)))):
        with admin_agent.running(host) as agent:
            yield own._replace(place=agent.place)
    else:
        yield own


def download(agent: Client, file: IO[bytes], *, is_stale: bool) -> None:
    """Write a snapshot into a file; a stale one needs no leader."""
    # A follower would fetch the leader's snapshot, and Consul may reset that TLS connection before its end.
    is_local = is_stale or _catch_up(agent)
    with _answer(agent, "GET", "snapshot?stale" if is_local else "snapshot", b"", 0) as parts:
        for part in parts:
            file.write(part)


def _catch_up(agent: Client) -> bool:
    """Write to Raft's log, and return whether the agent is a follower that has applied the log up to there."""
    # The transaction leaves no key, and its answer has its place in the log. The leader needs it too: Raft takes no
    # snapshot while the log's last entry is a change of servers.
    key = f"{PROGRAM}/backup"
    steps = [{"KV": {"Verb": "set", "Key": key, "Value": "MQ=="}}, {"KV": {"Verb": "delete", "Key": key}}]
    status, body = agent.request("PUT", "txn", json.dumps(steps).encode())
    if status != http.OK or agent.read("agent/self").text("Stats", "raft", "state") != "Follower":
        return False
    index = json.loads(body)["Results"][0]["KV"]["ModifyIndex"]

    def has_applied() -> bool:
        raft = agent.read("agent/self").pick("Stats", "raft") or {}
        return int(raft.get("applied_index", 0)) >= index and raft.get("fsm_pending") == "0"

    return wait_until(has_applied, CATCH_UP_SECONDS)


def upload(agent: Client, file: IO[bytes], size: int) -> None:
    """Replace the cluster's data by a snapshot."""
    with _answer(agent, "PUT", "snapshot", file, size):
        pass


@contextlib.contextmanager
def _answer(agent: Client, method: str, path: str, body: IO[bytes] | bytes, size: int) -> Iterator[Iterator[bytes]]:
    host = agent.host
    headers = {"Host": host.built_in.address, "Content-Length": str(size), "X-Consul-Token": agent.token or ""}
    users = account.trusted(host) if agent.token and not host.root else frozenset()
    at, request = agent.place or discovery.usual(host), http.Request(method, f"/v1/{path}", headers, body)
    try:
        with http.opened(at, request, api.SECONDS, users=users, pause=SECONDS) as (status, parts):
            if status != http.OK:
                remedy = f"; {NEEDS_TOKEN}" if status in api.REFUSED else ""
                reason = shorten(next(parts, b"").decode(errors="replace"))
                raise Failure(f"Consul has not accepted {method} /v1/{path}: {reason}{remedy}")
            yield parts
    except http.SilentError as error:
        raise Failure(f"Consul has not answered {method} /v1/{path}: {shorten(str(error))}") from None


def verify(file: IO[bytes]) -> None:
    """Raise one of DAMAGED unless the file is a complete snapshot.

    https://github.com/hashicorp/consul/blob/main/snapshot/archive.go
    """
    found, listed = set(), set()
    with tarfile.open(fileobj=file, mode="r|gz") as parts:
        for entry in parts:
            content = parts.extractfile(entry) if entry.isfile() else None
            if content and entry.name == "SHA256SUMS":
                listed = set(content.read(PART).decode().splitlines())
            elif content:
                digest = hashlib.sha256()
                while part := content.read(PART):
                    digest.update(part)
                found.add(f"{digest.hexdigest()}  {entry.name}")
    if not found or found != listed:
        raise ValueError("the snapshot does not match its checksums")
