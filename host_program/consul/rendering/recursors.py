"""Choose the servers at which Consul resolves the host names of services and nodes, without a forwarding loop.

dnsmasq is the best one: it follows DHCP, and knows the domains of VPNs and /etc/hosts. But Consul also passes every
query outside its own domains to its recursors, reverse look-ups that it cannot answer too. If dnsmasq forwards any of
these to Consul, Consul must ask dnsmasq's upstream servers instead.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from host_program.dns import dnsmasq_conf, order
from host_program.dns.dnsmasq_conf import Option
from host_program.settings import Host, is_address
from host_program.system.files import read_text
from host_program.system.http import with_port

NAMESERVER = re.compile(r"^(?:# consul-docker-host: )?[ \t]*nameserver[ \t]+(\S+)", re.MULTILINE)
# The second one has the servers behind systemd-resolved's own address.
RESOLV_CONFS = ("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf")


def choose(host: Host, given: Mapping[str, Any]) -> list[str]:
    """Return the recursors for a new agent with these settings."""
    # Consul appends lists, so ours would come before the administrator's.
    if "recursors" in given or not _is_private(host, given):
        return []
    options = dnsmasq_conf.read(host)
    port = dnsmasq_conf.last(options, "port")
    if way_back(host, given, options) or (port and port.value != "53"):
        return upstreams(host, options)
    return [host.built_in.address]


def way_back(host: Host, given: Mapping[str, Any], options: Sequence[Option]) -> Option | None:
    """Return the option by which dnsmasq forwards queries to Consul that Consul would pass on."""
    ports = {str(host.built_in.dns_port), str(given.get("ports.dns"))}
    own = domains(host, given)
    for option in options:
        # That file follows the package's own, and may still have a former domain.
        if "#" not in option.value or option.place.startswith(f"{dnsmasq_conf.OUR_SERVERS}:"):
            continue
        address, port = option.server
        is_own = option.domains and all(dnsmasq_conf.is_within(domain, own) for domain in option.domains)
        if port in ports and is_local(host, address) and not is_own:
            return option
    return None


def domains(host: Host, given: Mapping[str, Any]) -> list[str]:
    """Return the domains for which an agent with these settings answers."""
    named = (given.get("domain") or host.built_in.domain, given.get("alt_domain"))
    return [str(domain).strip(".").lower() for domain in named if domain]


def upstreams(host: Host, options: Sequence[Option]) -> list[str]:
    """Return the servers on other hosts that dnsmasq asks for outside names, in Consul's notation."""
    named = [Option("server", server, "") for server in host.values["UPSTREAMS"].split()]
    servers = [option.server for option in (*named, *options) if option.key == "server" and not option.domains]
    if not named and any(option.value == order.FORWARDER for option in options):
        servers += [(address, "53") for address in order.read(host).addresses if is_address(address)]
    elif not named and not dnsmasq_conf.last(options, "no-resolv"):
        files = [option.value for option in options if option.key == "resolv-file"]
        servers += next(filter(None, (_servers_in(host, path) for path in (*files, *RESOLV_CONFS))), [])
    remote = [(address, port) for address, port in servers if address and not is_local(host, address)]
    return list(dict.fromkeys(with_port(at, port) for at, port in remote))


def is_local(host: Host, address: str) -> bool:
    """Return whether an address is ours, or the loopback interface's."""
    return address.startswith("127.") or address in {host.built_in.address, "::1", "::", "0.0.0.0"}  # noqa: S104


def _servers_in(host: Host, path: str) -> list[tuple[str, str]]:
    addresses = NAMESERVER.findall(read_text(host.path(path), 65536))
    return [(address, "53") for address in addresses if is_address(address) and not is_local(host, address)]


def _is_private(host: Host, given: Mapping[str, Any]) -> bool:
    """Return whether only this host reaches Consul's DNS, which resolves every name for everybody with recursors."""
    addresses = str(given.get("addresses.dns") or given.get("client_addr") or "").split()
    are_local = all(address.startswith("127.") or address in {host.built_in.address, "::1"} for address in addresses)
    # At port 53 dnsmasq may ask Consul for all names.
    return are_local and given.get("ports.dns") != 53
