"""Read and correct Consul's data directory: members, keyring and registrations. Consul documents none of its files."""

from __future__ import annotations

import contextlib
import json
import os
import stat
from collections.abc import Iterator, Mapping
from typing import Any

from host_program import state
from host_program.consul.config.effective import Effective
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.settings import Host
from host_program.system.files import read_text

NODE_ID, SNAPSHOT = "node-id", "serf/local.snapshot"
EVENTS = {"alive", "not-alive", "leave", "clock", "event-clock", "query-clock", "coordinate"}
LAN_KEYRING, WAN_KEYRING = "serf/local.keyring", "serf/remote.keyring"
# The directories of registrations, and the field with the definition.
DEFINITIONS = {"services": "Service", "checks": "Check"}
LAST_SEEN = "server_metadata.json"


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


def read_keyring(host: Host, config: Effective) -> list[str]:
    """Return the keys, first the one that the agent sends with; empty if it stores none."""
    place = directory(host, config)
    if not place or config.get("disable_keyring_file") is True:
        return []
    text = read_text(host.path(f"{place}/{LAN_KEYRING}"))
    return list(json.loads(text)) if _is_keyring(text) else []


def prepare_keyring(host: Host, config: Effective) -> None:
    """Let a member start with its own key alone, unless the cluster has that key and sends with another one.

    During a rotation the cluster sends with a key that a member's own file does not have yet. Its stored keyring has
    that key, so the member can restart. At any other time the file decides, as on hosts that store no keyring.
    """
    if config.config.text("encrypt") not in read_keyring(host, config)[1:]:
        discard_keyring(host, config)


def discard_keyring(host: Host, config: Effective) -> None:
    """Remove a member's stored keyring."""
    for path in (LAN_KEYRING, WAN_KEYRING) if host.member else ():
        remove(host, directory(host, config), path)


def find_unknown_formats(host: Host, place: str) -> list[str]:
    """Return the paths of the files that have another format."""
    tests = {SNAPSHOT: is_snapshot, LAN_KEYRING: _is_keyring, LAST_SEEN: _has_last_seen}
    texts = {path: read_text(host.path(f"{place}/{path}")) for path in tests}
    paths = [path for path, text in texts.items() if text and not tests[path](text)]
    paths += [path for path, token in registered_tokens(host, place) if token is None]
    return [f"{place}/{path}" for path in sorted(paths)]


def registered_tokens(host: Host, place: str) -> Iterator[tuple[str, str | None]]:
    """Yield the path of each stored service and check, and its token; None if the format is unknown."""
    for subdirectory, field in DEFINITIONS.items():
        for path, text in files(host, place, subdirectory):
            # The agent writes a temporary file first, and removes an empty one at its start.
            if text and not path.endswith("tmp"):
                is_known = isinstance(stored := _parse(text), dict) and isinstance(stored.get(field), dict)
                yield path, stored["Token"] if is_known and isinstance(stored.get("Token"), str) else None


def _is_keyring(text: str) -> bool:
    return isinstance(keys := _parse(text), list) and all(isinstance(each, str) for each in keys)


def _has_last_seen(text: str) -> bool:
    return isinstance(stored := _parse(text), dict) and isinstance(stored.get("last_seen_unix"), int)


def _parse(text: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def replace_tokens(host: Host, place: str, replacements: Mapping[str, str]) -> list[str]:
    """Give each stored registration with one of the former tokens its replacement; return those that may keep one.

    The agent writes each registration into the catalogue with the token that it came with, also the default token. Once
    that token is deleted, the catalogue would keep the last state of a dead service. No API shows or changes that
    token, and the agent reads the files at its next reload.
    """
    for path, token in registered_tokens(host, place):
        if token in replacements:
            # The agent may remove or replace a file at any time, so only the result counts.
            with contextlib.suppress(FileNotFoundError, ValueError, KeyError, TypeError, RecursionError):
                _replace_token(host.path(f"{place}/{path}"), replacements)
    kept = {None, *(former for former, new in replacements.items() if former != new)}
    return sorted(f"{place}/{path}" for path, token in registered_tokens(host, place) if token in kept)


def _replace_token(path: str, replacements: Mapping[str, str]) -> None:
    """Write in place, so that a newer file of the agent stays; Consul's user may have put a link there."""
    directory = os.open(os.path.dirname(path), os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        handle = os.open(os.path.basename(path), os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=directory)
    finally:
        os.close(directory)
    with open(handle, "r+b", buffering=0) as file:
        status = os.fstat(handle)
        if not stat.S_ISREG(status.st_mode) or status.st_nlink != 1:
            return
        text = file.read().decode()
        former = json.loads(text)["Token"]
        new = replacements[former]
        # The field is before or after the definition, in which a tag must not receive the new token.
        for changed in (text.replace(former, new, 1), new.join(text.rsplit(former, 1))):
            if json.loads(changed)["Token"] == new:
                file.seek(0)
                file.truncate(file.write(changed.encode()))
                os.fsync(handle)
                return
