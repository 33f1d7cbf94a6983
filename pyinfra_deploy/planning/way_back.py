"""Decide which applications each host runs after a rollback. No host is asked here."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property

from pyinfra_deploy.inventory.data import APPLICATIONS
from pyinfra_deploy.planning.hosts import Fleet, Names
from pyinfra_deploy.planning.risks import listed
from pyinfra_deploy.planning.rollback_goal import Goal, NoWayBackError


@dataclass(frozen=True, kw_only=True)
class WayBack:
    """Decides which applications each host runs once a rollback has installed the former build."""

    goal: Goal
    required: Mapping[str, Names]  # the build's applications, each with the variables that it needs
    selections: Mapping[str, str]  # the value of APPLICATIONS that each of the hosts would have with that build
    inventory: Mapping[str, Names]  # the applications that today's inventory gives each of them
    returned: Mapping[str, Collection[str]]  # those that are out of DNS there, and would stop the rollback

    @property
    def is_complete(self) -> bool:
        """Whether all hosts have the goal's build already, and it is accepted; then no application moves."""
        goal = self.goal
        has_build = all(goal.histories[host].has(goal.build) for host in self.selections)
        return has_build and goal.revision.is_accepted and goal.build.is_same(goal.revision.build)

    def applications(self, host: str) -> Names:
        """Return what a host is to run."""
        names = self._selected(host)
        former = self.goal.entry.placement.get(host)
        if former is None:
            names |= {
                name for name in self._dropped(host) if name in self.inventory[host] or host in self._last_hosts(name)
            }
        else:
            undone = self._dropped(host) | self._movable
            names = names - undone | undone.intersection(former)
        return tuple(name for name in self.required if name in names and name not in self.returned.get(host, ()))

    def _last_hosts(self, name: str) -> list[str]:
        """Return the hosts that ran an application under the last accepted build that had it."""
        for entry in reversed(self.goal.revision.accepted):
            if hosts := [host for host, names in entry.placement.items() if name in names]:
                return hosts
        return []

    def keeps_selection(self, host: str) -> bool:
        """Return whether a host's present APPLICATIONS already selects what it is to run, and so can stay."""
        return self._selected(host) == set(self.applications(host))

    def _selected(self, host: str) -> set[str]:
        words = set(self.selections[host].lower().replace(",", " ").split())
        return set(self.required) if "all" in words else words - {"none"}

    def _dropped(self, host: str) -> set[str]:
        """Return the former build's applications that a later package has removed or renamed.

        That package is the one that the host has, or the one of the last deploy.
        """
        current = self.goal.histories[host].current
        later = (self.goal.revision.shipped, current.applications if current else None)
        return {name for name in self.required for names in later if names is not None and name not in names}

    @cached_property
    def _movable(self) -> set[str]:
        """The applications that may move back: they are not pinned, and all of their former hosts take part."""
        entry = self.goal.entry
        absent = {name for host, names in entry.placement.items() if host not in self.selections for name in names}
        return set() if self.goal.is_rebuilt else set(self.required).difference(entry.pinned, absent)

    def notes(self, fleet: Fleet) -> Iterator[str]:
        """Yield a line for each application that does not return to the hosts on which it ran."""
        placement = self.goal.entry.placement
        number = self.goal.build.number
        for name in self.required:
            former = [host for host, names in placement.items() if name in names]
            wanted = [host for host in self.selections if name in self.applications(host)]
            if any((host in former) != (host in wanted) for host in self.selections if host in placement):
                yield (
                    f"  {name} stays on {listed(wanted) or 'no host'}, although {number} ran it on"
                    f" {listed(former) or 'no host'}; to move it, change {APPLICATIONS} and deploy"
                )
        yield from (f"warning: {self._unplaced_text(name)}" for name in self._unplaced(fleet))

    def require_successors(self, fleet: Fleet, allowed: Collection[str]) -> None:
        """Refuse to stop an application while one of the former build would run on no host.

        The two may be the same application under two names, which would then run nowhere.
        """
        stopping = sorted({name for host in self.selections for name in fleet.stopping(host)})
        for name in self._unplaced(fleet):
            if stopping and name not in allowed:
                remedy = f"add {name} to {APPLICATIONS} of its hosts; or if it is to run nowhere, add: --allow {name}"
                raise NoWayBackError(f"{listed(stopping)} would stop, and {self._unplaced_text(name)}", remedy)

    def _unplaced(self, fleet: Fleet) -> list[str]:
        unknown = [host for host in self.selections if host not in self.goal.entry.placement]
        dropped = {name for host in unknown for name in self._dropped(host)}
        return sorted(dropped.difference(*map(fleet.wanted, self.selections)))

    def _unplaced_text(self, name: str) -> str:
        return f"{name} would run on no host, because no record says where {self.goal.build.number} ran it"
