"""Where the database's current data is, by the hosts' volumes and containers. The deploy's record is never read."""

from dataclasses import dataclass, field

from tests.support.simulation.host import EMPTY, Host
from tests.support.simulation.run import Run

DATABASE = "db"


@dataclass
class Database:
    """``holders`` are the hosts themselves and no snapshots, so that their last data is known after their loss."""

    holders: list[Host] = field(default_factory=list)  # several only while the team lets it run twice
    current: set[int] = field(default_factory=set)  # the generations that they had before the present command
    witnesses: set[str] = field(default_factory=set)  # the hosts that a deploy could tell about the holders
    together: set[str] = field(default_factory=set)  # the hosts, also replaced ones, on which it is to run twice
    given_up: set[str] = field(default_factory=set)  # the hosts that were down when a deploy started it elsewhere
    chosen: set[str] = field(default_factory=set)  # those that served it after the last deploy, if that has succeeded
    _running: set[str] = field(default_factory=set)

    def watch(self, hosts: list[Host]) -> bool:
        """Look at all hosts of the fleet; return whether the database has started on another one."""
        running = [host for host in hosts if DATABASE in host.containers]
        started = [host for host in running if host.name not in self._running and host not in self.holders]
        self._running = {host.name for host in running}
        staying = [host for host in self.holders if host in running and (host.is_up or not started)]
        holders = [*staying, *started] or self.holders
        if started or any(host.is_up and host not in holders for host in self.holders):
            self.witnesses = set()
        self.holders = holders
        if len(holders) > 1:
            self.together = {host.name for host in holders}
        self.current = {host.volumes.get(DATABASE, host.written.get(DATABASE, EMPTY)) for host in self.holders}
        return bool(started)

    def note(self, run: Run, hosts: list[Host], wanted: list[str]) -> None:
        """Learn from a command whose inventory has the database on the ``wanted`` hosts."""
        if run.does("deploy"):
            # The team may return to a host that it had given up, where the database still runs.
            self._running -= run.answering.intersection(wanted)
        if run.does("deploy") and run.result.code == 0:
            self.together.intersection_update(wanted)
        self._note_choice(run, wanted)
        has_moved = self.watch(hosts)
        is_told = has_moved or (run.does("deploy") and run.result.code == 0)
        if is_told and all(host.is_up and host.name in run.after for host in self.holders):
            self.witnesses |= run.answering

    def _note_choice(self, run: Run, wanted: list[str]) -> None:
        if not (run.does("deploy") or run.does("rollback") or run.does("remove")):
            return
        self.given_up -= run.answering
        # It has started by a command that saw no record, so its host knows of no replacement.
        started = (DATABASE in run.after[name].containers for name in run.after if name not in self._running)
        if any(started) and not run.answering & self.witnesses:
            self.given_up.clear()
        has_succeeded = run.does("deploy") and run.result.code == 0
        self.chosen = {name for name in wanted if has_succeeded and DATABASE in run.after[name].serving()}
        is_new = any(DATABASE not in run.before[name].containers for name in self.chosen)
        if is_new and run.answering & self.witnesses:
            self.given_up |= {host.name for host in self.holders if not host.is_up and host.name not in wanted}

    def is_reached(self, run: Run) -> bool:
        """Return whether a command could see the current data on a holder."""
        return any(host.is_up and host.name in run.before and DATABASE in host.volumes for host in self.holders)
