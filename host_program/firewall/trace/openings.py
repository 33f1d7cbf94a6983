"""Return the commands that open a firewall for connections between hosts, in the terms of the program that owns it."""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program.firewall.trace import drops, nft_rules
from host_program.firewall.trace.drops import Rules
from host_program.firewall.trace.packet import INPUT, OUTPUT, Drop
from host_program.firewall.trace.tracked import FORWARD, Connection
from host_program.settings import Host
from host_program.system.process import run

# Docker jumps to this chain before all other rules of FORWARD, and restores that order at each start.
DOCKER_USER = "DOCKER-USER"
SAVED_IPV6 = ("/etc/iptables/rules.v6", "/etc/sysconfig/ip6tables")


class Opening(NamedTuple):
    """Commands, and the file that needs the same rules for the next boot; empty if the commands store them."""

    commands: tuple[str, ...]
    saved: str = ""


class Openings:
    """The openings of one set of rules."""

    def __init__(self, host: Host, rules: Rules) -> None:
        self._host = host
        self._rules = rules
        self._zones: dict[str, str] = {}

    def for_callers(self, drop: Drop, connection: Connection, incoming: str) -> Opening:
        """Return what admits such connections; their source may be a network."""
        source, _, protocol, port = connection
        if drop.chain in drops.STRICT:
            # firewalld would forward a port only to a fixed address, and a container may get another at each start.
            edit = "sed -i --follow-symlinks '/^StrictForwardPorts/s/=.*/=no/' /etc/firewalld/firewalld.conf"
            return Opening((edit, "firewall-cmd --reload"))
        chains = self._chains(drop)
        if drop.hook == INPUT and ("firewalld" in drop.place or "INPUT_ZONES" in chains):
            return self._with_firewalld(connection, incoming)
        if drop.place == ("INPUT",) and not chains.isdisjoint({"ufw-user-input", "ufw6-user-input"}):
            # A rule of the administrator that denies would precede a new one.
            action = "prepend allow" if "-user-" in drop.chain else "allow"
            return Opening((f"ufw {action} from {source} to any port {port} proto {protocol}",))
        if drop.tool == nft_rules.TOOL:
            family = "ip6" if connection.is_ipv6 else "ip"
            condition = {OUTPUT: "ct state established", FORWARD: f"ct status dnat ct original {family} saddr {source}"}
            rule = condition.get(drop.hook, f"{family} saddr {source} {protocol} dport {port}")
            return Opening((f"nft insert rule {' '.join(drop.place)} {rule} accept",), self._saved(drop))
        # A container may get another port at each start, so a forwarded connection is admitted by its translation.
        options = {OUTPUT: "--ctstate ESTABLISHED", FORWARD: f"--ctstate DNAT --ctorigsrc {source}"}.get(drop.hook)
        rule = f"-m conntrack {options}" if options else f"-s {source} -p {protocol} --dport {port}"
        *table, chain = drop.place
        if drop.place == ("FORWARD",) and self._begins_with_docker_user(drop):
            chain = DOCKER_USER
        return Opening((" ".join((drop.tool, *table, "-I", chain, rule, "-j ACCEPT")),), self._saved(drop))

    def for_containers(self, drop: Drop, bridge: str) -> Opening:
        """Return what lets the containers of a bridge out. The rules come last, so the others keep their effect."""
        bridge = drops.NUMBERED_BRIDGE.sub("br-+", bridge)
        if drop.tool == nft_rules.TOOL:
            add, name = f"nft add rule {' '.join(drop.place)}", f"""'"{bridge.replace("+", "*")}"'"""
            rules = (f"iifname {name} accept", f"oifname {name} ct state established,related accept")
        else:
            add = " ".join((drop.tool, *drop.place[:-1], "-A", drop.place[-1]))
            rules = (f"-i {bridge} -j ACCEPT", f"-o {bridge} -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT")
        return Opening(tuple(f"{add} {rule}" for rule in rules), self._saved(drop))

    def _chains(self, drop: Drop) -> set[str]:
        table = self._rules.iptables.get(drop.tool, {}).get("filter")
        return set(table.rules) if table else set()

    def _begins_with_docker_user(self, drop: Drop) -> bool:
        rules = self._rules.iptables[drop.tool]["filter"].rules["FORWARD"]
        return bool(rules) and rules[0].words == ("-j", DOCKER_USER)

    def _saved(self, drop: Drop) -> str:
        places = SAVED_IPV6 if drop.tool == "ip6tables" else drops.SAVED.get(drop.tool, ())
        return next((place for place in places if drops.has_table(self._host, place, drop)), drops.ELSEWHERE)

    def _with_firewalld(self, connection: Connection, incoming: str) -> Opening:
        if incoming not in self._zones:
            name = run("firewall-cmd", f"--get-zone-of-interface={incoming}").out.strip()
            self._zones[incoming] = f"--zone={name} " if re.fullmatch(r"[\w-]+", name) else ""
        source, _, protocol, port = connection
        family = "ipv6" if connection.is_ipv6 else "ipv4"
        rule = f"rule family={family} source address={source} port port={port} protocol={protocol} accept"
        options = f"{self._zones[incoming]}--add-rich-rule='{rule}'"
        return Opening((f"firewall-cmd {options}", f"firewall-cmd --permanent {options}"))
