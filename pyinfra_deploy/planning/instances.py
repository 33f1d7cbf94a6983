"""Order hosts and limit waves, so that applications come up in their order and each keeps a serving instance."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from enum import IntEnum
from itertools import takewhile

from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.planning.placement import Application


class Harm(IntEnum):
    """How much it hurts an application to update a host now, and not after another host; the least harm first."""

    NONE = 0
    EARLY = 1  # an application's only instance restarts before a second one has started
    FEWER = 2  # the instances that remain are themselves about to restart or stop
    OUTAGE = 3


class Instances:
    """Looks up each application's instances in a Fleet, and decides from them which host is updated next."""

    def __init__(self, fleet: Fleet) -> None:
        self.fleet = fleet
        self.serving = self._hosts(fleet.serving)
        self.coming = self._hosts(lambda host: fleet.wanted(host) - fleet.serving(host) if fleet.steps(host) else set())
        self.restarting = self._hosts(lambda host: fleet.restarting(host) & fleet.serving(host))
        self.stopping = self._hosts(fleet.stopping)
        self.wanted = self._applications(fleet.wanted)
        self.failing = self._applications(fleet.failing)
        self.running = self._applications(lambda host: fleet.running(host) | fleet.failing(host))
        self.affected = {host: self.wanted[host] | self.running[host] for host in fleet.targets}
        self.ranks = {host: (target.datacenter, self._ranks(host)) for host, target in fleet.targets.items()}

    def _ranks(self, host: str) -> list[int]:
        """Return the positions of a host's applications in cdh.toml."""
        order = () if self.fleet.overtaken else self.fleet.targets[host].order
        return [rank for rank, name in enumerate(order) if name in self.fleet.wanted(host)]

    def _applications(self, names_on: Callable[[str], set[str]]) -> dict[str, set[Application]]:
        return {host: {(each.datacenter, name) for name in names_on(host)} for host, each in self.fleet.targets.items()}

    def _hosts(self, names_on: Callable[[str], set[str]]) -> defaultdict[Application, set[str]]:
        hosts: defaultdict[Application, set[str]] = defaultdict(set)
        for host, target in self.fleet.targets.items():
            for name in names_on(host):
                hosts[target.datacenter, name].add(host)
        return hosts

    def harm(self, host: str, wave: Collection[str] = ()) -> Harm:
        """Return the worst harm to any application if a host is updated together with the hosts of ``wave``."""
        restarts = (self.harm_of_restart(host, name, wave) for name in self.fleet.restarting(host))
        stops = (self.harm_of_stop(host, name, wave) for name in self.fleet.stopping(host))
        return max((*restarts, *stops), default=Harm.NONE)

    def harm_of_restart(self, host: str, name: str, wave: Collection[str] = ()) -> Harm:
        """Return the harm of restarting an application on a host, together with the hosts of ``wave``."""
        application = self.fleet.targets[host].datacenter, name
        others = self.serving[application] - {host}
        coming = self.coming[application]
        if host not in self.serving[application] or not others.issubset(wave):
            return Harm.NONE
        if others or any(name in self.fleet.failing(each) for each in coming):
            return Harm.OUTAGE
        return Harm.EARLY if coming else Harm.NONE

    def harm_of_stop(self, host: str, name: str, wave: Collection[str] = ()) -> Harm:
        """Return the harm of taking an application off a host, together with the hosts of ``wave``."""
        application = self.fleet.targets[host].datacenter, name
        others = self.serving[application].difference({host}, wave)
        staying = others - self.stopping[application]
        is_covered = len(staying) > 1 or bool(staying - self.restarting[application])
        is_awaited = bool(self.coming[application] or self.restarting[application])
        if host not in self.serving[application] or is_covered or not is_awaited:
            return Harm.NONE
        return Harm.FEWER if others else Harm.OUTAGE

    def in_order(self, hosts: Iterable[str]) -> list[str]:
        """Return the hosts sorted: those with a failing application first, and those that lose an application last."""
        return sorted(hosts, key=self._position)

    def _position(self, host: str) -> tuple[bool, bool, bool]:
        """Return a host's key for ``in_order``.

        A host that loses a failing application comes last of all, because its former containers may still serve.
        """
        gives_one_up = self.affected[host] != self.wanted[host]
        return not self._to_repair(host), gives_one_up, bool(self.failing[host] - self.wanted[host])

    def _to_repair(self, host: str) -> set[Application]:
        """Return the applications that fail on a host, and are to stay there."""
        return self.failing[host] & self.wanted[host]

    def relies_on(self, host: str, others: Iterable[str]) -> bool:
        """Return whether an application fails on a host, while one of the ``others`` may have a working instance."""
        return any(self._to_repair(host) & (self.affected[other] - self.failing[other]) for other in others)

    def waits_for(self, host: str, other: str) -> bool:
        """Return whether a host must be updated after the ``other`` one, by the order of applications in cdh.toml.

        For example, a host with only shop waits for a host with db, if db is listed first. The first application in
        which the two differ decides, so that no two hosts wait for each other. A host does not wait if the other one
        has an instance that must serve until this host has taken over.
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
        """Return those of the remaining hosts that can be updated now, in their order.

        The list ends before the first host that has to wait for another one. If the very first host has to wait, the
        hosts that it waits for take its place.
        """
        hosts = ordered = self.in_order(left)
        while hosts and (earlier := self.awaited(hosts[0], ordered)):
            hosts = earlier
        return list(takewhile(lambda host: not self.awaited(host, left), hosts))

    def overtaken(self, failed: Sequence[str], left: Sequence[str], done: Mapping[str, Outcome]) -> list[str]:
        """Return the hosts to update before the ``failed`` ones are tried again; empty if the deploy must stop.

        If cdh.toml lists shop before db, shop fails because db does not run yet. So the remaining hosts may go first if
        they start a new application, and replace no working instance of the failed hosts' applications.
        """
        serving = {each for host in self.running for each in self.running[host] - self.failing[host]}
        serving |= {each for host in done if done[host].is_good for each in self.wanted[host]}
        overtaken = list(takewhile(lambda host: host not in failed, self.in_order(left)))
        # An application whose update has failed may still serve with its former containers.
        replaced = self._applications(self.fleet.restarting)
        may_serve = serving.union(*(replaced[host] for host in overtaken))
        at_risk = may_serve & {each for host in failed for each in self.affected[host]}
        has_new = any(self.wanted[host] - serving for host in overtaken)
        return overtaken if has_new and not any(self.affected[host] & at_risk for host in overtaken) else []

    def next_wave(
        self,
        left: Sequence[str],
        size: int,
        done: Mapping[str, Outcome],
        admits: Callable[[str, Sequence[str]], bool] = lambda _host, _wave: True,
    ) -> list[str]:
        """Return the next hosts to update together, at most ``size`` of those that are ``left``.

        An application is updated on one host first. Once it has succeeded on a host of ``done``, a wave takes at most
        half of its hosts. ``admits`` says whether a host may join the wave so far.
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
