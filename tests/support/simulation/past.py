"""What somebody who has watched the hosts knows of their releases. The deploy's own record is never read."""

from dataclasses import dataclass, field

from tests.support.simulation.database import Database
from tests.support.simulation.events import CACHE
from tests.support.simulation.host import SECRETS, Host
from tests.support.simulation.project import Project
from tests.support.simulation.run import Run
from tests.support.simulation.secret_values import Secrets


@dataclass
class Past:
    """``served``, ``failed`` and ``abandoned`` are by version; the last two have the hosts that can know it."""

    served: dict[str, list[dict[str, Host]]] = field(default_factory=dict)  # the hosts, whenever all have served it
    replaced_by_hand: set[str] = field(default_factory=set)  # those that all hosts that were up served until a hotfix
    failed: dict[str, set[str]] = field(default_factory=dict)
    abandoned: dict[str, set[str]] = field(default_factory=dict)
    # The last version that a deploy has brought to all hosts, while only deploys that all hosts saw have followed.
    good: str = ""
    before_good: str = ""  # the one that was ``good`` before it
    returning_to: str = ""  # the target of the last command that has changed hosts, if that was a rollback
    has_failed_by_secret: bool = False  # the last deploy has changed nothing else on hosts that served
    has_colleague: bool = False  # somebody has installed a package by hand
    named: set[str] = field(default_factory=set)  # the targets of --to
    secrets: Secrets = field(default_factory=Secrets)
    database: Database = field(default_factory=Database)
    caches: set[str] = field(default_factory=set)  # the hosts that last ran the cache together
    was_cache_tried: bool = False  # a deploy has set out to start it, and the record may not know with which result
    names: dict[str, str] = field(default_factory=dict)  # by host, cdh_fleet of its last successful deploy
    stopped: set[tuple[str, str]] = field(default_factory=set)  # each host and application that an inventory has parted
    left_behind: set[str] = field(default_factory=set)  # the versions after a rollback's target, until they serve again
    confirmed: set[str] = field(default_factory=set)  # those that a deploy has seen serve, and could record

    def forget(self, host: str) -> None:
        """Note that a host has lost its record."""
        self.names.pop(host, None)
        self.secrets.forget(host)
        of_database = self.database.witnesses, self.database.given_up, self.database.chosen
        for knowing in (*self.failed.values(), *self.abandoned.values(), *of_database):
            knowing.discard(host)
        # Without a record, a host that returns keeps its choice.
        if not self.database.witnesses:
            self.database.given_up.clear()

    def note(self, run: Run, project: Project) -> None:
        """Learn from a command."""
        if run.does("deploy"):
            self.secrets.note(run, project)
            self._note_serving(run.before)
            self._note_failures(run)
            self._note_serving(run.after)
            self._note_confirmed(run)
            self._note_good(run)
            self._note_stops(run)
            self.was_cache_tried |= any(name in run.chosen for name in project.hosts_of(CACHE))
            self.returning_to = ""
        elif run.does("rollback"):
            self._note_rollback(run)
        elif run.does("remove"):
            for name in run.installed_on:
                self.forget(name)
        if run.does("deploy") or run.does("rollback"):
            self._note_caches(run, project)

    def note_installation(self, version: str, before: dict[str, Host]) -> None:
        """Learn that somebody has installed a version by hand on some of these hosts."""
        self.replaced_by_hand |= {served_version(before)} - {""}
        self.has_colleague = True
        self.has_failed_by_secret = False
        self.returning_to = ""
        if order_of(version) <= order_of(self.good):
            self.good = ""

    def _note_serving(self, hosts: dict[str, Host]) -> None:
        if version := served_version(hosts):
            self.served.setdefault(version, []).append(hosts)
            self.abandoned.pop(version, None)
            self.left_behind.discard(version)
            if not any(_has_crashed(host) for host in hosts.values() if host.version == version):
                self.failed.pop(version, None)

    def _note_confirmed(self, run: Run) -> None:
        if run.answering == set(run.before):
            self.confirmed.add(served_version(run.before))
        if run.result.code == 0:
            self.confirmed.add(served_version(run.after))

    def _note_caches(self, run: Run, project: Project) -> None:
        running = {name for name, host in run.after.items() if CACHE in host.containers}
        # The inventory has given up a copy that runs only because the host has not had its turn.
        self.caches = running.intersection(project.hosts_of(CACHE)) or running or self.caches

    def _note_stops(self, run: Run) -> None:
        for name, host in run.after.items():
            ended = run.before[name].containers.keys() - host.containers.keys()
            self.stopped |= {(name, each) for each in ended.intersection(host.shipped)}

    def _note_failures(self, run: Run) -> None:
        unhealthy = {each["host"] for each in run.result.report["hosts"] if each["state"] == "unhealthy"}
        for name in unhealthy.intersection(run.installed_on):
            host = run.after[name]
            if _has_crashed(host) and host.version not in self.served and run.result.code == 1:
                self.failed[host.version] = run.answering

    def _note_good(self, run: Run) -> None:
        is_seen = run.answering == set(run.after)
        changed = {what for _, what in run.changes() if not any(what in host.shipped for host in run.after.values())}
        is_secret = bool(changed) and all(what.startswith(SECRETS) for what in changed)
        was_good = bool(self.good) and served_version(run.before) == self.good
        self.has_failed_by_secret = is_seen and was_good and is_secret and run.result.code == 1
        if is_seen and run.result.code == 0 and not run.command.limit:
            if (version := served_version(run.after)) != self.good:
                self.before_good = self.good if served_version(run.before) in {"", self.good, version} else ""
                self.good = version
        elif not is_seen or {served_version(run.before), served_version(run.after)} - {"", self.good}:
            self.good = ""

    def _note_rollback(self, run: Run) -> None:
        self.good = ""
        self.has_failed_by_secret = False
        is_seen = run.answering == set(run.after)
        # Whoever has tried a new or an abandoned version, and has seen it fail, wants the next rollback to leave it.
        has_failed = run.result.code == 1 or any(each["state"] == "unhealthy" for each in run.result.report["hosts"])
        has_failed_trial = has_failed and run.target not in self.served.keys() - self.left_behind
        self.left_behind |= {each for each in self.served if order_of(each) > order_of(run.target)}
        self.confirmed -= self.left_behind
        self.returning_to = run.target if is_seen and run.installed_on and not has_failed_trial else ""
        for name in run.installed_on:
            if order_of(left := run.before[name].version) > order_of(run.target):
                self.abandoned[left] = run.answering
        # Somebody has asked for this version, so repeating the rollback may finish it.
        if run.command.to:
            self.named.add(run.target)
            self.failed.pop(run.target, None)
            self.abandoned.pop(run.target, None)
        if version := served_version(run.after):
            self.served.setdefault(version, []).append(run.after)


def served_version(hosts: dict[str, Host]) -> str:
    """Return the version with which all hosts that are up, and not blank, serve; empty if there is none."""
    used = [host for host in hosts.values() if host.is_up and host.build]
    is_well = all(host.serving() >= set(host.selected()) and not host.is_partial for host in used)
    return used[0].version if is_well and len({host.version for host in used}) == 1 else ""


def order_of(version: str) -> list[int]:
    """Return the sort key of a version."""
    return [int(part) for part in version.replace("-", ".").split(".") if part]


def _has_crashed(host: Host) -> bool:
    return not all(each.application.works_on(host.name) for each in host.containers.values())
