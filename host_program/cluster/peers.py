"""Keep the list of the cluster's servers current. A client cannot start unless one of them gives it a certificate."""

from __future__ import annotations

from collections.abc import Iterable

from host_program.cluster import store
from host_program.consul import api, quorum
from host_program.settings import Host, membership


def addresses(host: Host) -> list[str]:
    """Return the addresses of the servers, without ports; empty unless the cluster has a leader."""
    peers = api.ask(host, "status/peers").entries if api.ask(host, "status/leader").text() else []
    return sorted(each.rpartition(":")[0].strip("[]") for each in peers)


def as_text(servers: Iterable[str]) -> str:
    """Return the content of the membership's file."""
    return "".join(f"{each}\n" for each in servers)


def refresh(host: Host) -> bool:
    """Store the present servers, and return whether they have changed."""
    servers = addresses(host)
    if host.member and host.member.is_server:
        quorum.note_server_count(host, len(servers))
    # An agent that joins itself stops trying the others.
    own = api.ask(host, "agent/self").text("Member", "Addr")
    others = as_text(each for each in servers if each != own)
    return bool(servers and own) and store.replace(host, membership.SERVERS, others)
