"""End the time in which the site's own name servers answer Consul's names, because the agent of this host has joined.

A host without an agent may ask servers of its site that forward Consul's names, and programs on it depend on that. A
new agent answers each name with an error until it has joined, and dnsmasq would take that for the answer. So the
package's installation leaves a marker file on such a host. As long as it exists, dnsmasq forwards these names to the
site's servers, and queries are kept from the agent until it is connected to a server.
"""

from __future__ import annotations

from host_program import state
from host_program.consul import api
from host_program.settings import Host

DOMAIN = "consul"


def are_used(host: Host) -> bool:
    """Return whether the site's servers answer Consul's names."""
    return state.UPSTREAM_FALLBACK.exists(host)


def is_over(host: Host) -> bool:
    """Return whether the marker file is to go: the agent has joined, or its names are others than the site's."""
    return are_used(host) and (host.built_in.domain != DOMAIN or _has_joined(host))


def _has_joined(host: Host) -> bool:
    answer = api.ask(host, "status/leader")
    # An agent may have no API without TLS, and the sandbox of consul-docker-host-late.service reaches none.
    return bool(answer.value) or (not answer.status and state.JOINED.exists(host))
