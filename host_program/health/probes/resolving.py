"""Find the containers whose own name servers do not know Consul's names."""

from __future__ import annotations

from typing import Any

from host_program.dns import resolv_conf
from host_program.health.probes.docker import Docker
from host_program.settings import Host, is_address
from host_program.system import dns_client, netns
from host_program.system.files import read_text
from host_program.system.threads import for_each

# The container can write to the file.
RESOLV_CONF_LIMIT = 65536
AT_ONCE = 25
SECONDS = 5.0


def look(host: Host, engine: Docker, name: str) -> tuple[str, ...]:
    """Return the containers that do not find a name that the host finds; a site's server may forward to Consul."""
    failing: list[str] = []

    def test(container: dict[str, Any]) -> None:
        replies = (dns_client.resolve(server, 53, name) for server in _servers(host, container))
        network = host.path(f"/proc/{container['State']['Pid']}/ns/net")
        is_found = netns.inside(network, lambda: next((each.is_known for each in replies if each), False))
        # The container may have ended meanwhile.
        if is_found is False and netns.inside(network, lambda: True):
            failing.append(str(container["Name"]).lstrip("/"))

    for_each(test, [each for each in engine.described if _servers(host, each)], at_once=AT_ONCE, seconds=SECONDS)
    return tuple(sorted(failing))


def _servers(host: Host, container: dict[str, Any]) -> list[str]:
    """Return the name servers that Docker has chosen for a container; none if ours is among them.

    This reads the file that Docker wrote for the container, because the container's own /etc/resolv.conf may be a pipe
    or a link into the host. In a user-defined network, Docker's own server names ours in a comment of that file.
    """
    mounted = (each.get("Destination") for each in container.get("Mounts") or ())
    if container.get("HostConfig", {}).get("Dns") or "/etc/resolv.conf" in mounted:
        return []
    text = read_text(host.path(str(container.get("ResolvConfPath") or "")), RESOLV_CONF_LIMIT)
    return [] if host.built_in.address in text else list(filter(is_address, resolv_conf.servers(text)))[:3]
