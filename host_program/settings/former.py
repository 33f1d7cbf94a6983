"""Keep a former default on a host where the new one could cause an outage.

The record is one state file for each key, which has the former value. It takes the place of the package's default
until the administrator sets that key, and `check` names the risk for as long.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import TYPE_CHECKING

from host_program import state
from host_program.settings import membership
from host_program.system import changes
from host_program.system.changes import Change

if TYPE_CHECKING:
    from host_program.settings import Host

KEYS = ("CONSUL_ACCESS",)


def choice(host: Host, key: str) -> str:
    """Return the former default that is in effect for a key; empty if there is none."""
    if key in host.lines or host.built_in.keys[key].value or host.member is None:
        return ""
    # A membership without this token is older than the level "keys", or its servers are.
    is_older = not os.path.exists(host.path(membership.path(membership.KEYS_TOKEN)))
    return "open" if is_older else state.FORMER_CHOICE(key).read(host).strip()


def record(host: Host) -> Iterator[Change]:
    """Yield the changes that store the former defaults in effect, and remove the others."""
    for key in KEYS:
        path, value = state.FORMER_CHOICE(key), choice(host, key)
        if value:
            yield from changes.write(host, "settings", path, f"{value}\n".encode())
        else:
            yield from changes.remove(host, "settings", path)
