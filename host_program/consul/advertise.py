"""Choose the address at which other hosts reach the agent, and keep it for as long as the host has it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import api, private_network
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.private_network import INNER, PRIVATE
from host_program.settings import SET, Host, is_address
from host_program.system.files import read_text
from host_program.system.output import Failure, shorten
from host_program.system.queries import ask

# A Consul that is bound to every IPv4 address still looks for the one at which other hosts reach it.
ANY_IPV4 = "0.0.0.0"  # noqa: S104 - nothing is bound
DEFAULT_ROUTE = '{{ GetDefaultInterfaces | include "type" "IPv4" | limit 1 | attr "address" }}'


class Address(NamedTuple):
    """Consul's setting for the address, if the package gives one, and the state files that are to remember it."""

    document: dict[str, Any]
    notes: dict[str, str]


class Network:
    """The addresses and the default route of this host, each looked up once, and only if needed."""

    def __init__(self, host: Host) -> None:
        self.host = host

    @cached_property
    def ipv4(self) -> list[tuple[str, str]]:
        """The interfaces that are up, with their IPv4 addresses."""
        return listed("-4")

    @cached_property
    def default_interface(self) -> str:
        """The interface of the default route for IPv4; empty if there is none."""
        routes = [line.split("\t") for line in read_text("/proc/net/route").splitlines()[1:]]
        # The second field is the network, and the eighth its mask.
        return next((fields[0] for fields in routes if fields[1] == fields[7] == "00000000"), "")

    @property
    def default_address(self) -> str:
        """What the template DEFAULT_ROUTE yields now; empty if nothing."""
        name = self.default_interface
        return next((address for interface, address in self.ipv4 if interface == name), "") if name else ""

    def has(self, address: str) -> bool:
        """Return whether an interface that is up has the address; a bind would also succeed with ip_nonlocal_bind."""
        return bool(address) and any(address == each for _, each in (listed("-6") if ":" in address else self.ipv4))

    def foreign(self, *, has_inner: bool) -> list[str]:
        """Return the IPv4 addresses without ours and those of the loopback interface."""
        built_in = self.host.built_in
        others = ((name, each) for name, each in self.ipv4 if name not in {"lo", built_in.interface})
        return [each for name, each in others if each != built_in.address and (has_inner or not INNER.match(name))]


def listed(*family: str) -> list[tuple[str, str]]:
    """Return the interfaces that are up with their addresses: of the family "-4" or "-6", else of both."""
    # Not by an ioctl: the sandbox of our units allows no IPv4 socket.
    rows = (line.split() for line in ask("ip", *family, "-o", "address", "show", "up").out.splitlines())
    return [(fields[1], fields[3].partition("/")[0]) for fields in rows if len(fields) > 3 and "inet" in fields[2]]


def observe(host: Host, given: Mapping[str, Any], *, is_cautious: bool, mode: str) -> Address:
    """Find the address at which other hosts reach this one, unless a line or the administrator sets it.

    Without one, Consul takes the only private address, and exits because ours counts as another one. A cautious choice
    changes nothing for the agent. ``mode`` is that of the rendering.
    """
    notes = _of_running_agent(host) if mode == "now" else {}
    # The script of an agent in a container passes the address.
    if host.built_in.consul_unit != PACKAGED_UNIT:
        return Address({}, notes)
    bound = str(given.get("bind_addr") or "").strip()
    is_theirs = given.get("advertise_addr") or bound not in {"", ANY_IPV4}
    network, address = Network(host), ""
    if private_network.is_used(host) and (is_by_line(host) or not (is_theirs or is_cautious)):
        address = selected(host, network)
        if address and mode == "start" and not host.root:
            notes[state.CONSUL_ADDRESS] = address
        return Address({"bind_addr": address or private_network.NOWHERE}, notes)
    if not is_theirs and not ("HOST_IP" in host.lines and host.values["HOST_IP"]):
        last = "" if host.root else notes.get(state.CONSUL_ADDRESS) or state.CONSUL_ADDRESS.read(host).strip()
        if is_cautious:
            before = notes.get(state.EXISTING_CONSUL) or state.EXISTING_CONSUL.read(host).strip()
            address = last if network.has(last) else _former(network, before)
        else:
            built_in = "" if "HOST_IP" in host.lines else host.built_in.keys["HOST_IP"].value
            address = built_in or _choose(host, network, last)
    # A start notes its address; the note is emptied as soon as the administrator sets one.
    if not host.root and (mode == "start" or (mode == "now" and not address)):
        notes[state.CONSUL_ADDRESS] = network.default_address if address == DEFAULT_ROUTE else address
    # With advertise_addr, Consul goes on listening where it did.
    key = "advertise_addr" if bound or is_cautious else "bind_addr"
    return Address({key: address} if address else {}, notes)


def is_by_line(host: Host) -> bool:
    """Return whether a line of the settings file chooses the address, which overrides the administrator's files."""
    is_set = any(key in host.lines and host.values[key] for key in private_network.KEYS)
    return is_set or private_network.is_mistaken(host)


