"""What stands between other hosts and this one's services; paths.py finds it out."""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple


class Port(NamedTuple):
    """Where DNS or gossip sends other hosts. The protocol is empty if the service does not name one."""

    name: str
    address: str
    protocol: str
    number: int
    is_of_consul: bool = False


class Effect(Enum):
    """Whom an obstacle stops."""

    # Every other member of the cluster, or every caller at all.
    ALL = auto()
    # Some members, hosts that are no members, or the connections of Consul itself.
    SOME = auto()
    # A rule that may let the callers pass has a condition that this program does not know.
    UNKNOWN = auto()
    # The connections of this host's containers to other hosts.
    OUTGOING = auto()


class Obstacle(NamedTuple):
    """A setting or rule that stops connections, and the commands that remove it.

    ``subject`` is the service or the bridge, and ``callers`` are the stopped hosts unless that is all of them.
    ``saved`` is the file that needs the same rules for the next boot.
    """

    effect: Effect
    subject: str
    reason: str
    commands: tuple[str, ...]
    saved: str = ""
    callers: tuple[str, ...] = ()
