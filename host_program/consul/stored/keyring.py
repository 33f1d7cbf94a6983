"""Read the keyring that Consul stores on a member of a cluster of `init`, and decide whether a start uses it.

During a rotation the cluster sends with a key that a member's own file does not have yet. Its stored keyring has that
key, so the member can restart. At any other time the file decides, as on hosts that store no keyring.
"""

from __future__ import annotations

import json

from host_program.consul.config.effective import Effective
from host_program.consul.stored import data
from host_program.settings import Host
from host_program.system.files import read_text

LAN, WAN = "serf/local.keyring", "serf/remote.keyring"


def read_keyring(host: Host, config: Effective) -> list[str]:
    """Return the keys, first the one that the agent sends with; empty if it stores none."""
    place = data.directory(host, config)
    if not place or config.get("disable_keyring_file") is True:
        return []
    try:
        keys = json.loads(read_text(host.path(f"{place}/{LAN}")))
    except (ValueError, RecursionError):
        return []
    return keys if isinstance(keys, list) and all(isinstance(each, str) for each in keys) else []


def prepare_start(host: Host, config: Effective) -> None:
    """Let a member start with its own key alone, unless the cluster has that key and sends with another one."""
    if config.config.text("encrypt") not in read_keyring(host, config)[1:]:
        discard(host, config)


def discard(host: Host, config: Effective) -> None:
    """Remove a member's stored keyring."""
    for path in (LAN, WAN) if host.member else ():
        data.remove(host, data.directory(host, config), path)
