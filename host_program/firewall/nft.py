"""Load the guard's tables, and compare them with those in the kernel."""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program.firewall import rules
from host_program.firewall.policy import Policy
from host_program.firewall.rules import FEATURES, TABLE
from host_program.system.output import Failure
from host_program.system.process import TIMED_OUT, Done, run

LIST_SECONDS = 8
LOAD_SECONDS = 20
# What versions of nft print in different ways, and what is not a rule.
SPELLINGS = (
    (r"(?m)^[ \t]+", ""),
    (r"  +", " "),
    (r"(?ms)^set .*?^}$", ""),
    (r"(?m)^(table|chain|type filter hook|}).*", ""),
    (r"oif missing", "oif 0"),
    (r"counter packets \d+ bytes \d+", "counter"),
    (r"(?m)reject( with tcp reset| with icmp (type )?port-unreachable)?$", "drop"),
    (r"flags != syn / syn,ack", "flags & (syn | ack) != syn"),
    (r"meta iifkind", "iifkind"),
    (r"original ip6? daddr", "original daddr"),
)


class Comparison(NamedTuple):
    """Whether the kernel has the wanted rules, and the bridges whose containers were kept from a server."""

    is_current: bool
    has_answered: bool = True
    stopped: tuple[str, ...] = ()


def script(tables: dict[str, str]) -> str:
    """Return the text that replaces the tables in one transaction, so that they are never missing."""
    return "".join(f"add table {name} {TABLE}\ndelete table {name} {TABLE}\n{text}" for name, text in tables.items())


def boot_script(tables: dict[str, str]) -> str:
    """Return the text that creates the tables, which nft refuses if one exists."""
    return "".join(f"create table {name} {TABLE}\n{text}" for name, text in tables.items())


def load(policy: Policy) -> tuple[str, ...]:
    """Load the rules, and return the FEATURES that had to be left out; raise Failure if nft takes nothing."""
    complete = submit(script(rules.render(policy)))
    if complete.is_ok:
        return ()
    missing = _probe(policy)
    tables = rules.render(policy, missing)
    stale = [family for family in ("ip6", "bridge") if family not in tables and exists(family)]
    if not submit(script(tables) + "".join(f"delete table {family} {TABLE}\n" for family in stale)).is_ok:
        raise Failure(f"cannot load the guard's rules: {complete.err.strip() or f'nft exited with {complete.code}'}")
    return missing


def submit(text: str, *options: str) -> Done:
    """Give a text to nft."""
    return run("nft", *options, "-f", "-", text=text, seconds=LOAD_SECONDS)


def exists(family: str) -> bool:
    """Return whether the kernel has our table of a family."""
    return _list(family).is_ok


def compare(policy: Policy, tables: dict[str, str]) -> Comparison:
    """Compare the kernel's tables with these; they differ if anybody has added or removed a rule."""
    listed = {}
    # nft 1.0.6 finds only the last of two tables of one name in one command.
    for family in tables:
        done = _list(family)
        if not done.is_ok:
            return Comparison(is_current=False, has_answered=done.code != TIMED_OUT)
        listed[family] = done.out
    found = re.sub(r'skuid "?consul"?', f"skuid {policy.consul_user.uid}", listed["ip"] + listed.get("ip6", ""))
    is_same = _rules_of(found) == _rules_of(tables["ip"] + tables.get("ip6", ""))
    is_same = is_same and _outline(listed.get("bridge", "")) == _outline(tables.get("bridge", ""))
    stopped = set(re.findall(r'iifname "([^"]*)".* counter packets [1-9]', found))
    return Comparison(is_same, stopped=tuple(sorted(stopped)))


def _probe(policy: Policy) -> tuple[str, ...]:
    """Return the features that the kernel or nft refuses, by checking each on top of those that work."""
    missing: tuple[str, ...] = FEATURES
    if submit(script(rules.render(policy, missing)), "-c").is_ok:
        for feature in FEATURES:
            fewer = tuple(each for each in missing if each != feature)
            # Its rules are in the table of the other one.
            is_possible = feature != "gateways" or "questions" not in missing
            if is_possible and submit(script(rules.render(policy, fewer)), "-c").is_ok:
                missing = fewer
    return missing


def _list(family: str) -> Done:
    # -t omits the rate limiter's set elements.
    return run("nft", *(["-t"] if family == "bridge" else []), "list", "table", family, TABLE, seconds=LIST_SECONDS)


def _rules_of(text: str) -> list[str]:
    for pattern, replacement in SPELLINGS:
        text = re.sub(pattern, replacement, text)
    return [line for line in text.splitlines() if line]


def _outline(text: str) -> list[str]:
    """Return the parts of the bridge table that every version of nft prints alike."""
    return re.findall(r"dport \d+(?= .*@askers)|arp saddr ip .*? drop|chain tags(?=[\s\S]*drop)", text)
