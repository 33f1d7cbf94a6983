"""Read and remove files in Consul's data directory."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator

from host_program import state
from host_program.consul.config.agent_config import PACKAGED_UNIT
from host_program.consul.config.effective import Effective
from host_program.settings import Host
from host_program.system.files import read_text

NODE_ID, SNAPSHOT = "node-id", "serf/local.snapshot"
EVENTS = {"alive", "not-alive", "leave", "clock", "event-clock", "query-clock", "coordinate"}


def directory(host: Host, config: Effective) -> str:
    """Return the directory, without the host's prefix; empty if Consul has none."""
    return config.config.text("data_dir") if host.built_in.consul_unit == PACKAGED_UNIT else state.CONSUL_DATA


def members(host: Host, place: str) -> set[str]:
    """Return the names of the members that the agent knew last, with its own."""
    names: dict[str, str] = {}
    # https://github.com/hashicorp/serf/blob/master/serf/snapshot.go
    for line in read_text(host.path(f"{place}/{SNAPSHOT}")).splitlines():
        event, _, rest = line.partition(": ")
        if event == "alive":
            name, _, address = rest.rpartition(" ")
            # A renamed agent is still listed under its former name, at the same address.
            names[address] = name
        elif event == "leave":
            names.clear()
    return set(names.values())


def is_snapshot(text: str) -> bool:
    """Return whether each complete line is one that Serf writes."""
    return all(line.partition(": ")[0] in EVENTS for line in text.split("\n")[:-1])


def may_have_peers(host: Host, place: str) -> bool:
    """Return whether the agent knew other members last, or has stored them in an unknown format."""
    return len(members(host, place)) > 1 or not is_snapshot(read_text(host.path(f"{place}/{SNAPSHOT}")))


def was_server(host: Host, place: str) -> bool:
    """Return whether the agent is or was a server."""
    return os.path.isdir(host.path(f"{place}/raft"))


def files(host: Host, place: str, subdirectory: str) -> Iterator[tuple[str, str]]:
    """Yield the path below the data directory, and the text, of each file of a subdirectory."""
    with contextlib.suppress(OSError):
        for name in os.listdir(host.path(f"{place}/{subdirectory}")):
            yield f"{subdirectory}/{name}", read_text(host.path(f"{place}/{subdirectory}/{name}"))


def remove(host: Host, place: str, path: str) -> None:
    """Remove a file of the directory or of a subdirectory, if it exists; Consul's user may have put a link there."""
    subdirectory, _, name = path.rpartition("/")
    if not place:
        return
    with contextlib.suppress(FileNotFoundError, NotADirectoryError):
        handle = os.open(host.path(f"{place}/{subdirectory}"), os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW)
        try:
            os.unlink(name, dir_fd=handle)
        finally:
            os.close(handle)
