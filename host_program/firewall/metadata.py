"""Decide whether containers reach the cloud's metadata service, whose credentials can read the host's join token.

An upgrade from a release without this rule leaves state.FORMER_CHOICE empty. It then gets the networks that have
containers, which keep their access until the administrator sets the key. Each has its name and its bridge there,
because Docker gives a network another bridge when it is created again.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, NamedTuple

from host_program import state
from host_program.firewall import bridges, interfaces
from host_program.settings import Host
from host_program.system import changes, docker
from host_program.system.process import have

KEY = "CLOUD_METADATA"
FORMER = state.FORMER_CHOICE(KEY)
SECONDS = 2.0


class Metadata(NamedTuple):
    """Whether the service is closed, and the name and the bridge of each network that reaches it all the same."""

    is_metadata_closed: bool = False
    kept_networks: tuple[tuple[str, str], ...] = ()


def observe(host: Host, network: interfaces.Network) -> Metadata:
    """Read only files, so that every user and every unit comes to the same rules."""
    if not _is_closed_by_default(host):
        return Metadata(host.values[KEY] == "closed")
    kept = _recorded(host)
    if kept is None:
        return Metadata(kept_networks=(("any network", ""),))
    present = {each.name for each in network.interfaces.values()}
    return Metadata(is_metadata_closed=True, kept_networks=tuple(each for each in kept.items() if each[1] in present))


def record(host: Host) -> Iterator[changes.Change]:
    """Yield the change that brings the kept networks up to date. It must precede the start of a new application."""
    if not FORMER.exists(host) or host.problems:
        return
    kept = _find_kept(host) if _is_closed_by_default(host) else {}
    if kept:
        yield from changes.optional(changes.write(host, "guard", FORMER, json.dumps(kept, sort_keys=True).encode()))
    elif kept is not None:
        yield from changes.optional(changes.remove(host, "guard", FORMER))


def _is_closed_by_default(host: Host) -> bool:
    return host.values[KEY] == "auto" and bool(host.values["JOIN_TOKEN_COMMAND"])


def _recorded(host: Host) -> dict[str, str] | None:
    """Return the bridge of each kept network; None if they are not known yet."""
    try:
        return dict(json.loads(FORMER.read(host))) if FORMER.exists(host) else {}
    except ValueError:
        return None


def _find_kept(host: Host) -> dict[str, str] | None:
    """Return the same as it is now; None while Docker does not answer."""
    networks = _ask_docker(host, '/networks?filters={"driver":["bridge"]}')
    if networks is None:
        return None
    of_docker = {
        each["Name"]: (each.get("Options") or {}).get(docker.BRIDGE_NAME) or f"br-{each['Id'][:12]}"
        for each in networks
    }
    if (kept := _recorded(host)) is not None:
        return {name: of_docker.get(name, bridge) for name, bridge in kept.items()}
    # A stopped container may be a job, or be about to start after a boot.
    containers = _ask_docker(host, "/containers/json?all=1")
    if containers is None:
        return None
    used = {name for each in containers for name in (each.get("NetworkSettings") or {}).get("Networks") or ()}
    kept = {name: bridge for name, bridge in of_docker.items() if name in used}
    present, _ = bridges.survey(interfaces.observe(), host.built_in.interface)
    return {**kept, **{each.name: each.name for each in present if each.ports and each.name not in kept.values()}}


def _ask_docker(host: Host, path: str) -> list[dict[str, Any]] | None:
    if not have("docker"):
        return []
    answer = docker.ask_socket(host, path, seconds=SECONDS) if docker.may_ask() else None
    return answer if isinstance(answer, list) else None
