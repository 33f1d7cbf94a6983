"""Find the rules of firewalls that drop the packets of this host or of its containers to our address.

The rules are followed as the kernel would follow them, and nothing is changed.
"""

from __future__ import annotations

import json
import re
from typing import NamedTuple

from host_program.firewall.trace import iptables_rules, nft_rules
from host_program.firewall.trace.packet import INPUT, OUTPUT, PREROUTING, Drop, Packet
from host_program.firewall.trace.result import Blocked, Firewall
from host_program.settings import Host
from host_program.system.files import read_text
from host_program.system.output import shorten
from host_program.system.process import have, run

DEFAULT_BRIDGE = "docker0"
# The names of the tables that iptables keeps in nftables, and of its chains there.
IPTABLES_TABLES = ("filter", "mangle", "nat", "raw", "security")
IPTABLES_CHAINS = ("INPUT", "OUTPUT", "PREROUTING", "FORWARD")
LEGACY_TABLES = "/proc/net/ip_tables_names"
# Where the rules of the next boot come from.
SAVED = {
    iptables_rules.TOOL: ("/etc/iptables/rules.v4", "/etc/sysconfig/iptables"),
    nft_rules.TOOL: ("/etc/nftables.conf", "/etc/sysconfig/nftables.conf"),
}
# Rules that send a reply, and none.
REPLYING, NEVER = re.compile("-j REJECT|^reject$"), re.compile("(?!)")
COMMENT = re.compile(r'-m comment --comment ("(\\.|[^"\\])*"|\S+) ?')
# The bridges of networks that people or Compose create.
NUMBERED_BRIDGE = re.compile("^br-[0-9a-f]{12}$")
# The chains of firewalld's StrictForwardPorts, with nftables and with iptables.
STRICT = ("filter_FORWARD_dnat", "FORWARD_dnat")
ELSEWHERE = "the firewall's own configuration"


class Rules(NamedTuple):
    """All rules of this host, by tool."""

    iptables: dict[str, dict[str, iptables_rules.Table]]
    nft: nft_rules.Ruleset


def probe_firewall(host: Host, *, is_host_answered: bool, are_containers_answered: bool, container: str) -> Firewall:
    """Look for the rules that drop what gets no answer; ``container`` is the address of such a container."""
    rules = read_rules(host)
    ports = (("udp", 53), ("tcp", host.built_in.http_port))
    itself = containers = Blocked()
    if not is_host_answered:
        itself = _blocked(host, rules, _of_host(host, *ports))
    if not are_containers_answered:
        containers = _blocked(host, rules, _of_container(host, container, *ports))
    return Firewall(itself, containers)


def look_for_silence(host: Host, *, has_containers: bool, is_any_asked: bool) -> Blocked:
    """Return what drops questions to our address without a reply, so that each name waits for the next server.

    If any of the servers may be asked, ours is the only one, and a rule that sends a reply does the same harm.
    """
    groups = [_of_host(host, ("udp", 53))]
    if has_containers:
        groups.append(_of_container(host, "", ("udp", 53)))
    rules = read_rules(host)
    for packets in groups:
        blocked = _blocked(host, rules, packets, left_out=NEVER if is_any_asked else REPLYING)
        if blocked.is_blocked:
            return blocked
    return Blocked()


def look_at_service(host: Host, container: str, address: str, port: int) -> Blocked:
    """Return what drops a container's connection to a port of this host, which Docker leaves to its userland proxy."""
    packets = [each._replace(destination=address) for each in _of_container(host, container, ("tcp", port))]
    return _blocked(host, read_rules(host), packets)


def read_rules(host: Host, family: str = "ip") -> Rules:
    """Return the rules of a family, ip or ip6."""
    tools = [f"{family}tables"]
    if read_text(host.path(LEGACY_TABLES.replace("/ip_", f"/{family}_"))).strip():
        tools.append(f"{family}tables-legacy")
    iptables = {tool: iptables_rules.parse(run(f"{tool}-save").out) for tool in tools if have(f"{tool}-save")}
    try:
        nft = json.loads(run("nft", "--json", "list", "ruleset").out)
    except (ValueError, RecursionError):
        nft = {}
    return Rules(iptables, nft_rules.parse(nft, {family, "inet"}))


def _of_host(host: Host, *ports: tuple[str, int]) -> list[Packet]:
    ours = host.built_in.address
    return [Packet(hook, "lo", ours, ours, *port) for port in ports for hook in (OUTPUT, PREROUTING, INPUT)]


def _of_container(host: Host, container: str, *ports: tuple[str, int]) -> list[Packet]:
    """Return the packets from a container's address; without one, from the first container of Docker's bridge."""
    words = run("ip", "-4", "-o", "route", "get", container).out.split() if container else []
    interface = words[words.index("dev") + 1] if "dev" in words[:-1] else DEFAULT_BRIDGE
    source, ours = container or "172.17.0.2", host.built_in.address
    return [Packet(hook, interface, source, ours, *port) for port in ports for hook in (PREROUTING, INPUT)]


