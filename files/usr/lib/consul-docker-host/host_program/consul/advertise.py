"""Choose the address at which other hosts reach the agent, and keep it for as long as the host has it."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterable, Mapping
from typing import Any

from host_program.consul.config.agent_config import PACKAGED_UNIT
from host_program.settings import STATE, Host, is_address
from host_program.system.files import read_text, replace_file
from host_program.system.output import Failure
from host_program.system.process import run

# The mark of a Consul that ran before the package was installed, written before the package's files are unpacked. It
# holds the address that the agent advertised then, once that is known.
LIVING = f"{STATE}/living-consul"
# The address with which the agent last started; empty if the administrator has set one.
LAST = f"{STATE}/consul.address"
LISTED = re.compile(r" inet6? ([^/ ]+)")
# A Consul that is bound to every IPv4 address still looks for the one at which other hosts reach it.
ANY_IPV4 = "0.0.0.0"  # noqa: S104 - nothing is bound
DEFAULT_ROUTE = '{{ GetDefaultInterfaces | include "type" "IPv4" | limit 1 | attr "address" }}'
# Consul counts these networks as private, and link-local addresses too, so with ours it finds more than one and exits.
PRIVATE = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16")
# Interfaces of container engines and virtual machines: no other host reaches their addresses.
INNER = re.compile(r"(?:docker|br-[0-9a-f]{12}|veth|podman|cni|flannel|cali|virbr|lxc|lxd|incus|nomad|dummy|lo$)")


def is_living(host: Host) -> bool:
    """Return whether Consul ran on this host before the package was installed."""
    return os.path.exists(host.path(LIVING))


def note_address(host: Host) -> None:
    """Note the address of a running agent that this release of the package has not started."""
    notes = [LIVING] if is_living(host) and not read_text(host.path(LIVING), limit=64).strip() else []
    if not host.root and not os.path.exists(LAST):
        notes.append(LAST)
    if not notes:
        return
    from host_program.consul import api  # noqa: PLC0415 - only the first rendering needs it

    address = api.ask(host, "agent/self").text("Member", "Addr")
    for note in notes if address else ():
        _write(host.path(note), address)


def remember(host: Host, document: Mapping[str, Any], *, is_start: bool) -> None:
    """Note the address that own_address has chosen for a start; forget it when the administrator sets one."""
    if host.root or host.built_in.consul_unit != PACKAGED_UNIT or (document and not is_start):
        return
    address = next(iter(document.values()), "")
    _write(LAST, _default_address() if address == DEFAULT_ROUTE else address)


def _write(path: str, address: str) -> None:
    with contextlib.suppress(Failure):
        replace_file(path, f"{address}\n".encode())


def own_address(host: Host, given: Mapping[str, Any], *, is_cautious: bool) -> dict[str, Any]:
    """Return the address at which other hosts reach this one, unless a line or the administrator sets it.

    Without one, Consul takes the only private address, and exits because ours counts as another one.
    """
    # The script of an agent in a container passes the address.
    if host.built_in.consul_unit != PACKAGED_UNIT:
        return {}
    bound = str(given.get("bind_addr") or "").strip()
    is_theirs = given.get("advertise_addr") or bound not in {"", ANY_IPV4}
    if is_theirs or ("HOST_IP" in host.lines and host.values["HOST_IP"]):
        return {}
    # Theirs outranks a bind_addr of this layer, and leaves open which address is advertised.
    key = "advertise_addr" if bound else "bind_addr"
    built_in = host.built_in.keys["HOST_IP"].value
    last = "" if host.root else read_text(LAST, limit=64).strip()
    if is_cautious:
        former = last if _has_address(last) else _former_address(host)
        # Consul goes on listening on every address, as it did.
        return {"advertise_addr": former} if former else {}
    address = built_in if built_in and "HOST_IP" not in host.lines else _choose(host, last)
    return {key: address} if address else {}


def _choose(host: Host, last: str) -> str:
    # The template follows a changed address even where Python is broken, so it is preferred if it gives the same.
    if last and last != _default_address() and _has_address(last):
        return last
    if host.root or _default_interface():
        return DEFAULT_ROUTE
    return _address_to(join_addresses(host.values["RETRY_JOIN"])) or _only_address(host) or _source("-6")


def _former_address(host: Host) -> str:
    """Return the address that a living Consul advertised, or the one that it would have found without ours."""
    noted = read_text(host.path(LIVING), limit=64).strip()
    addresses = _addresses(host)
    if noted and noted in addresses:
        return noted
    from host_program.firewall.trace.packet import is_within  # noqa: PLC0415 - only a Consul that ran before the package needs it

    private = [each for each in addresses if any(is_within(each, network) for network in PRIVATE)]
    return private[0] if len(private) == 1 else ""


def _default_interface() -> str:
    """Return the interface of the default route for IPv4; empty if there is none."""
    routes = [line.split("\t") for line in read_text("/proc/net/route").splitlines()[1:]]
    # The second field is the network, and the eighth its mask.
    return next((fields[0] for fields in routes if fields[1] == fields[7] == "00000000"), "")


def _default_address() -> str:
    """Return what the template DEFAULT_ROUTE yields now; empty if nothing."""
    # Not by an ioctl: the sandbox of our units allows no IPv4 socket.
    interface = _default_interface()
    listed = run("ip", "-4", "-o", "address", "show", "dev", interface).out if interface else ""
    return next(iter(LISTED.findall(listed)), "")


def _has_address(address: str) -> bool:
    """Return whether an interface that is up has the address; a bind would also succeed with ip_nonlocal_bind."""
    return bool(address) and address in LISTED.findall(run("ip", "-o", "address", "show", "up").out)


def _address_to(servers: Iterable[str]) -> str:
    """Return the address from which this host reaches the first server that is given by its address."""
    for server in servers:
        text = server.strip("[]")
        with_port = re.fullmatch(r"([0-9.]+):\d+", text)
        target = with_port[1] if with_port else text
        if not is_address(target):
            continue
        source = _source("-6" if ":" in target else "-4", target)
        if source:
            return source
    return ""


def _source(family: str, target: str = "2001:db8::1") -> str:
    match = re.search(r" src (\S+)", run("ip", family, "-o", "route", "get", target).out)
    return match[1] if match and not match[1].startswith("fe80:") else ""


def _only_address(host: Host) -> str:
    addresses = _addresses(host, has_inner=False)
    return addresses[0] if len(addresses) == 1 else ""


def _addresses(host: Host, *, has_inner: bool = True) -> list[str]:
    """Return this host's IPv4 addresses, without ours and those of the loopback interface."""
    addresses = []
    for line in run("ip", "-4", "-o", "address", "show", "up").out.splitlines():
        fields = line.split()
        if len(fields) < 4 or fields[1] in {"lo", host.built_in.interface}:
            continue
        address = fields[3].partition("/")[0]
        if address != host.built_in.address and (has_inner or not INNER.match(fields[1])):
            addresses.append(address)
    return addresses


def join_addresses(text: str) -> list[str]:
    """Return the servers to join; cloud auto-join contains blanks, so only a ; separates its entries."""
    pattern = ";" if "provider=" in text else r"[;,\s]+"
    return [part.strip() for part in re.split(pattern, text) if part.strip()]
