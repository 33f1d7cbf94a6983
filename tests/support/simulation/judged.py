"""A simulated fleet that checks the rules after each command."""

import traceback
from collections.abc import Callable, Collection
from dataclasses import replace
from pathlib import Path

from tests.support.simulation.database import DATABASE
from tests.support.simulation.events import Command, Result, require
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.host import Host
from tests.support.simulation.past import Past
from tests.support.simulation.rules import (
    RULES,
    Context,
    database_has_its_name_on_the_right_host,
    lock_is_released,
    no_host_of_another_fleet_changes,
)
from tests.support.simulation.run import Run


class BrokenRuleError(AssertionError):
    """A command has violated the rule of this name."""

    def __init__(self, rule: str, *lines: str) -> None:
        super().__init__("\n".join(filter(None, (f"broken rule: {rule}", *lines))))
        self.rule = rule


class JudgedFleet(SimulatedFleet):
    """Runs every command with --json."""

    def __init__(self, directory: Path, *, servers: int = 1, rpm: str = "") -> None:
        super().__init__(directory, servers=servers, rpm=rpm)
        self.rules = list(RULES)
        self.past = Past()
        self.staging: SimulatedFleet | None = None
        self._last: Run | None = None

    def run(self, command: Command) -> Result:
        """Run a command; raise BrokenRuleError if it violates a rule."""
        self.require_hosts(command.limit)
        return self._judged(command, promise="")

    def advice(self) -> list[tuple[str, Command]]:
        """Return what the last command has offered, unless something has happened since."""
        last = self._last
        is_fresh = last and last.after == self.listed() and self._written == self.project.files()
        return last.advice() if is_fresh else []

    def follow_advice(self, number: int = 0) -> Result:
        """Run one of the offered commands."""
        offers = self.advice()
        require(number < len(offers))
        promise, command = offers[number]
        return self._judged(command, promise)

    def install_by_hand(self, hosts: str) -> None:
        """Install the project's package on these hosts, without a deploy."""
        self.past.database.watch(self._own_hosts())
        before = self.world.snapshot()
        super().install_by_hand(hosts)
        self.past.note_installation(self.project.build.version, {name: before[name] for name in self.project.placement})

    def replace_host(self, host: str) -> None:
        """Replace a client, or a server without which the cluster has a quorum."""
        others = [each for each in self.world.cluster.alive if each.name != host]
        require(host not in self.project.servers or len(others) >= self.world.cluster.quorum)
        self.past.database.watch(self._own_hosts())
        super().replace_host(host)
        self.past.forget(host)

    def host_up(self, host: str) -> None:
        super().host_up(host)
        self._check_names()

    def restore_consul(self) -> None:
        super().restore_consul()
        self._check_names()

    def accept_data(self, host: str, name: str = DATABASE) -> None:
        super().accept_data(host, name)
        self.past.database.given_up.discard(host)

    def _check_names(self) -> None:
        rule = database_has_its_name_on_the_right_host
        if self.world.cluster.leader and (violations := sorted(rule(self.hosts, self.past.database))):
            raise BrokenRuleError(rule.__name__, "; ".join(violations))

    def add_staging(self, name: str = "", *, is_blank: bool = False) -> None:
        """Add a second fleet with this cdh_fleet. Unless it is blank, it has a release to roll back."""
        require(not self.staging)
        self.staging = self.second_fleet(name)
        for _ in range(0 if is_blank else 2):
            self.staging.release()
            result = self.staging.deploy()
            assert result.code == 0, result.text

    def staging_slips(self, action: str, name: str, host: str, **options) -> Result:
        """Run one command with a staging.py in which a name has the address of a host of this fleet."""
        require(self.staging and host in self.hosts and self._is_told_apart(self.hosts[host]))
        self.staging.slip(name, host)
        run = self._watched(Command(action=action, **options), self.staging)
        self.staging.slip(name, name)
        self._check(run, (no_host_of_another_fleet_changes, lock_is_released))
        return run.result

    def _is_told_apart(self, host: Host) -> bool:
        """Return whether a name or a cluster shows that a host is not staging's; otherwise nothing can."""
        names = {self.past.names.get(host.name, ""), self.staging.project.fleet}
        has_cluster = all(self.hosts[name].cluster for name in (host.name, *self.staging.project.placement))
        return has_cluster or len(names - {""}) == 2

    def _own_hosts(self) -> list[Host]:
        foreign = self.staging.project.placement if self.staging else ()
        return [host for name, host in self.hosts.items() if name not in foreign]

    def _judged(self, command: Command, promise: str) -> Result:
        self.past.database.watch(self._own_hosts())
        run = self._watched(command)
        self._check(run, self.rules, promise)
        self.past.note(run, self.project)
        self.past.database.note(run, self._own_hosts(), self.project.hosts_of(DATABASE))
        if run.does("deploy") and run.result.code == 0 and self.project.fleet:
            self.past.names |= dict.fromkeys(run.chosen, self.project.fleet)
        self._check_names()
        self._last = run
        return run.result

    def _check(self, run: Run, rules: Collection[Callable], promise: str = "") -> None:
        context = Context(
            project=self.project,
            cluster=self.world.cluster,
            past=self.past,
            probe=self._watched,
            promise=promise,
            former=self._last,
        )
        for rule in (each for each in self.rules if each in rules):
            if violations := sorted(set(rule(run, context))):
                raise BrokenRuleError(
                    rule.__name__, "; ".join(violations), *run.messages, run.stopped, run.result.stderr
                )

    def _watched(self, command: Command, staging: SimulatedFleet | None = None) -> Run:
        """Run a command of this team, or of the other one."""
        team = staging or self
        listed = team.project.placement
        own = listed if staging else {host.name for host in self._own_hosts()}
        before = self.world.snapshot()
        try:
            result = SimulatedFleet.run(team, replace(command, json=True))
        except Exception as error:
            raise BrokenRuleError("nothing_crashes", traceback.format_exc()) from error
        after = self.world.snapshot()
        return Run(
            command=command,
            result=result,
            before={name: before[name] for name in listed},
            after={name: after[name] for name in listed},
            moments=self.world.trace.moments,
            unlisted=[host for host in self.world.cluster.members if host.name in own and host.name not in listed],
            foreign=[(before[name], after[name]) for name in before if name not in own],
        )
