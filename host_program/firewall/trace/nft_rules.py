"""Follow a packet through the rules of nftables, as `nft --json list ruleset` prints them (libnftables-json(5))."""

from __future__ import annotations

from collections.abc import Container, Iterator
from typing import Any, NamedTuple

from host_program.firewall.trace.packet import (
    DEPTH_LIMIT,
    LOCAL,
    OUTPUT,
    Drop,
    Match,
    Packet,
    Verdict,
    both,
    is_named,
    is_within,
)
from host_program.firewall.trace.tracked import Tracked, lacks_header, nft_value, weigh

TOOL = "nft"
FAMILIES = {"ip", "inet"}
# The guard's own table, which lets containers in; the link "guard" verifies it.
OWN_TABLE = "consul_docker_host"
# The other one drops only the copies of queries that have reached dnsmasq.
_SKIPPED = (OWN_TABLE, "consul_docker_host_names")
PROTOCOLS = {"tcp": 6, "udp": 17}

Key = tuple[str, str, str]


class Chain(NamedTuple):
    """A chain: its hook, priority and policy if the kernel calls it, and its rules."""

    hook: str
    priority: int
    policy: str
    rules: list[list[dict[str, Any]]]


class Ruleset(NamedTuple):
    """The chains, and the elements of sets and maps, by family, table and name."""

    chains: dict[Key, Chain]
    elements: dict[Key, list[Any]]


def parse(value: Any, families: Container[str] = FAMILIES) -> Ruleset:
    """Return the rule set of these families, by default those of IPv4; what is not understood is left out."""
    ruleset = Ruleset({}, {})
    items = value.get("nftables") if isinstance(value, dict) else None
    for item in items if isinstance(items, list) else ():
        for object_type, each in item.items() if isinstance(item, dict) else ():
            if not isinstance(each, dict) or each.get("family") not in families or each.get("table") in _SKIPPED:
                continue
            table = (str(each["family"]), str(each.get("table", "")))
            key = (*table, str(each.get("name", "")))
            if object_type == "chain":
                priority = each.get("prio")
                ruleset.chains[key] = Chain(
                    str(each.get("hook", "")),
                    priority if isinstance(priority, int) else 0,
                    str(each.get("policy", "")),
                    [],
                )
            elif object_type in {"set", "map"}:
                ruleset.elements[key] = _as_list(each.get("elem", []))
            elif object_type == "rule":
                chain = ruleset.chains.get((*table, str(each.get("chain", ""))))
                if chain:
                    chain.rules.append([part for part in _as_list(each.get("expr")) if isinstance(part, dict)])
    return ruleset


def find_drops(ruleset: Ruleset, packet: Packet, *, skipped: frozenset[Key] = frozenset()) -> Iterator[Drop]:
    """Yield what drops the packet in each chain of the hook, because an accepted packet still passes the others."""
    bases = [(chain.priority, key) for key, chain in ruleset.chains.items() if chain.hook == packet.hook]
    for _, key in sorted(bases):
        if key in skipped:
            continue
        walk = _Walk(ruleset, packet, key)
        policy = Drop(TOOL, packet.hook, key, key[2], "policy drop") if ruleset.chains[key].policy == "drop" else None
        verdict = walk.follow(key, 0)
        if isinstance(packet, Tracked):
            drop = weigh(verdict.outcome(policy, None), may_pass=walk.may_pass)
        else:
            drop = verdict.outcome(policy, walk.uncertain)
        if drop:
            yield drop


def find_translation(ruleset: Ruleset, packet: Packet, skipped: frozenset[Key]) -> Any:
    """Return the operand of the statement dnat that applies to the packet; None if none does."""
    for key, chain in ruleset.chains.items():
        if chain.hook == packet.hook and key not in skipped:
            walk = _Walk(ruleset, packet, key)
            walk.follow(key, 0)
            if walk.translation:
                return walk.translation
    return None


