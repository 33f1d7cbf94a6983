"""Know where each application serves, and whether a host's turn would leave one without a serving instance."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection
from enum import IntEnum

from consul_docker_host.fleet.hosts import Fleet
from consul_docker_host.fleet.placement import Application


class Harm(IntEnum):
    """What a host's turn does that waiting for another host would avoid."""

    NONE = 0
    EARLY = 1  # an application's only instance restarts before a second one has started
    FEWER = 2  # the instances that remain are themselves about to restart or stop
    OUTAGE = 3


class Instances:
    """By application, the hosts on which it serves, is going to serve, restarts and stops."""

    def __init__(self, fleet: Fleet) -> None:
        self.fleet = fleet
        self.serving = self._hosts(fleet.serving)
        self.coming = self._hosts(lambda host: fleet.wanted(host) - fleet.serving(host) if fleet.steps(host) else set())
        self.restarting = self._hosts(lambda host: fleet.restarting(host) & fleet.serving(host))
        self.stopping = self._hosts(fleet.stopping)

    def _hosts(self, names_on: Callable[[str], set[str]]) -> defaultdict[Application, set[str]]:
        hosts: defaultdict[Application, set[str]] = defaultdict(set)
        for host, target in self.fleet.targets.items():
            for name in names_on(host):
                hosts[target.datacenter, name].add(host)
        return hosts

    def harm(self, host: str, wave: Collection[str] = ()) -> Harm:
        """Return the worst that a host's turn does to an application, if the hosts of ``wave`` have theirs with it."""
        restarts = (self.harm_of_restart(host, name, wave) for name in self.fleet.restarting(host))
        stops = (self.harm_of_stop(host, name, wave) for name in self.fleet.stopping(host))
        return max((*restarts, *stops), default=Harm.NONE)

    def harm_of_restart(self, host: str, name: str, wave: Collection[str] = ()) -> Harm:
        """Return what restarting an application on a host does."""
        application = self.fleet.targets[host].datacenter, name
        others = self.serving[application] - {host}
        coming = self.coming[application]
        if host not in self.serving[application] or not others.issubset(wave):
            return Harm.NONE
        if others or any(name in self.fleet.failing(each) for each in coming):
            return Harm.OUTAGE
        return Harm.EARLY if coming else Harm.NONE

    def harm_of_stop(self, host: str, name: str, wave: Collection[str] = ()) -> Harm:
        """Return what taking an application off a host does."""
        application = self.fleet.targets[host].datacenter, name
        others = self.serving[application].difference({host}, wave)
        staying = others - self.stopping[application]
        is_covered = len(staying) > 1 or bool(staying - self.restarting[application])
        is_awaited = bool(self.coming[application] or self.restarting[application])
        if host not in self.serving[application] or is_covered or not is_awaited:
            return Harm.NONE
        return Harm.FEWER if others else Harm.OUTAGE
