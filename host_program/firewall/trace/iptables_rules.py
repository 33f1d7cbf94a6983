"""Follow a packet through the rules of iptables, as iptables-save prints them."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator
from typing import NamedTuple

from host_program.firewall.trace.packet import (
    DEPTH_LIMIT,
    INPUT,
    OUTPUT,
    PREROUTING,
    Drop,
    Match,
    Packet,
    Verdict,
    both,
    is_named,
    is_within,
)
from host_program.firewall.trace.tracked import FORWARD, Tracked, match_option, weigh

TOOL = "iptables"
# The tables that have a chain for the hook, in the kernel's order.
TABLES = {
    INPUT: ("mangle", "filter"),
    OUTPUT: ("raw", "mangle", "filter"),
    PREROUTING: ("raw", "mangle"),
    FORWARD: ("mangle", "filter"),
}
DROPPING = {"DROP", "REJECT", "TARPIT"}


class Rule(NamedTuple):
    """A rule: its text without the chain, and its words."""

    text: str
    words: tuple[str, ...]


class Table(NamedTuple):
    """The policies of the kernel's own chains, and the rules of all chains."""

    policies: dict[str, str]
    rules: dict[str, list[Rule]]


def parse(text: str) -> dict[str, Table]:
    """Return the tables by name."""
    tables: dict[str, Table] = {}
    table = Table({}, {})
    for line in text.splitlines():
        if line.startswith("*"):
            table = tables.setdefault(line[1:].strip(), Table({}, {}))
        elif line.startswith(":"):
            chain, policy = [*line[1:].split(), "", ""][:2]
            table.policies[chain] = policy
            table.rules.setdefault(chain, [])
        elif line.startswith("-A "):
            try:
                words = tuple(shlex.split(line))
            except ValueError:
                continue
            table.rules.setdefault(words[1], []).append(Rule(line.split(None, 2)[-1], words[2:]))
    return tables


def find_drop(tables: dict[str, Table], packet: Packet, tool: str = TOOL) -> Drop | None:
    """Return the first rule or policy that drops the packet."""
    hook = packet.hook.upper()
    for name in TABLES[packet.hook]:
        if name not in tables or hook not in tables[name].rules:
            continue
        place = (hook,) if name == "filter" else ("-t", name, hook)
        walk = _Walk(tables[name], packet, tool, place)
        policy = Drop(tool, packet.hook, place, hook, "policy DROP")
        verdict = walk.follow(hook, 0)
        by_policy = policy if tables[name].policies.get(hook) == "DROP" else None
        if isinstance(packet, Tracked):
            drop = weigh(verdict.outcome(by_policy, None), may_pass=walk.may_pass)
        else:
            drop = verdict.outcome(by_policy, walk.uncertain)
        if drop:
            return drop
    return None


class _Walk:
    def __init__(self, table: Table, packet: Packet, tool: str, place: tuple[str, ...]) -> None:
        self.table, self.packet, self.tool, self.place = table, packet, tool, place
        # The first rule that drops the packet if an unknown condition holds.
        self.uncertain: Drop | None = None
        # Whether a rule lets the packet pass if an unknown condition holds.
        self.may_pass = False

    def follow(self, chain: str, depth: int) -> Verdict:
        """Follow the packet through a chain and the chains that it jumps to."""
        for rule in self.table.rules.get(chain, ()) if depth < DEPTH_LIMIT else ():
            match, target, is_goto = matches(rule.words, self.packet)
            if match is False or not target:
                continue
            if target == "RETURN" and match:
                break
            if target in self.table.rules:
                verdict = self.follow(target, depth + 1)
                is_final = verdict.is_accepted or verdict.drop is not None or is_goto
            else:
                drop = Drop(self.tool, self.packet.hook, self.place, chain, rule.text) if target in DROPPING else None
                verdict = Verdict(is_accepted=target == "ACCEPT", drop=drop)
                is_final = verdict.is_accepted or drop is not None
            if match is None:
                self.may_pass |= verdict.is_accepted or target == "RETURN" or is_goto
                # An unknown exception does not excuse the rules that follow it.
                if verdict.drop:
                    self.uncertain = self.uncertain or verdict.drop._replace(is_certain=False)
            elif is_final:
                return verdict
        return Verdict()


def matches(words: tuple[str, ...], packet: Packet) -> tuple[Match, str, bool]:
    """Return whether a rule matches the packet, its target, and whether it goes there without coming back."""
    result: Match = True
    target, is_goto, is_negated = "", False, False
    rest = iter(words)
    for word in rest:
        if word == "!":
            is_negated = True
            continue
        if word in {"-j", "-g"}:
            # What follows are the target's own options.
            return result, next(rest, ""), word == "-g"
        if word in {"-m", "--comment"}:
            next(rest, "")
            continue
        match = match_option(word, rest, packet) if isinstance(packet, Tracked) else _match_option(word, rest, packet)
        result = both(result, not match if is_negated and match is not None else match)
        is_negated = False
    return result, target, is_goto


def _match_option(option: str, rest: Iterator[str], packet: Packet) -> Match:
    if option == "-f":
        return False
    is_output = packet.hook == OUTPUT
    matching: dict[str, Callable[[str], Match]] = {
        "-s": lambda value: is_within(packet.source, value),
        "-d": lambda value: is_within(packet.destination, value),
        # Our own packets have no interface for input, and the others have none for output.
        "-i": lambda value: not is_output and is_named(packet.interface, value, "+"),
        "-o": lambda value: is_output and is_named(packet.interface, value, "+"),
        "-p": lambda value: value in {packet.protocol, "all"},
        "--dport": lambda value: _is_in_range(packet.port, value),
        "--dports": lambda value: any(_is_in_range(packet.port, part) for part in value.split(",")),
        "--ctstate": lambda value: "NEW" in value.split(","),
        "--state": lambda value: "NEW" in value.split(","),
        "--dst-type": lambda value: value == "LOCAL",
    }
    # The values of an unknown option, if it has any, follow as further unknown words.
    return matching[option](next(rest, "")) if option in matching else None


def _is_in_range(port: int, text: str) -> bool:
    first, _, last = text.partition(":")
    try:
        return int(first or 0) <= port <= int(last or (65535 if ":" in text else first))
    except ValueError:
        return False
