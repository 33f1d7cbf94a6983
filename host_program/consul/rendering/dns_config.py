"""Decide the settings of Consul's DNS: the agent's cache, and its recursors.

https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/dns
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from host_program.consul import access
from host_program.consul.rendering import recursors
from host_program.dns import dnsmasq_conf
from host_program.settings import Host

# The servers push changes of services and nodes to the cache. Only prepared queries expire, and without an age they
# would be kept for days. An age below the time of one look-up would never be met.
CACHE = {"use_cache": True, "cache_max_age": "10ms"}
# With one of these set to false the agent gets no cache. A cache always reads stale data; without streaming,
# concurrent queries shuffle one shared list, which loses instances.
CACHE_NEEDS = ("dns_config.allow_stale", "use_streaming_backend", "rpc.enable_streaming")


def find_recursors(host: Host, merged: Mapping[str, Any]) -> list[str]:
    """Return the recursors for a new agent; ``merged`` are the administrator's values over the package's."""
    # Consul appends lists, so ours would come before the administrator's.
    if "recursors" in merged or not _is_private(host, merged):
        return []
    return recursors.choose(host, merged, dnsmasq_conf.read(host))


def document(host: Host, merged: Mapping[str, Any], servers: list[str], *, is_server: bool) -> dict[str, Any]:
    """Return the settings of a new agent whose recursors are ``servers``."""
    # A server has the catalogue itself.
    cache = {"dns_config": CACHE} if not is_server and _may_cache(host, merged) else {}
    return {**cache, "recursors": servers} if servers else cache


def _may_cache(host: Host, given: Mapping[str, Any]) -> bool:
    # Without servers a query waits for the cache, instead of failing at once.
    has_servers = bool(host.member or host.values["RETRY_JOIN"] or given.get("retry_join"))
    # Each name in the cache takes memory on the servers, which containers that get only DNS must not fill.
    is_trusting = host.values["CONSUL_ACCESS"] != access.NAMES_ONLY
    return has_servers and is_trusting and not any(given.get(key) is False for key in CACHE_NEEDS)


def _is_private(host: Host, given: Mapping[str, Any]) -> bool:
    """Return whether only this host reaches Consul's DNS, which resolves every name for everybody with recursors."""
    addresses = str(given.get("addresses.dns") or given.get("client_addr") or "").split()
    is_local = all(address.startswith("127.") or address in {host.built_in.address, "::1"} for address in addresses)
    # At port 53 dnsmasq may ask Consul for all names.
    return is_local and given.get("ports.dns") != 53
