"""Ask the other servers for their leader. A server that is cut off has none, although its cluster may work."""

from __future__ import annotations

from host_program.consul import api
from host_program.consul.config.effective import Effective
from host_program.consul.outage import servers
from host_program.settings import Host
from host_program.system.sockets import is_local


def find_leading(host: Host, config: Effective) -> list[str]:
    """Return the addresses of the Raft peers and configured servers that have a leader now."""
    # Below a prefix, the addresses are those of another host's network.
    if host.root:
        return []
    peers = api.ask(host, "status/peers").value
    addresses = [servers.split_port(str(each))[0] for each in peers] if isinstance(peers, list) else []
    return servers.with_leader(host, config, [each for each in addresses if not is_local(each)])