def _blocked(host: Host, rules: Rules, packets: list[Packet], *, left_out: re.Pattern[str] | None = None) -> Blocked:
    """Return what drops one of the packets; one drop for each chain that the kernel calls.

    With ``left_out``, rules with this text do not count, nor does what is not certain.
    """
    drops: dict[tuple[str, tuple[str, ...]], Drop] = {}
    for packet in packets:
        for drop in find_drops(rules, packet):
            drops.setdefault((drop.tool, drop.place), drop)
    certain = [drop for drop in drops.values() if drop.is_certain]
    if left_out:
        certain = [drop for drop in certain if not left_out.search(drop.rule)]
    else:
        certain = certain or list(drops.values())
    interface = packets[0].interface
    if not certain:
        return Blocked(interface)
    reasons = dict.fromkeys(describe_drop(drop) for drop in certain)
    remedies = [_remedy(host, rules, drop, packets[0]) for drop in certain]
    commands = " && ".join(dict.fromkeys(command for command, _ in remedies))
    saved = " and ".join(dict.fromkeys(place for _, place in remedies if place))
    also = f"; and the same in {saved}" if saved else ""
    return Blocked(interface, " and ".join(reasons), commands + also)


def find_drops(rules: Rules, packet: Packet) -> list[Drop]:
    """Return the rules of each tool that drop a packet."""
    verdicts = [iptables_rules.find_drop(tables, packet, tool) for tool, tables in rules.iptables.items()]
    drops = [drop for drop in verdicts if drop]
    return [*drops, *nft_rules.find_drops(rules.nft, packet, skipped=chains_of_iptables(rules))]


def chains_of_iptables(rules: Rules) -> frozenset[nft_rules.Key]:
    """Return the chains of iptables, which nft shows as well, but without what their extensions match."""
    families = [family for family in ("ip", "ip6") if rules.iptables.get(f"{family}tables")]
    return frozenset(
        (family, table, chain) for family in families for table in IPTABLES_TABLES for chain in IPTABLES_CHAINS
    )


def describe_drop(drop: Drop) -> str:
    """Return the sentence that names a rule and its chain."""
    if drop.chain in STRICT:
        return "firewalld closes all published ports to everybody (StrictForwardPorts=yes)"
    chain = f"chain {drop.chain} of {drop.tool}"
    if drop.tool == nft_rules.TOOL:
        chain = f"chain {' '.join((*drop.place[:2], drop.chain))} of nftables"
    # A comment of Oracle's rules is longer than all else in the line.
    return f"packets are dropped by {chain} ({shorten(COMMENT.sub('', drop.rule))})"


def _remedy(host: Host, rules: Rules, drop: Drop, packet: Packet) -> tuple[str, str]:
    """Return the command that lets the packets in, and the file that needs the same rule for the next boot."""
    address, interface = packet.destination, packet.interface
    # The guard keeps other machines from our address. Any other is opened to Docker's bridges alone.
    bridge = "" if address == host.built_in.address else NUMBERED_BRIDGE.sub("br-+", interface)
    is_from_network = drop.hook != OUTPUT and interface != "lo"
    saved = next((place for place in SAVED.get(drop.tool, ()) if has_table(host, place, drop)), ELSEWHERE)
    if drop.tool == nft_rules.TOOL:
        if drop.place[1] == "firewalld" and is_from_network:
            return _firewalld_remedy(address, interface), ""
        source = f""" iifname '"{bridge.replace("+", "*")}"'""" if bridge else ""
        return f"nft insert rule {' '.join(drop.place)}{source} ip daddr {address} accept", saved
    chains = rules.iptables[drop.tool].get("filter", iptables_rules.Table({}, {})).rules
    if "INPUT_ZONES" in chains and is_from_network:
        return _firewalld_remedy(address, interface), ""
    if "ufw-user-input" in chains and drop.place[0] != "-t":
        direction = f"in on {bridge} " if bridge else "out " if drop.hook == OUTPUT else ""
        return f"ufw allow {direction}to {address}", ""
    *table, chain = drop.place
    only = ("-i", bridge) if bridge else ()
    return " ".join((drop.tool, *table, "-I", chain, *only, "-d", address, "-j", "ACCEPT")), saved


def has_table(host: Host, place: str, drop: Drop) -> bool:
    """Return whether a file of saved rules is the place for one more; nft refuses a file with a table unknown to it."""
    text = read_text(host.path(place))
    if drop.tool != nft_rules.TOOL:
        return bool(text.strip())
    return re.search(rf"\btable\s+{drop.place[0]}\s+{re.escape(drop.place[1])}\b", text) is not None


def _firewalld_remedy(address: str, interface: str) -> str:
    zone = run("firewall-cmd", f"--get-zone-of-interface={interface}")
    name = zone.out.strip()
    option = f"--zone=trusted --add-interface={interface}"
    if zone.is_ok and name and " " not in name:
        option = f"--zone={name} --add-rich-rule='rule family=ipv4 destination address={address} accept'"
    return f"firewall-cmd {option} && firewall-cmd --permanent {option}"
