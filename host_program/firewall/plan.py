"""Plan the changes that give the host the wanted rules. Hold state.GUARD_LOCK from planning to the last change.

Otherwise an older decision could replace a newer one, and open what was closed, such as the cloud's credentials.
"""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterator
from typing import NamedTuple

from host_program import state
from host_program.firewall import bridges, nft, rules
from host_program.firewall.facts import Facts, observe, uptime
from host_program.firewall.policy import Policy, decide
from host_program.settings import FILE, LIBRARY, Host
from host_program.system import changes, queries
from host_program.system.changes import Change

SUBJECT = "guard"
# How often state.CLUSTER_PORT_PUBLISHED is written while the port is open.
RECORD_SECONDS = 90
# At a boot the script "guard" trusts the saved rules only if none of these is newer.
BOOT_INPUTS = (FILE, LIBRARY, "/etc/passwd")


class Plan(NamedTuple):
    """The changes, and what they rest on. ``summary`` is the line for the log if the rules are loaded."""

    changes: tuple[Change, ...]
    facts: Facts
    policy: Policy
    comparison: nft.Comparison
    missing: tuple[str, ...] = ()
    summary: str = ""

    @property
    def refused(self) -> tuple[str, ...]:
        """The bridges of container engines that are blocked because they lead out of the host."""
        return self.policy.bridges.refused

    @property
    def unknown(self) -> tuple[str, ...]:
        """The bridges with containers that are blocked because no engine names them."""
        return self.policy.bridges.unknown

    @property
    def blocked(self) -> tuple[str, ...]:
        """All bridges whose containers are blocked; never one that BRIDGES allows."""
        return self.refused + self.unknown

    @property
    def open(self) -> tuple[str, ...]:
        """The bridges whose containers reach the servers on other hosts, or the reason why all do."""
        routed = (name for name in self.policy.bridges.routed if name not in self.policy.bridges.allowed)
        return (self.policy.cluster_open,) if self.policy.cluster_open else tuple(routed)


def make(host: Host, *, local_networks_only: bool | None = None, retry_missing: bool = False) -> Plan:
    """Observe and decide. With ``retry_missing`` the features that the kernel has refused are tried again."""
    facts = observe(host, local_networks_only=local_networks_only)
    policy = decide(host, facts)
    if not host.built_in.guard:
        return Plan((), facts, policy._replace(bridges=bridges.Bridges()), nft.Comparison(is_current=True))
    missing = tuple(state.GUARD_UNSUPPORTED.read(host).split())
    tables = rules.render(policy, missing)
    is_saved = state.GUARD_RULES_SAVED.read(host) == nft.boot_script(tables)
    # Only root can list the kernel's rules, or read the copy in /run.
    is_root = os.geteuid() == 0
    comparison = nft.compare(policy, tables) if is_root else nft.Comparison(is_saved)
    planned, summary = list(_records(host, facts)), ""
    if not comparison.is_current or (retry_missing and missing):
        planned.insert(0, Change(SUBJECT, "load the guard's rules", lambda: _save(host, policy, nft.load(policy))))
        summary = f"guard of {policy.address} was {_difference(state.GUARD_RULES.read(host), nft.script(tables))}"
    elif not is_saved or (is_root and state.GUARD_RULES.read(host) != nft.script(tables)):
        planned.append(Change(SUBJECT, "save the guard's rules", lambda: _save(host, policy, missing)))
    # To drop in place of rejecting leaves nothing open.
    return Plan(tuple(planned), facts, policy, comparison, tuple(each for each in missing if each != "reject"), summary)


def make_if_answered(host: Host, *, local_networks_only: bool | None = None, retry_missing: bool = False) -> Plan:
    """Do the same, but keep the loaded rules while the bridges are unknown: new ones would cut off every container."""
    queries.forget()
    made = make(host, local_networks_only=local_networks_only, retry_missing=retry_missing)
    # Without any rules, the network could reach the address.
    if not state.GUARD_RULES.exists(host):
        queries.forget()
    return made._replace(changes=tuple(queries.if_answered(made.changes)))


def confirm_saved(host: Host) -> None:
    """Make the saved rules newer than BOOT_INPUTS, after they were found to be the wanted ones."""
    with contextlib.suppress(OSError, ValueError):
        saved, inputs = host.path(state.GUARD_RULES_SAVED), [host.path(each) for each in BOOT_INPUTS]
        if max(os.stat(each).st_mtime for each in inputs if os.path.exists(each)) > os.stat(saved).st_mtime:
            os.utime(saved)


def _records(host: Host, facts: Facts) -> Iterator[Change]:
    """Yield the changes that keep an observation for the next one."""
    if facts.docker_answer:
        yield from changes.write(host, SUBJECT, state.DOCKER_BRIDGES, facts.docker_answer.encode())
    if facts.is_published and facts.published_age >= RECORD_SECONDS:
        yield from changes.write(host, SUBJECT, state.CLUSTER_PORT_PUBLISHED, f"{uptime()}\n".encode())


def _save(host: Host, policy: Policy, missing: tuple[str, ...]) -> None:
    """Keep the loaded rules for the watch and for the next boot. They are in force even if a disk is full."""
    tables = rules.render(policy, missing)
    unsupported = changes.write(host, SUBJECT, state.GUARD_UNSUPPORTED, f"{' '.join(missing)}\n".encode())
    steps = (
        *changes.write(host, SUBJECT, state.GUARD_RULES, nft.script(tables).encode(), mode=0o600),
        *(unsupported if missing else changes.remove(host, SUBJECT, state.GUARD_UNSUPPORTED)),
        *changes.write(host, SUBJECT, state.GUARD_RULES_SAVED, nft.boot_script(tables).encode()),
    )
    changes.execute(changes.optional(steps))


def _difference(before: str, after: str) -> str:
    if before == after:
        return "restored"
    if not before:
        return "loaded"
    old, new = (set(re.findall(r'iifname "([^"]*)"', text)) for text in (before, after))
    parts = [
        f"{word} {' '.join(sorted(names))}" for word, names in (("added", new - old), ("removed", old - new)) if names
    ]
    changed = set(before.splitlines()) ^ set(after.splitlines())
    return f"updated: {', '.join(parts) or f'{len(changed)} rules follow a change of the network or the settings'}"
