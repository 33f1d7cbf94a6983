"""Find this host's address by HOST_INTERFACE, or by a network in HOST_IP. No other address is taken in its place."""

from __future__ import annotations

import re
from collections.abc import Iterable

from host_program.settings import Host
from host_program.settings.values import NOT_A_NETWORK

# Interfaces of container engines and virtual machines: no other host reaches their addresses.
INNER = re.compile(r"(?:docker|br-[0-9a-f]{12}|veth|podman|cni|flannel|cali|virbr|lxc|lxd|incus|nomad|dummy|lo$)")
# Consul counts 10/8, 172.16/12, 192.168/16, 100.64/10 and 169.254/16 as private, so with ours it finds two and exits.
PRIVATE = re.compile(r"(?:10|172\.(?:1[6-9]|2\d|3[01])|192\.168|100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7])|169\.254)\.")
# It yields no address, so a Consul that starts regardless exits.
NOWHERE = '{{ GetAllInterfaces | include "name" "^$" | attr "address" }}'
KEYS = ("HOST_INTERFACE", "HOST_IP")


def is_used(host: Host) -> bool:
    """Return whether the settings, or a mistaken line of them, name an interface or a network; an address overrides."""
    return is_mistaken(host) or (not host.fixed_address and any(host.values[key] for key in KEYS))


def choose(host: Host, addresses: Iterable[tuple[str, str]], last: str = "") -> str:
    """Return the IPv4 address that the settings name, if there is one; of several, a private one, then ``last``."""
    interface, network = (host.values[key] for key in KEYS)
    found = [
        address
        for name, address in addresses
        if (name == interface if interface else not INNER.match(name)) and not address.startswith("169.254.")
        if address != host.built_in.address and (not network or _is_within(address, network))
    ]
    found.sort(key=lambda address: (not PRIVATE.match(address), address != last))
    return "" if is_mistaken(host) else "".join(found[:1])


def is_mistaken(host: Host) -> bool:
    """Return whether a wrong line was meant to name an interface or a network."""
    is_network = any(each.key == "HOST_IP" and NOT_A_NETWORK in each.reason for each in host.problems)
    return is_network or "HOST_INTERFACE" in dict(host.unprotected)


def _is_within(address: str, network: str) -> bool:
    first, _, length = network.partition("/")
    one, other = (int.from_bytes(bytes(map(int, each.split("."))), "big") for each in (address, first))
    return (one ^ other) >> (32 - int(length)) == 0
