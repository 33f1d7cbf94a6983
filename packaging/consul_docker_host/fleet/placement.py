"""Order hosts and limit waves, so that each application keeps an instance that serves; no host is asked here."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from consul_docker_host.fleet.outcome import Outcome
from consul_docker_host.fleet.waves import datacenter_of
from pyinfra_deploy.data import applications_of
from pyinfra_deploy.operations import FINE

# Its datacenter and its name: instances in another datacenter get none of its requests.
Application = tuple[str, str]


class Placement:
    """By host, the applications that it is to run, that it runs before or after the deploy, and that fail there."""

    def __init__(self, hosts: Mapping[str, Mapping[str, Any]], compared: Mapping[str, Outcome]) -> None:
        self.wanted: dict[str, set[Application]] = {}
        self.affected: dict[str, set[Application]] = {}
        self.failing: dict[str, set[Application]] = {}
        for host, data in hosts.items():
            states = compared[host].applications_before if host in compared else {}
            datacenter, names = datacenter_of(data), applications_of(data)
            self.wanted[host] = {(datacenter, name) for name in (states if names is None else names)}
            self.affected[host] = self.wanted[host] | {(datacenter, name) for name in states}
            self.failing[host] = {(datacenter, name) for name, state in states.items() if state not in FINE}

    def in_order(self, hosts: Iterable[str]) -> list[str]:
        """Return the hosts with a failing application first, and those that give one up last."""
        return sorted(hosts, key=lambda host: (not self.failing[host], self.affected[host] != self.wanted[host]))

    def relies_on(self, host: str, others: Iterable[str]) -> bool:
        """Return whether an application that fails on a host may be served by one of the others."""
        return any(self.failing[host] & (self.affected[other] - self.failing[other]) for other in others)

    def next_wave(self, left: Sequence[str], size: int, done: Mapping[str, Outcome]) -> list[str]:
        """Return up to ``size`` hosts: one of an application's until one has succeeded, then at most half of them."""
        good = [host for host, outcome in done.items() if outcome.is_good]
        proven = {each for host in good for each in self.wanted[host]}
        count = Counter(each for host in (*good, *left) for each in self.affected[host])
        room = {each: max(number // 2, 1) if each in proven else 1 for each, number in count.items()}
        wave: list[str] = []
        for host in self.in_order(left):
            if len(wave) < size and all(room[each] for each in self.affected[host]):
                wave.append(host)
                room |= {each: room[each] - 1 for each in self.affected[host]}
        return wave
