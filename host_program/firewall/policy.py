"""Decide what the guard allows, from the settings and the facts. Nothing here reads the host."""

from __future__ import annotations

from typing import NamedTuple

from host_program.consul import access
from host_program.firewall.bridges import Bridges, as_number, classify
from host_program.firewall.consul_user import ConsulUser
from host_program.firewall.facts import PUBLISHED_SECONDS, Facts, Kernel
from host_program.firewall.metadata import Metadata
from host_program.firewall.port_facts import PortFacts
from host_program.settings import Host


class Policy(NamedTuple):
    """All that the rules depend on; rules.py says what each value does."""

    address: str
    interface: str
    http_port: int
    dns_port: int
    cluster_ports: tuple[int, ...]
    patterns: tuple[str, ...]
    bridges: Bridges
    is_dns_only: bool
    # Why all containers reach the ports of the cluster: "living" (a pre-existing Consul), "published", or empty.
    cluster_open: str
    # The networks from which dnsmasq takes queries; None: all.
    local_networks: tuple[str, ...] | None
    consul_user: ConsulUser
    kernel: Kernel
    is_refusing: bool
    ports: PortFacts
    metadata: Metadata


def decide(host: Host, facts: Facts) -> Policy:
    """Return the policy of a host."""
    built_in = host.built_in
    patterns = tuple(host.values["BRIDGES"].split())
    bridges = classify(facts.network, facts.names, own=built_in.interface, patterns=patterns)
    # The shortcut for a bridge's own network relies on the kernel to drop what comes with an address of this host.
    networks = tuple(each for each in bridges.networks if not {"all", each[0]} & facts.accepting_local)
    gateways = tuple(sorted({built_in.address, *bridges.gateways}, key=as_number))
    is_published = facts.is_published or facts.published_age < PUBLISHED_SECONDS
    direct = [each for each in facts.network.routes if each.is_main and not each.has_gateway]
    local_networks = tuple(dict.fromkeys(each.destination for each in direct if each.destination != "default"))
    return Policy(
        address=built_in.address,
        interface=built_in.interface,
        http_port=built_in.http_port,
        dns_port=built_in.dns_port,
        cluster_ports=tuple(port for port in map(int, built_in.cluster_ports.split()) if port > 0),
        patterns=patterns,
        bridges=bridges._replace(networks=networks, gateways=gateways),
        is_dns_only=facts.access == access.NAMES_ONLY,
        cluster_open="living" if facts.has_existing_consul else "published" if is_published else "",
        local_networks=local_networks if facts.local_networks_only else None,
        consul_user=facts.consul_user,
        kernel=facts.kernel,
        is_refusing=facts.is_refusing,
        ports=facts.ports,
        metadata=facts.metadata,
    )
