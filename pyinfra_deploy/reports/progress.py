"""Show what a deploy is doing: a moving table on a terminal, and lines for a log."""

import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field

import gevent
from rich.console import Console
from rich.live import Live
from rich.table import Table
from rich.text import Text

from consul_docker_host.core.report import is_terminal, say
from pyinfra_deploy.ssh.session import Tell
from pyinfra_deploy.ssh.step_runner import FAILING

# After so many seconds without a line, one says what is running, with the steps of a few hosts.
SILENT_SECONDS = 5.0
FEW = 4
# A line that says nothing new waits for so long.
REPEAT_SECONDS = 15.0
# A host's last steps; the others are shown only on a terminal.
LAST = ("ok", "planned", "unreachable", "failed", "unhealthy")
Functions = tuple[Callable[[str, str], None], Callable[[str], None]]


@dataclass(kw_only=True)
class EarlyFailures:
    """Stands before ``show_step``. ``way_back`` returns the command that would undo the deploy, if there is one."""

    show_step: Tell
    say: Callable[[str], None]
    way_back: Callable[[], str]
    _reported: set[tuple[str, str]] = field(default_factory=set)

    def tell(self, host: str, step: str) -> None:
        """Show a step, or the first reason for each application of a host."""
        if not step.startswith(FAILING):
            self.show_step(host, step)
            return
        application, _, reason = step.removeprefix(FAILING).partition(": ")
        if (host, application) in self._reported:
            return
        self._reported.add((host, application))
        self.say(f"{host}: {application} is failing: {reason}")
        rollback = self.way_back()
        then = f", and roll back with: {rollback}" if rollback else ""
        self.say(f"  the deploy keeps waiting, because it may still recover; you can interrupt with Ctrl-C{then}")


@dataclass
class Clock:
    """When each host has begun its step. What follows a colon is what the step awaits, and begins no new one."""

    begins: dict[str, tuple[str, float]] = field(default_factory=dict)

    def note(self, host: str, step: str) -> None:
        """Note a host's step."""
        name = step.partition(": ")[0]
        if host not in self.begins or self.begins[host][0] != name:
            self.begins[host] = name, time.monotonic()

    def timed(self, host: str, step: str) -> str:
        """Return a step with the seconds that it has taken so far."""
        self.note(host, step)
        return f"{step} ({time.monotonic() - self.begins[host][1]:.0f} s)"


@contextmanager
def shown(names: list[str], *, quiet: list[str] | bool | None) -> Iterator[Functions]:
    """Yield functions that show a host's step and a line: a moving table on a terminal, else lines.

    The steps of "" are those of the deploy itself. With a list in ``quiet`` the lines are added to it, and the standard
    error shows what is running.
    """
    if isinstance(quiet, bool):
        quiet = [] if quiet else None
    steps = dict.fromkeys([*names, ""], "")
    if quiet is None and is_terminal():
        with live_table(steps) as functions:
            yield functions
        return

    def show_line(line: str) -> None:
        beat.is_due = False
        say(line) if quiet is None else quiet.append(line)

    def show_step(host: str, step: str) -> None:
        steps[host] = step
        beat.clock.note(host, step)
        if step.startswith(LAST) and quiet is None:
            show_line(last_line(host, step))

    beat = Beat(steps=steps)
    running = gevent.spawn(beat.run)
    try:
        yield show_step, show_line
    finally:
        running.kill()


@dataclass(kw_only=True)
class Beat:
    """A line about the hosts at work whenever nothing else was printed for a while, so that no log is silent."""

    steps: Mapping[str, str]
    is_due: bool = True
    clock: Clock = field(default_factory=Clock)

    def run(self) -> None:
        """Print such lines until it is killed."""
        printed: dict[str, str] = {}
        repeat_at = 0.0
        while True:
            gevent.sleep(SILENT_SECONDS)
            busy = {name: step for name, step in self.steps.items() if is_running(step)}
            if self.is_due and busy and (busy != printed or time.monotonic() >= repeat_at):
                print(self.line(busy), file=sys.stderr, flush=True)
                printed = busy
                repeat_at = time.monotonic() + REPEAT_SECONDS
            self.is_due = True

    def line(self, busy: Mapping[str, str]) -> str:
        """Return the line about these steps."""
        timed = [f"{name}: {self.clock.timed(name, step)}".removeprefix(": ") for name, step in busy.items()]
        more = f" and {len(timed) - FEW} more" if len(timed) > FEW else ""
        return f"... {'; '.join(timed[:FEW])}{more}"


def is_running(step: str) -> bool:
    """Return whether a step is neither empty nor a host's last one."""
    return bool(step) and not step.startswith(LAST)


def last_line(host: str, step: str) -> str:
    """Return the line about a host that is finished; the reason of a fault follows in the report."""
    return f"{host}: {step.partition(': ')[0]}"


@contextmanager
def live_table(steps: dict[str, str]) -> Iterator[Functions]:
    """Show the hosts at work as a table that moves, and yield the functions of ``shown``."""
    console = Console(file=sys.stdout)
    clock = Clock()

    def step_table() -> Table:
        grid = Table("host", "step", box=None)
        # A large fleet does not fit on a screen, so only the hosts with a running step are shown.
        busy = [name for name, step in steps.items() if is_running(step)]
        for name in busy[: max(console.height - 4, 1)]:
            grid.add_row(name, Text(clock.timed(name, steps[name])))
        return grid

    def show_line(line: str) -> None:
        console.print(line, markup=False, highlight=False)

    def show_step(host: str, step: str) -> None:
        steps[host] = step
        clock.note(host, step)
        if step.startswith(LAST):
            show_line(last_line(host, step))

    with Live(get_renderable=step_table, console=console, refresh_per_second=4, transient=True):
        yield show_step, show_line
