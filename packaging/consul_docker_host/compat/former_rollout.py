"""Give Rollout and Fleet the members of earlier releases. Each method runs its part of today's plan."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import cached_property, partial, partialmethod
from itertools import takewhile
from typing import Any

from consul_docker_host.compat.names.fleet.placement import Placement
from consul_docker_host.fleet.executing.rollback import Rollback
from consul_docker_host.fleet.executing.rollout import HaltError, Rollout
from consul_docker_host.fleet.outcome import Outcome, State
from consul_docker_host.fleet.planning.hosts import Fleet, Observed
from consul_docker_host.fleet.planning.instances import Instances
from consul_docker_host.fleet.planning.schedule import Kind, Wave, waves_of
from consul_docker_host.fleet.planning.waves import by_datacenter
from consul_docker_host.fleet.ssh.session import names_of
from pyinfra_deploy.steps import CHOOSE, INIT, INSTALL


class _Table(dict[str, Any]):
    """A dictionary that is derived from a rollout, and hands each change back to it."""

    def __init__(self, content: Any, store: Callable[[Any], None]) -> None:
        super().__init__(content)
        self._store = store

    def _change(self, method: str, /, *arguments: Any, **entries: Any) -> Any:
        result = getattr(dict, method)(self, *arguments, **entries)
        self._store(self)
        return result


for _method in ("__setitem__", "__delitem__", "__ior__", "clear", "pop", "popitem", "setdefault", "update"):
    setattr(_Table, _method, partialmethod(_Table._change, _method))


def _table(read: Callable[[Any], Any], add: Callable[[Any, Any], None]) -> property:
    """Return an attribute whose entries can be read, added and removed."""

    def store(rollout: Any, wanted: dict[str, Any]) -> None:
        before = read(rollout)
        kept = {name: seen for name, seen in rollout.fleet.observed.items() if name in wanted or name not in before}
        rollout.fleet = replace(rollout.fleet, observed=kept)
        add(rollout, {name: value for name, value in wanted.items() if before.get(name) != value})

    return property(lambda rollout: _Table(read(rollout), partial(store, rollout)), store)


def _placement(fleet: Fleet) -> Placement:
    placement = Placement({}, {})
    Instances.__init__(placement, fleet)
    return placement


def _planned(self: Any) -> dict[str, Any]:
    return {name: seen.compared.changed for name, seen in self.fleet.observed.items() if name in self.hosts}


def _plan(self: Any, steps: dict[str, Any], **state: Any) -> None:
    compared = (Outcome(host=name, state=State.PLANNED, changed=steps[name]) for name in steps)
    assumed = {each.host: Observed(compared=each, **state) for each in compared}
    self.fleet = replace(self.fleet, observed={**self.fleet.observed, **assumed})


def _postponed(self: Any) -> dict[str, Outcome]:
    return {name: outcome for name, outcome in self.done.items() if self._is_postponed(name)}


def _postpone(self: Any, outcomes: dict[str, Outcome]) -> None:
    self.done |= outcomes
    _plan(self, dict.fromkeys(outcomes, (CHOOSE,)), is_postponed=True)


def _complete(rollout: Any) -> None:
    """Take each host that was not compared for one that has to change."""
    unknown = (name for name in rollout.hosts if name not in rollout.fleet.observed)
    _plan(rollout, {name: () if name in rollout.done else (INSTALL,) for name in unknown})


def _roll(rollout: Any, names: Iterable[str]) -> bool:
    """Deploy to these hosts alone; return False if the deploy has stopped."""
    _complete(rollout)
    targets = rollout.fleet.targets
    chosen = set(names)
    rollout.fleet = replace(
        rollout.fleet, targets={name: replace(each, is_chosen=name in chosen) for name, each in targets.items()}
    )
    try:
        rollout.observe_cluster()
        rollout.make_plan()
        rollout.check_plan()
        rollout.run_waves()
    except HaltError as halt:
        return bool(rollout.stop(str(halt)))
    finally:
        rollout.fleet = replace(rollout.fleet, targets=targets)
    return True


def _before_servers(rollout: Any) -> list[Wave]:
    _complete(rollout)
    return list(takewhile(lambda wave: wave.kind is not Kind.SERVERS, waves_of(rollout.fleet, rollout.sizes)))


def left(self: Any, role: str) -> list[str]:
    """Return the hosts of a role that are still to be dealt with."""
    return [name for name in names_of(self.hosts, role) if name not in self.done]


def finished(self: Any) -> dict[str, Outcome]:
    """Return the results of the hosts that have no postponed application."""
    return {name: outcome for name, outcome in self.done.items() if name not in self.postponed}


def roll(self: Any) -> None:
    """Deploy to servers and clients in their order."""
    _roll(self, self.hosts)


def repair_clients(self: Any) -> bool:
    """Deploy to the clients with a failing application whose last instance may be on a server that is to change."""
    return _roll(self, (name for wave in _before_servers(self) if wave.kind is Kind.REPAIR for name in wave.hosts))


def roll_awaited(self: Any) -> bool:
    """Deploy to the clients that a server's applications wait for."""
    waves = _before_servers(self) if left(self, "server") else []
    return _roll(self, (name for wave in waves for name in wave.hosts if name in left(self, "client")))


def start_cluster(self: Any, servers: Sequence[str]) -> bool:
    """Deploy to the server that is to run `init`, and return whether there is one."""
    first = [name for name in servers if INIT in self.planned.get(name, ())]
    if first and not _roll(self, first):
        raise HaltError(f"stopped at server {first[0]}")
    return bool(first)


def roll_servers(self: Any, datacenter: Any = None, **_options: Any) -> bool:
    """Deploy to the servers of one datacenter, or else of all, and return whether clients may follow."""
    datacenters = by_datacenter(self.hosts).values() if datacenter is None else [datacenter]
    return all(_roll(self, names_of(each, "server")) for each in datacenters)


def roll_clients(self: Any) -> None:
    """Deploy to the clients, and start the applications that servers have postponed."""
    _roll(self, [*self.postponed, *left(self, "client")])


def roll_waves(self: Any, left: list[str]) -> bool:
    """Deploy to these hosts in waves; return False after the first wave that is not healthy."""
    return _roll(self, left)


def quorum_fault(self: Any, servers: Any) -> str:
    """Wait until these servers are a healthy quorum; return why they are not, empty if they are."""
    return str(self.settled_quorum(servers)[0])


METHODS = (
    *(left, finished, roll, repair_clients, roll_awaited),
    *(start_cluster, roll_servers, roll_clients, roll_waves, quorum_fault),
)


def _add_members(rollout: Any, fleet: Any) -> None:
    for method in METHODS:
        setattr(rollout, method.__name__, method)
    fleet.placement = cached_property(_placement)
    fleet.placement.__set_name__(fleet, "placement")
    rollout.placement = property(lambda self: self.fleet.placement)
    rollout.planned = _table(_planned, _plan)
    rollout.postponed = _table(_postponed, _postpone)
    today = rollout.__init__

    def initialize(self: Any, *, planned: Any = (), postponed: Any = (), **fields: Any) -> None:
        today(self, **fields)
        self.planned = dict(planned)
        self.postponed = dict(postponed)

    rollout.__init__ = initialize


_add_members(Rollout, Fleet)
_add_members(Rollback, Fleet)
