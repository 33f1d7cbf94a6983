"""Order hosts and limit waves, so that applications come up in their order and keep serving; no host is asked here."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import takewhile
from typing import Any

from consul_docker_host.fleet.outcome import Outcome
from consul_docker_host.fleet.waves import by_datacenter, datacenter_of
from pyinfra_deploy.data import APPLICATIONS, applications_of, project_of
from pyinfra_deploy.index import applications_index
from pyinfra_deploy.operations import FINE

# Its datacenter and its name: instances in another datacenter get none of its requests.
Application = tuple[str, str]


class Placement:
    """By host, the applications that it is to run, that it runs before or after the deploy, and that fail there."""

    def __init__(self, hosts: Mapping[str, Mapping[str, Any]], compared: Mapping[str, Outcome]) -> None:
        self.wanted: dict[str, set[Application]] = {}
        self.affected: dict[str, set[Application]] = {}
        self.failing: dict[str, set[Application]] = {}
        self.running: dict[str, set[Application]] = {}
        # Its datacenter, and the positions of its applications in cdh.toml.
        self.ranks: dict[str, tuple[str, list[int]]] = {}
        for host, data in hosts.items():
            states = compared[host].applications_before if host in compared else {}
            names = applications_of(data)
            self.add(host, datacenter_of(data), states if names is None else names, order_of(data), states)

    def add(
        self, host: str, datacenter: str, wanted: Iterable[str], order: Sequence[str], states: Mapping[str, str]
    ) -> None:
        """Add a host with the applications that it is to run, their ``order`` in cdh.toml, and their present states."""
        self.wanted[host] = {(datacenter, name) for name in wanted}
        self.running[host] = {(datacenter, name) for name in states}
        self.affected[host] = self.wanted[host] | self.running[host]
        self.failing[host] = {(datacenter, name) for name, state in states.items() if state not in FINE}
        ranks = [rank for rank, name in enumerate(order) if (datacenter, name) in self.wanted[host]]
        self.ranks[host] = datacenter, ranks

    def in_order(self, hosts: Iterable[str]) -> list[str]:
        """Return the hosts with a failing application first, and those that give one up last."""
        return sorted(hosts, key=lambda host: (not self.failing[host], self.affected[host] != self.wanted[host]))

    def relies_on(self, host: str, others: Iterable[str]) -> bool:
        """Return whether an application that fails on a host may be served by one of the others."""
        return any(self.failing[host] & (self.affected[other] - self.failing[other]) for other in others)

    def waits_for(self, host: str, other: str) -> bool:
        """Return whether another host is to run an application that a host lacks, and that precedes one of its own.

        The first application in which they differ decides, so that no two hosts wait for each other. A host does not
        wait if the other has an instance that must serve until this host has taken over.
        """
        if host not in self.ranks or self.ranks[host][0] != self.ranks[other][0]:
            return False
        pairs = zip(self.ranks[host][1], self.ranks[other][1], strict=False)
        if not next((theirs < own for own, theirs in pairs if theirs != own), False):
            return False
        return not self.relies_on(host, [other]) and not self.wanted[host] & (self.running[other] - self.wanted[other])

    def awaited(self, host: str, others: Iterable[str]) -> list[str]:
        """Return those of the others that a host waits for."""
        return [other for other in others if self.waits_for(host, other)]

    def ready(self, left: Sequence[str]) -> list[str]:
        """Return the hosts whose turn it is, up to one that waits; if the first one waits, those that it waits for."""
        hosts = ordered = self.in_order(left)
        while hosts and (earlier := self.awaited(hosts[0], ordered)):
            hosts = earlier
        return list(takewhile(lambda host: not self.awaited(host, left), hosts))

    def overtaken(self, failed: Sequence[str], left: Sequence[str], done: Mapping[str, Outcome]) -> list[str]:
        """Return the hosts that failed ones have overtaken, if these may lack an application that starts there.

        Return none if a serving instance of the failed hosts' applications would be replaced.
        """
        serving = {each for host in self.running for each in self.running[host] - self.failing[host]}
        serving |= {each for host in done if done[host].is_good for each in self.wanted[host]}
        at_risk = serving & {each for host in failed for each in self.affected[host]}
        overtaken = list(takewhile(lambda host: host not in failed, self.in_order(left)))
        has_new = any(self.wanted[host] - serving for host in overtaken)
        return overtaken if has_new and not any(self.affected[host] & at_risk for host in overtaken) else []

    def next_wave(
        self,
        left: Sequence[str],
        size: int,
        done: Mapping[str, Outcome],
        admits: Callable[[str, Sequence[str]], bool] = lambda _host, _wave: True,
    ) -> list[str]:
        """Return up to ``size`` hosts: one of an application's until one has succeeded, then at most half of them.

        ``admits`` says whether a host may join the hosts so far.
        """
        good = [host for host, outcome in done.items() if outcome.is_good]
        proven = {each for host in good for each in self.wanted[host]}
        count = Counter(each for host in (*good, *left) for each in self.affected[host])
        room = {each: max(number // 2, 1) if each in proven else 1 for each, number in count.items()}
        wave: list[str] = []
        for host in self.ready(left):
            if len(wave) < size and all(room[each] for each in self.affected[host]) and admits(host, wave):
                wave.append(host)
                room |= {each: room[each] - 1 for each in self.affected[host]}
        return wave


def order_of(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the applications of a host's package in the order of cdh.toml; none if they are unknown."""
    if (index := applications_index(data)) is not None:
        return tuple(each.name for each in index)
    project = project_of(data)
    return (project.applications if project else None) or ()


def names_on(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the applications that a host is to run; all of its package, unless inventory or project choose some."""
    names = applications_of(data)
    return order_of(data) if names is None else names


def multiplied_data(hosts: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Return a warning for each application that keeps data on several hosts, unless all of these name it."""
    lines = []
    for group in by_datacenter(hosts).values():
        for name, data in {
            each.name: each.data for at in group.values() for each in applications_index(at) or ()
        }.items():
            on = [host for host in group if name in names_on(group[host])]
            # Without a project, only the inventory's own key names an application.
            named = [applications_of({APPLICATIONS: group[host].get(APPLICATIONS, "")}) or () for host in on]
            if data and len(on) > 1 and not all(name in names for names in named):
                shown = f"{', '.join(on[:5])}{' ...' if len(on) > 5 else ''}"
                lines.append(
                    f"warning: {name} keeps data ({', '.join(data)}), and each of {len(on)} hosts gets its own: {shown}"
                )
    remedy = f"  set {APPLICATIONS} so that one host runs it; if several hosts are intended, name it on each of them"
    return [*lines, remedy] if lines else []
