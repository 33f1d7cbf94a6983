"""Mark a client as disposable, and recognise such members, also after they are gone.

The mark is the time after which the others forget the member. Gossip carries it as a tag, whereas the catalogue loses
a node's metadata when the node leaves. Consul refuses the setting on a server.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

KEY, SETTING, TAG = "DISPOSABLE", "advertise_reconnect_timeout", "rc_tm"
# Written as Go prints it in the tag. The odd second tells it from a timeout that an administrator has chosen.
TIMEOUT = "10m1s"
# That of an agent which lives as long as one command.
TEMPORARY_TIMEOUT = "10s"


def is_marked(member: Mapping[str, Any]) -> bool:
    """Return whether nobody expects an entry of /v1/agent/members to come back once it is gone."""
    tags = member.get("Tags")
    return isinstance(tags, dict) and tags.get(TAG) in (TIMEOUT, TEMPORARY_TIMEOUT)