class _Walk:
    def __init__(self, ruleset: Ruleset, packet: Packet, place: Key) -> None:
        self.ruleset, self.packet, self.place = ruleset, packet, place
        # The first rule that drops the packet if an unknown condition holds.
        self.uncertain: Drop | None = None
        # Whether a rule lets the packet pass if an unknown condition holds.
        self.may_pass = False
        self.translation: Any = None

    def follow(self, key: Key, depth: int) -> Verdict:
        """Follow the packet through a chain and the chains that it jumps to."""
        chain = self.ruleset.chains.get(key)
        for rule in chain.rules if chain and depth < DEPTH_LIMIT else ():
            match: Match = True
            for part in rule:
                verdict, returns, part_match = self._apply(part, key, depth)
                match = both(match, part_match)
                if match is False:
                    break
                if match is None:
                    self.may_pass |= verdict.is_accepted or (returns and not verdict.drop)
                    # An unknown exception does not excuse the rules that follow it.
                    if verdict.drop:
                        self.uncertain = self.uncertain or verdict.drop._replace(is_certain=False)
                elif "dnat" in part:
                    self.translation = self.translation or part["dnat"]
                elif verdict.is_accepted or verdict.drop:
                    return verdict
                elif returns:
                    return Verdict()
        return Verdict()

    def _apply(self, part: dict[str, Any], key: Key, depth: int) -> tuple[Verdict, bool, Match]:
        """Return a statement's verdict, whether the chain ends with it, and whether the rule still matches."""
        ((statement, value), *_) = part.items()
        if statement == "match" and isinstance(value, dict):
            return Verdict(), False, self._matches(value, key)
        if statement == "vmap" and isinstance(value, dict):
            return self._look_up(value, key, depth)
        if statement in {"accept", "drop", "reject", "return", "jump", "goto"}:
            return (*self._decide(statement, value, key, depth), True)
        if statement == "limit" and isinstance(value, dict) and isinstance(self.packet, Tracked):
            # One connection stays below every rate limit.
            return Verdict(), False, not value.get("inv")
        # A limit may be exceeded, and nobody but the kernel knows what an extension of iptables matches.
        return Verdict(), False, None if statement in {"limit", "quota", "xt", "ct count"} else True

    def _decide(self, statement: str, value: Any, key: Key, depth: int) -> tuple[Verdict, bool]:
        if statement in {"drop", "reject"}:
            return Verdict(drop=Drop(TOOL, self.packet.hook, self.place, key[2], statement)), True
        if statement in {"jump", "goto"}:
            target = value.get("target") if isinstance(value, dict) else None
            return self.follow((key[0], key[1], str(target)), depth + 1), statement == "goto"
        return Verdict(is_accepted=statement == "accept"), True

    def _look_up(self, value: dict[str, Any], key: Key, depth: int) -> tuple[Verdict, bool, Match]:
        packet_value = self._value(value.get("key"))
        pairs = self._elements(value.get("data"), key)
        if packet_value is None or pairs is None:
            self.may_pass = True
            return Verdict(), False, True
        for pair in pairs:
            if not isinstance(pair, list) or len(pair) != 2 or not isinstance(pair[1], dict):
                continue
            if self._contains(pair[0], packet_value, key):
                ((statement, target), *_) = pair[1].items()
                return (*self._decide(statement, target, key, depth), True)
        return Verdict(), False, True

    def _matches(self, match: dict[str, Any], key: Key) -> Match:
        operator, right = match.get("op"), match.get("right")
        protocol = _protocol_of(match.get("left"))
        lacks_other_header = isinstance(self.packet, Tracked) and lacks_header(match.get("left"), self.packet)
        if lacks_other_header or (protocol and protocol != self.packet.protocol):
            return False
        value = self._value(match.get("left"))
        if value is None:
            return None
        if operator in {"==", "in", "!="}:
            contained = self._contains(right, value, key)
            return not contained if operator == "!=" and contained is not None else contained
        if isinstance(value, int) and isinstance(right, int):
            return {"<": value < right, ">": value > right, "<=": value <= right, ">=": value >= right}.get(
                str(operator)
            )
        return None

    def _value(self, left: Any) -> str | int | None:
        """Return the packet's value for an expression; None if it is not known."""
        expression, operand = next(iter(left.items())) if isinstance(left, dict) and left else ("", None)
        if isinstance(self.packet, Tracked):
            return nft_value(expression, operand, self.packet)
        if not isinstance(operand, dict):
            return None
        packet = self.packet
        name = str(operand.get("key") or operand.get("field") or operand.get("result"))
        protocol = operand.get("protocol")
        values: dict[str, str | int] = {}
        if expression == "meta":
            place, nowhere = ("oif", "iif") if packet.hook == OUTPUT else ("iif", "oif")
            values = {"l4proto": packet.protocol, "nfproto": "ipv4", "protocol": "ip"}
            values |= {place: packet.interface, f"{place}name": packet.interface, nowhere: "", f"{nowhere}name": ""}
        elif expression == "ct":
            values = {"state": "new"}
        elif expression == "fib" and _as_list(operand.get("flags")) == ["daddr"]:
            values = {"type": LOCAL}
        elif expression == "payload" and protocol == "ip":
            values = {"daddr": packet.destination, "saddr": packet.source, "protocol": packet.protocol}
        elif expression == "payload" and protocol in {"ip6", "icmp", "icmpv6", "arp"}:
            values = {name: ""}
        elif expression == "payload":
            values = {"dport": packet.port}
        return values.get(name)

    def _contains(self, right: Any, value: str | int, key: Key) -> Match:
        """Return whether an expression contains the value; None if it is not understood."""
        expression, operand = next(iter(right.items())) if isinstance(right, dict) and right else ("", right)
        elements = self._elements(right, key)
        result: Match = None
        if isinstance(operand, list) and expression != "range":
            result = _any(self._contains(each, value, key) for each in operand)
        elif elements is not None:
            result = _any(self._contains(each, value, key) for each in elements)
        elif expression == "elem" and isinstance(operand, dict):
            result = self._contains(operand.get("val"), value, key)
        elif expression == "prefix" and isinstance(operand, dict):
            result = is_within(str(value), f"{operand.get('addr')}/{operand.get('len')}")
        elif expression == "range" and isinstance(operand, list) and len(operand) == 2:
            result = _is_between(value, *operand)
        elif not expression and not str(right).startswith("@"):
            result = _is_equal(right, value)
        return result

    def _elements(self, data: Any, key: Key) -> list[Any] | None:
        if isinstance(data, str) and data.startswith("@"):
            return self.ruleset.elements.get((key[0], key[1], data[1:]))
        if isinstance(data, dict) and "set" in data:
            return _as_list(data["set"])
        return None


def _protocol_of(left: Any) -> str:
    """Return the protocol that an expression implies."""
    payload = left.get("payload") if isinstance(left, dict) else None
    protocol = payload.get("protocol") if isinstance(payload, dict) else None
    return protocol if protocol in {"tcp", "udp", "sctp", "udplite", "dccp"} else ""


def _any(results: Iterator[Match]) -> Match:
    outcome: Match = False
    for result in results:
        if result:
            return True
        outcome = None if result is None else outcome
    return outcome


def _is_equal(right: Any, value: str | int) -> bool:
    if isinstance(right, str) and isinstance(value, str):
        return is_named(value, right, "*")
    if isinstance(right, int) and isinstance(value, str):
        return PROTOCOLS.get(value) == right
    return bool(right == value)


def _is_between(value: str | int, first: Any, last: Any) -> Match:
    if isinstance(value, int) and isinstance(first, int) and isinstance(last, int):
        return first <= value <= last
    try:
        parts = [tuple(int(part) for part in str(each).split(".")) for each in (first, value, last)]
    except ValueError:
        return None
    return parts[0] <= parts[1] <= parts[2]


def _as_list(value: Any) -> list[Any]:
    if isinstance(value, list):
        return value
    return [] if value is None else [value]
