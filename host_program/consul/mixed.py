"""Compare the versions of Consul that a cluster's members announce by gossip. No client may be newer than a server."""

from __future__ import annotations

import re
from collections import Counter
from typing import Any, NamedTuple

from host_program.consul.api import ALIVE
from host_program.system.output import shorten

NAMES_SHOWN = 3


class Agent(NamedTuple):
    """A member that is alive, and the numbers of its release."""

    name: str
    release: tuple[int, ...]
    is_server: bool

    @property
    def version(self) -> str:
        """The release as people write it."""
        return ".".join(map(str, self.release))


class Newer(NamedTuple):
    """The clients that are newer than the oldest server, the newest first."""

    clients: tuple[Agent, ...]
    server: Agent

    @property
    def is_other_series(self) -> bool:
        """Whether they differ by more than fixes."""
        return self.clients[0].release[:2] != self.server.release[:2]

    def __str__(self) -> str:
        named = ", ".join(f"{each.name} ({each.version})" for each in self.clients[:NAMES_SHOWN])
        more = f" and {len(self.clients) - NAMES_SHOWN} more" if len(self.clients) > NAMES_SHOWN else ""
        subject = f"the clients {named}{more} have" if len(self.clients) > 1 else f"the client {named} has"
        return f"{subject} a newer Consul than the server {self.server.name} ({self.server.version})"


def agents(members: Any) -> list[Agent]:
    """Return those of /v1/agent/members that are alive and announce a version."""
    found = []
    for member in members if isinstance(members, list) else ():
        tags = member.get("Tags") if isinstance(member, dict) and member.get("Status") == ALIVE else None
        if isinstance(tags, dict) and (build := re.match(r"(\d{1,4})\.(\d{1,4})\.(\d{1,4})", str(tags.get("build")))):
            release = tuple(map(int, build.groups()))
            found.append(Agent(shorten(str(member.get("Name"))), release, tags.get("role") == "consul"))
    return found


def newer_clients(alive: list[Agent]) -> Newer | None:
    """Return the clients that are newer than a server; None if there is none."""
    oldest = min((each for each in alive if each.is_server), key=lambda each: (each.release, each.name), default=None)
    if oldest is None:
        return None
    clients = sorted(each for each in alive if not each.is_server and each.release > oldest.release)
    return Newer(tuple(sorted(clients, key=lambda each: each.release, reverse=True)), oldest) if clients else None


def summary(alive: list[Agent]) -> str:
    """Return how many servers and clients have each release; empty if all have the same."""
    releases = sorted({each.release: each.version for each in alive}.items())
    counts = Counter((each.release, "server" if each.is_server else "client") for each in alive)

    def roles(release: tuple[int, ...]) -> str:
        numbers = ((counts[release, role], role) for role in ("server", "client"))
        return " and ".join(f"{number} {role}{'s' if number > 1 else ''}" for number, role in numbers if number)

    return ", ".join(f"{version} on {roles(release)}" for release, version in releases) if len(releases) > 1 else ""
