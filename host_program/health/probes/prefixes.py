"""Find out whether the prefixes of the KV store that need a token are closed, by asking as a container does."""

from __future__ import annotations

from host_program.consul import access, api
from host_program.health.probes.consul import Agent
from host_program.settings import Host
from host_program.system.http import NOT_FOUND, OK


def probe_prefixes(host: Host, agent: Agent) -> tuple[str, ...]:
    """Return the policies whose prefix is open. Consul refuses a denied key whether it exists or not."""
    if not (host.has_our_acls and agent.advertised and agent.leader):
        return ()
    return tuple(
        name
        for name, prefix in access.CLOSING.items()
        if api.ask(host, f"kv/{prefix}?stale", token="", at=agent.place).status in {OK, NOT_FOUND}
    )
