"""What firewalls do to the packets to our address; drops.py finds it out."""

from __future__ import annotations

from typing import NamedTuple


class Blocked(NamedTuple):
    """Why packets to our address are dropped, and the command that lets them in; empty if nothing drops them.

    ``interface`` is where they come from.
    """

    interface: str = ""
    reason: str = ""
    remedy: str = ""

    @property
    def is_blocked(self) -> bool:
        """Whether a rule drops them."""
        return bool(self.reason)


class Firewall(NamedTuple):
    """What drops the packets of this host itself, and of its containers."""

    host: Blocked = Blocked()
    containers: Blocked = Blocked()
