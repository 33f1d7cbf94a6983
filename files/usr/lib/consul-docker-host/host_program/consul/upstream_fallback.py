"""End the time in which the site's own name servers answer Consul's names, because the agent of this host has joined.

A host without an agent may ask servers of its site that forward Consul's names, and programs on it depend on that. A
new agent answers each name with an error until it has joined, and dnsmasq would take that for the answer. So the
package's installation leaves a mark on such a host. As long as it exists, the script "dnsmasq" leads these names to the
site's servers, and the script "away" keeps questions from the agent and watches for its connection to a server.
"""

from __future__ import annotations

import contextlib
import os

from host_program.consul import api
from host_program.settings import RUN, STATE, Host

MARK = f"{STATE}/site-names"
# The script "away" writes it when the agent is connected to a server.
JOINED = f"{RUN}/joined"
DOMAIN = "consul"


def are_used(host: Host) -> bool:
    """Return whether the site's servers answer Consul's names."""
    return os.path.exists(host.path(MARK))


def end(host: Host) -> None:
    """Remove the mark if the agent has joined, or if its names are others than the site's."""
    if are_used(host) and (host.built_in.domain != DOMAIN or _has_joined(host)):
        with contextlib.suppress(OSError):
            os.unlink(host.path(MARK))


def _has_joined(host: Host) -> bool:
    answer = api.ask(host, "status/leader")
    # An agent may have no API without TLS, and the sandbox of consul-docker-host-late.service reaches none.
    return bool(answer.value) or (not answer.status and os.path.exists(host.path(JOINED)))
