"""Find the settings that are not applied yet."""

from __future__ import annotations

import contextlib
import os

from host_program import state
from host_program.consul.config.effective import KEYS
from host_program.settings import FILE, Host, with_settings

# By the record of a unit's start: the keys that the unit reads only then.
READ_AT_START = {
    state.CONSUL_STARTED: (*KEYS.values(), "HOST_INTERFACE", "OPEN_GOSSIP", "CONSUL_IMAGE"),
    state.DNSMASQ_STARTED: ("UPSTREAMS", "DNS_LISTEN"),
    state.REGISTRAR_STARTED: (
        "REGISTRATOR_ENGINE",
        "REGISTRATOR_IMAGE",
        "REGISTRATOR_OPTIONS",
        "REGISTRATOR_TOKEN_FILE",
        "TAG_LABELS",
    ),
}


def applied(host: Host) -> Host:
    """Return the host with the settings of the last `apply`, which only root can read."""
    is_readable = os.access(host.path(state.SAVED_SETTINGS), os.R_OK)
    text = state.SAVED_SETTINGS.read(host).replace("'\\''", "'")
    return with_settings(host, text) if is_readable else host


def keys(host: Host) -> tuple[str, ...]:
    """Return the keys that differ from the last `apply`, unless their unit has started since the file was changed."""
    found: set[str] = set()
    for record, names in READ_AT_START.items():
        with contextlib.suppress(OSError, ValueError):
            if os.stat(host.path(FILE)).st_mtime > os.stat(host.path(record)).st_mtime:
                before = applied(host).values
                found.update(name for name in names if before[name] != host.values[name])
    return tuple(sorted(found))
