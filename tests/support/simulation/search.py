"""Search for histories that break a rule, and shorten them."""

import copy
import shutil
import time
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

import hypothesis
from hypothesis.stateful import run_state_machine_as_test

from tests.support.simulation.events import ImpossibleEventError
from tests.support.simulation.history import Event, History
from tests.support.simulation.judged import BrokenRuleError, JudgedFleet
from tests.support.simulation.machine import FleetLife
from tests.support.simulation.project import write_changes

SHRINK_SECONDS = 30.0
# Hypothesis would shrink for five minutes, and knows less about a history than `History.simpler` does.
SETTINGS = hypothesis.settings(
    max_examples=40,
    stateful_step_count=12,
    phases=[hypothesis.Phase.generate],
    suppress_health_check=list(hypothesis.HealthCheck),
    derandomize=False,
    deadline=None,
    database=None,
)


class Failure(NamedTuple):
    """A history whose last event breaks a rule."""

    history: History
    error: BrokenRuleError

    def __str__(self) -> str:
        return f"{self.history}\n{self.error}"


@dataclass(kw_only=True)
class Search:
    """At least so many ``events``. With ``only``, it ends once these rules fail."""

    directory: Path
    seed: int
    events: int
    only: tuple[str, ...] = ()
    keeps_hosts: bool = False  # leave out lost hosts, volumes and the second fleet, so that releases follow faster
    count: int = 0
    failures: list[Failure] = field(default_factory=list)
    _deployed: dict[tuple[int, str], JudgedFleet] = field(default_factory=dict)

    def run(self) -> dict[str, Failure]:
        """Return the shortest history that was seen for each broken rule."""
        # Hypothesis counts histories, and not events.
        while not self._is_done():
            seeded = hypothesis.seed(f"{self.seed} {self.count}")
            run_state_machine_as_test(seeded(lambda: FleetLife(self)), settings=SETTINGS)
        longest_first = sorted(self.failures, key=lambda each: -len(each.history.events))
        return {each.error.rule: each for each in longest_first}

    def begin(self, servers: int, rpm: str) -> JudgedFleet:
        """Begin the next history."""
        self._history = None if self._is_done() else History(servers, rpm)
        self._fleet = self._new_fleet(servers, rpm)
        return self._fleet

    def happen(self, event: Event) -> bool:
        """Add an event to the history; return False if it is impossible, or if a rule has ended the history."""
        if self._history is None:
            return False
        history = replace(self._history, events=(*self._history.events, event))
        try:
            event.happen(self._fleet)
        except ImpossibleEventError:
            return False
        except BrokenRuleError as error:
            self.failures.append(Failure(history, error))
            history = None
        self._history = history
        self.count += 1
        return history is not None

    def shrink(self, failure: Failure, seconds: float = SHRINK_SECONDS) -> Failure:
        """Return the simplest history that is found to break the same rule within this time."""
        end = time.monotonic() + seconds
        position = 0
        misses = 0
        while misses < len(candidates := list(failure.history.simpler())) and time.monotonic() < end:
            position %= len(candidates)
            if simpler := self._replay(candidates[position], failure.error.rule):
                failure = simpler
                misses = 0
            else:
                position += 1
                misses += 1
        return failure

    def _is_done(self) -> bool:
        broken = {each.error.rule for each in self.failures}
        return self.count >= self.events or (bool(self.only) and broken.issuperset(self.only))

    def _replay(self, history: History, rule: str) -> Failure | None:
        fleet = self._new_fleet(history.servers, history.rpm)
        fleet.rules = [each for each in fleet.rules if each.__name__ == rule]
        happened = []
        for event in history.events:
            try:
                event.happen(fleet)
            except ImpossibleEventError:
                continue
            except BrokenRuleError as error:
                return Failure(replace(history, events=(*happened, event)), error)
            happened.append(event)
        return None

    def _new_fleet(self, servers: int, rpm: str) -> JudgedFleet:
        directory = self.directory / f"{servers}-servers-{rpm}"
        if (servers, rpm) not in self._deployed:
            made = JudgedFleet(directory, servers=servers, rpm=rpm)
            made.rules = [each for each in made.rules if not self.only or each.__name__ in self.only]
            first = made.deploy()
            assert first.code == 0, first.text
            self._deployed[servers, rpm] = made
        fleet = copy.deepcopy(self._deployed[servers, rpm])
        shutil.rmtree(directory)
        write_changes(directory, {}, fleet.project.files())
        return fleet
