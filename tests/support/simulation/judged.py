"""A simulated fleet that checks the rules after each command."""

from __future__ import annotations

import traceback
from dataclasses import replace
from pathlib import Path

from tests.support.simulation.events import Command, Result, require
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.past import Past
from tests.support.simulation.rules import RULES, Context
from tests.support.simulation.run import Run


class BrokenRuleError(AssertionError):
    """A command has violated the rule of this name."""

    def __init__(self, rule: str, *lines: str) -> None:
        super().__init__("\n".join(filter(None, (f"broken rule: {rule}", *lines))))
        self.rule = rule


class JudgedFleet(SimulatedFleet):
    """Runs every command with --json. A colleague's command is not judged, because 0.6.0 cannot be fixed."""

    def __init__(self, directory: Path, *, servers: int = 1, old: bool = False) -> None:
        super().__init__(directory, servers=servers, old=old)
        self.rules = list(RULES)
        self.past = Past()
        self._last: Run | None = None

    def run(self, command: Command) -> Result:
        """Run a command; raise BrokenRuleError if it violates a rule."""
        self.require_hosts(command.limit)
        return self._judged(command, promise="")

    def advice(self) -> list[tuple[str, Command]]:
        """Return what the last command has offered, unless something has happened since."""
        last = self._last
        is_fresh = last and last.after == self.hosts and self._written == self.project.files()
        return last.advice() if is_fresh and not last.command.old else []

    def follow_advice(self, number: int = 0) -> Result:
        """Run one of the offered commands."""
        offers = self.advice()
        require(number < len(offers))
        promise, command = offers[number]
        return self._judged(command, promise)

    def _judged(self, command: Command, promise: str) -> Result:
        run = self._watched(command)
        context = Context(
            project=self.project,
            cluster=self.world.cluster,
            past=self.past,
            probe=self._watched,
            promise=promise,
            former=self._last,
        )
        for rule in () if command.old else self.rules:
            if violations := sorted(set(rule(run, context))):
                raise BrokenRuleError(
                    rule.__name__, "; ".join(violations), *run.messages, run.stopped, run.result.stderr
                )
        self.past.note(run)
        self._last = run
        return run.result

    def _watched(self, command: Command) -> Run:
        before = self.world.snapshot()
        try:
            result = super().run(replace(command, json=True))
        except Exception as error:
            raise BrokenRuleError("nothing_crashes", traceback.format_exc()) from error
        moments = self.world.trace.moments
        return Run(command=command, result=result, before=before, after=self.world.snapshot(), moments=moments)
