"""What Traefik's Docker provider knows of a container besides its labels, and how another host reaches it."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from collections.abc import Sequence
from typing import Any, NamedTuple

from host_program.containers.registrar.keys import image_name, read_labels, read_settings
from host_program.containers.registrar.options import Publisher
from host_program.containers.registrar.ports import Port, find_ports, network_owner, open_address, split_ports

# The loopback, and Docker's default bridge.
LOCAL_NETWORKS = ("127.0.0.0/8", "::1/128", "172.17.0.0/16")
LOCAL_DOMAINS = ("localhost", "docker.internal", "containers.internal")
COMPOSE = "com.docker.compose."


class Origin(NamedTuple):
    """A container as a server of Traefik.

    Without labels for them, the Docker provider takes the port ``lowest`` (0: none), and calls service and router
    ``name``. ``aliases`` are the container's own names and addresses. Other hosts reach all its ports at ``open_at``,
    if that is set, but must not use the ``ignored`` ones. If it uses the network of the container ``owner``, the ports
    ``shared`` are published there.
    """

    lowest: int = 0
    name: str = ""
    aliases: frozenset[str] = frozenset()
    networks: tuple[str, ...] = LOCAL_NETWORKS
    domains: tuple[str, ...] = LOCAL_DOMAINS
    open_at: str = ""
    ignored: frozenset[tuple[int, str]] = frozenset()
    owner: str = ""
    shared: tuple[Port, ...] = ()
    is_traefik: bool = False

    def is_local(self, host: str) -> bool:
        """Return whether a name or an address means something else on another host."""
        with contextlib.suppress(ValueError):
            address = ipaddress.ip_address(host)
            return any(address in ipaddress.ip_network(each, strict=False) for each in self.networks)
        return "." not in host or host in self.aliases or host.endswith(tuple(f".{each}" for each in self.domains))

    def how_to_publish(self, port: str) -> str:
        """Return the remedy for a port that other hosts do not reach."""
        if self.ignored.intersection(split_ports([port])):
            return f"SERVICE_IGNORE or -explicit leaves it out; set SERVICE_{port.partition('/')[0]}_NAME instead"
        service = f"the Compose service of {self.owner}, whose network it uses" if self.owner else "its Compose service"
        return f'add ports: ["{port}"] to {service}, or --publish {port}'


def is_traefik(container: dict[str, Any]) -> bool:
    """Return whether the container is Traefik itself."""
    title = read_labels(container).get("org.opencontainers.image.title", "")
    return "traefik" in {image_name(container), title.lower(), str(container.get("Path")).rpartition("/")[2]}


def of_traefik(container: dict[str, Any]) -> Origin:
    """Return Traefik's own container, which is not published: its labels mean what they say, and it reaches itself."""
    return Origin(_lowest(container), _default_name(container), open_at="127.0.0.1", is_traefik=True)


def of_server(
    container: dict[str, Any], owner: dict[str, Any] | None, publisher: Publisher, ignored: Sequence[Port]
) -> Origin:
    """Return another container; ``owner`` is the one whose network it uses."""
    networked = owner or container
    settings = read_settings(networked)
    networks = {
        name: each or {} for name, each in ((networked.get("NetworkSettings") or {}).get("Networks") or {}).items()
    }
    open_at = open_address(networked, settings, publisher)
    own = [_name(networked), read_labels(networked).get(f"{COMPOSE}service")]
    for each in networks.values():
        own += [each.get("IPAddress"), *(each.get("Aliases") or ()), *(each.get("DNSNames") or ())]
    subnets = [
        f"{each['IPAddress']}/{each.get('IPPrefixLen') or 32}" for each in networks.values() if each.get("IPAddress")
    ]
    return Origin(
        _lowest(container),
        _default_name(container),
        frozenset(name.lower() for name in own if name),
        # A network in which containers are published by their own addresses is routed.
        (*LOCAL_NETWORKS, *(() if open_at else subnets)),
        (*LOCAL_DOMAINS, *(name.lower() for name in networks)),
        open_at,
        frozenset(port[:2] for port in ignored),
        _name(owner) if owner else network_owner(container)[:12],
        tuple(port for port in find_ports(owner, settings, publisher) if not port.reason) if owner else (),
    )


def _name(container: dict[str, Any]) -> str:
    return str(container.get("Name") or "").lstrip("/")


def _lowest(container: dict[str, Any]) -> int:
    """Return the lowest exposed port of any protocol; Docker lists none in a network that is not the container's."""
    names = list((container.get("NetworkSettings") or {}).get("Ports") or ())
    if not network_owner(container) and (container.get("HostConfig") or {}).get("NetworkMode") != "host":
        names += (container.get("Config") or {}).get("ExposedPorts") or ()
    return min((number for number, _ in split_ports(names)), default=0)


def _default_name(container: dict[str, Any]) -> str:
    labels = read_labels(container)
    parts = [labels.get(f"{COMPOSE}{key}", "") for key in ("service", "project")]
    return normalize("_".join(parts) if all(parts) else _name(container))


def normalize(name: str) -> str:
    """Return a name as Traefik uses it for a default service and in a default rule."""
    return "-".join(re.findall(r"[^\W_]+", name))