def is_awaited(host: Host, bound: str) -> bool:
    """Return whether the agent, whose files have this bind_addr, lacks the address that the settings select."""
    applies = is_by_line(host) or bound == private_network.NOWHERE or host.built_in.consul_unit != PACKAGED_UNIT
    return applies and private_network.is_used(host) and not selected(host)


def selected(host: Host, network: Network | None = None) -> str:
    """Return the address at the interface or in the network that the settings name; empty while there is none."""
    return private_network.choose(host, (network or Network(host)).ipv4, state.CONSUL_ADDRESS.read(host).strip())


def required(host: Host) -> str:
    """Return the address that the settings choose, if they choose one; raise Failure while it is missing."""
    if not private_network.is_used(host):
        return host.fixed_address
    if address := selected(host):
        return address
    raise Failure("; ".join(describe_absence(host)))


def describe_absence(host: Host) -> tuple[str, str]:
    """Return which settings select no address, and which addresses the host has; and the remedy."""
    if private_network.is_mistaken(host):
        return "the line that chooses this host's address has a mistake", "correct that line"
    interface, network = (host.values[key] for key in private_network.KEYS)
    place = " ".join(f"{word} {value}" for word, value in (("on", interface), ("in", network)) if value)
    settings = " ".join(f"{key}={host.values[key]}" for key in private_network.KEYS if host.values[key])
    reason = f"this host has no IPv4 address {place} yet ({settings}); it has {describe_addresses(host)}"
    return reason, f"bring that interface up; or: {SET} {'HOST_INTERFACE=NAME' if interface else 'HOST_IP=NETWORK'}"


def of_container(host: Host) -> str:
    """Return the address for an agent in a container; raise Failure while the host has none."""
    if address := required(host):
        return address
    last = state.CONSUL_ADDRESS.read(host).strip()
    if address := last if Network(host).has(last) else _source("-4", "192.0.2.1"):
        return address
    raise Failure("Consul waits for a default route; without one, set HOST_IP")


def _of_running_agent(host: Host) -> dict[str, str]:
    """Return the notes for the address of a running agent that this release of the package has not started."""
    files = []
    if state.EXISTING_CONSUL.exists(host) and not state.EXISTING_CONSUL.read(host).strip():
        files.append(state.EXISTING_CONSUL)
    if not host.root and not state.CONSUL_ADDRESS.exists(host):
        files.append(state.CONSUL_ADDRESS)
    address = api.ask(host, "agent/self").text("Member", "Addr") if files else ""
    return dict.fromkeys(files, address) if address else {}


def _choose(host: Host, network: Network, last: str) -> str:
    # The template follows a changed address even where Python is broken, so it is preferred if it gives the same.
    if last and last != network.default_address and network.has(last):
        return last
    if host.root or network.default_interface:
        return DEFAULT_ROUTE
    servers = [*join_addresses(host.values["RETRY_JOIN"]), *(host.member.servers if host.member else ())]
    return _address_to(servers) or _only(network.foreign(has_inner=False)) or _source("-6")


def _former(network: Network, before: str) -> str:
    """Return the address that a pre-existing Consul advertised, or the one that it would have found without ours."""
    addresses = network.foreign(has_inner=True)
    return before if before in addresses else _only([each for each in addresses if PRIVATE.match(each)])


def _only(addresses: list[str]) -> str:
    return addresses[0] if len(addresses) == 1 else ""


def _address_to(servers: Iterable[str]) -> str:
    """Return the address from which this host reaches the first server that is given by its address."""
    for server in servers:
        text = server.strip("[]")
        with_port = re.fullmatch(r"([0-9.]+):\d+", text)
        target = with_port[1] if with_port else text
        if is_address(target) and (source := _source("-6" if ":" in target else "-4", target)):
            return source
    return ""


def _source(family: str, target: str = "2001:db8::1") -> str:
    match = re.search(r" src (\S+)", ask("ip", family, "-o", "route", "get", target, may_refuse=True).out)
    return match[1] if match and not match[1].startswith("fe80:") else ""


def join_addresses(text: str) -> list[str]:
    """Return the servers to join; cloud auto-join contains spaces, so only a ; separates its entries."""
    pattern = ";" if "provider=" in text else r"[;,\s]+"
    return [part.strip() for part in re.split(pattern, text) if part.strip()]


def find_fault(host: Host, bound: str) -> tuple[str, str] | None:
    """Return the reason and the remedy if an agent whose files have this bind_addr could not start for its address."""
    if is_awaited(host, bound):
        return describe_absence(host)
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
    own = listed()
    # Every host has a loopback address, so an empty list is that of an `ip` that has failed.
    return not own or any(ipaddress.ip_address(each) == wanted for _, each in own)


def describe_addresses(host: Host, wanted: str = ANY_IPV4) -> str:
    """Return the addresses of the wanted one's family at which other hosts may reach this one, with interfaces."""
    shown = [
        f"{address} on {name}"
        for name, address in listed("-6" if ":" in wanted else "-4")
        if not INNER.match(name) and address != host.built_in.address and not address.startswith("fe80:")
    ]
    return shorten(", ".join(shown)) or "none"
