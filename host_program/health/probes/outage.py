"""Ask the servers directly if a client reaches none: its log tells of its last try, which may be minutes old."""

from __future__ import annotations

from functools import partial
from typing import NamedTuple

from host_program import state
from host_program.consul.config.effective import Effective
from host_program.settings import Host
from host_program.system.http import with_port
from host_program.system.threads import start_thread


class Outage(NamedTuple):
    """The servers' RPC endpoints that were ``asked``, and whether one accepts connections now.

    ``leading`` is a server that has a leader, and ``has_gossip`` whether an agent could join there.
    ``is_watched``: the package restarts the agent once a leader is reachable, which it has if ``was_restarted``.
    ``unknown`` describes an answer that does not show whether a server has a leader.
    """

    asked: tuple[str, ...] = ()
    is_listening: bool = False
    leading: str = ""
    has_gossip: bool = False
    is_watched: bool = False
    was_restarted: bool = False
    unknown: str = ""


def probe_outage(host: Host, config: Effective) -> Outage | None:
    """Return what the servers answer; None if this host knows the address of none."""
    from host_program.consul.outage import lookout, servers  # noqa: PLC0415 - a healthy host does not need them
    from host_program.consul.quorum import is_listening  # noqa: PLC0415

    # What a cloud or a template yields is not known here.
    entries = [each for each in servers.entries(host, config) if "provider=" not in each and "{{" not in each]
    addresses = [servers.split_port(each)[0] for each in entries]
    if host.root or not addresses:
        return None
    port = config.config.number("ports.server", 8300)
    asked = tuple(dict.fromkeys(with_port(each, port) for each in addresses))
    probes = [start_thread(partial(is_listening, each)) for each in asked]
    found = servers.survey(host, config)
    leading = found.leading
    joinable = next((each for each in leading if servers.accepts_gossip(host, config, each)), "")
    return Outage(
        asked=asked,
        is_listening=any(probe.result() for probe in probes),
        leading=joinable or "".join(leading[:1]),
        has_gossip=bool(joinable),
        is_watched=lookout.is_watched(host),
        was_restarted=bool(state.CONSUL_OUTAGE.read(host)),
        unknown=found.doubt,
    )
