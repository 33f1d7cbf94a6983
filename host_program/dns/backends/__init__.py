"""Make the host's resolver use dnsmasq; each backend has `upstreams`, `domain_servers` and `changes`.

resolvconf needs none: dnsmasq's unit registers it there by "resolver register".
"""

from __future__ import annotations

from typing import NamedTuple

from host_program.dns.blockers import Blocker
from host_program.dns.mode import Decision, Evidence
from host_program.dns.port53 import Port53


class Resolver(NamedTuple):
    """What a backend works with; ``consul_servers`` is the text of state.CONSUL_SERVERS."""

    seen: Evidence
    decision: Decision
    port: Port53
    consul_servers: str
    blockers: list[Blocker]


class Upstreams(NamedTuple):
    """The file in which dnsmasq finds the servers for outside names (empty: its own default), and that file's text."""

    path: str = ""
    text: str = ""
