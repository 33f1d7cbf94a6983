"""Recognise the files of Consul's data directory that this program reads; Consul documents none of them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from host_program.consul.stored import data, keyring
from host_program.settings import Host
from host_program.system.files import read_text

# The directories of registrations, and the field with the definition.
DEFINITIONS = {"services": "Service", "checks": "Check"}
LAST_SEEN = "server_metadata.json"


def unknown(host: Host, place: str) -> list[str]:
    """Return the paths of the files that have another format."""
    tests = {data.SNAPSHOT: data.is_snapshot, keyring.LAN: _is_keyring, LAST_SEEN: _has_last_seen}
    texts = {path: read_text(host.path(f"{place}/{path}")) for path in tests}
    paths = [path for path, text in texts.items() if text and not tests[path](text)]
    paths += [path for path, token in tokens(host, place) if token is None]
    return [f"{place}/{path}" for path in sorted(paths)]


def tokens(host: Host, place: str) -> Iterator[tuple[str, str | None]]:
    """Yield the path of each stored service and check, and its token; None if the format is unknown."""
    for subdirectory, field in DEFINITIONS.items():
        for path, text in data.files(host, place, subdirectory):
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
