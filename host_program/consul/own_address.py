"""Say which setting names an address that this host lacks; Consul only reports that it cannot bind."""

from __future__ import annotations

from host_program.consul import advertise, private_network
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.settings import SET, Host
from host_program.system.files import read_text


def find_fault(host: Host, bound: str) -> tuple[str, str] | None:
    """Return the reason and the remedy if an agent whose files have this bind_addr could not start for its address."""
    if advertise.is_awaited(host, bound):
        return advertise.describe_absence(host)
    address = host.fixed_address
    is_used = "HOST_IP" in host.lines or address == bound or host.built_in.consul_unit != PACKAGED_UNIT
    if not address or not is_used or can_listen(address):
        return None
    reason = f"HOST_IP={address} is not an address of this host, which has {describe_addresses(host, address)}"
    return reason, f"{SET} HOST_IP=ADDRESS"


def can_listen(address: str) -> bool:
    """Return whether a program can listen at an address; with ip_nonlocal_bind it can at a floating one."""
    import ipaddress  # noqa: PLC0415 - most hosts name no address

    wanted = ipaddress.ip_address(address.partition("%")[0])
    if wanted.is_unspecified or wanted.is_loopback:
        return True
    if read_text(f"/proc/sys/net/ipv{wanted.version}/ip_nonlocal_bind").strip() == "1":
        return True
    own = advertise.listed()
    # Every host has a loopback address, so an empty list is that of an `ip` that has failed.
    return not own or any(ipaddress.ip_address(each) == wanted for _, each in own)


def describe_addresses(host: Host, wanted: str) -> str:
    """Return this host's addresses of the same family as the wanted one."""
    return private_network.describe(host, advertise.listed("-6" if ":" in wanted else "-4"))
