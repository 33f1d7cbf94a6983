"""Make the cluster forget a member that leaves for good.

Gossip lists it as "left" for a day, just like a client that was shut down, and a rotation waits for those. A client
has no right to prune a member. So a temporary agent takes the name for a moment, and is forgotten as all of them are.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

from host_program.cluster import local
from host_program.consul import admin_agent
from host_program.consul.config import effective
from host_program.settings import Host
from host_program.system.output import PROGRAM, Failure, warn

# Gossip drops the news of a member's arrival as soon as it has that of its departure, and only the first has the tags.
SPREAD_SECONDS = 2


@contextmanager
def forgotten(host: Host, name: str) -> Iterator[None]:
    """Remove this host's node from the list of members, after the block has let its running agent leave."""
    if not host.member:
        yield
        return
    with admin_agent.own_directory(host) as directory:
        # Only the running agent knows the servers.
        document = admin_agent.configuration(host, effective.read(host), directory, admin_agent.server_addresses(host))
        yield
        local.consul(host, "stop")
        try:
            with admin_agent.started(host, directory, {**document, "node_name": name}) as process:
                admin_agent.wait_for_cluster(host, f"{directory}/http.sock", process, f"{directory}/log")
                time.sleep(SPREAD_SECONDS)
        except Failure as failure:
            warn(str(failure))
            warn_of_listing(host, name)


def warn_of_listing(host: Host, name: str) -> None:
    """Say how to remove a member that could not tell its cluster."""
    if host.member:
        prune = f"{PROGRAM} consul force-leave -prune {name or 'NODE'}"
        warn(f"the cluster may still list this host, and rotate would wait for it; on a server, run: {prune}")
