"""Return a fleet to an earlier release: an ordinary rollout, in which each host installs its own kept package."""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from pyinfra.context import host as current

from consul_docker_host.core.invocation import command
from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy.executing.rollback_steps import deployed_selection
from pyinfra_deploy.executing.rollout import Rollout
from pyinfra_deploy.facts import Extra, observe
from pyinfra_deploy.inventory.data import APPLICATIONS, Hosts
from pyinfra_deploy.inventory.index import withheld
from pyinfra_deploy.inventory.instructions import Instructions, instructions_in, with_instructions
from pyinfra_deploy.observing.comparison import Comparison, chosen_applications
from pyinfra_deploy.observing.host_removals import with_rollback_removals
from pyinfra_deploy.observing.kept_package import add_kept_packages
from pyinfra_deploy.observing.new_package import NewPackage
from pyinfra_deploy.observing.observation import plan_extras
from pyinfra_deploy.outcome import NOT_KEPT, DeployStoppedError, Outcome, State
from pyinfra_deploy.planning.hosts import Observed, PackageChange
from pyinfra_deploy.planning.plan import Plan
from pyinfra_deploy.planning.revisions import by_package
from pyinfra_deploy.planning.risks import grouped, listed
from pyinfra_deploy.planning.rollback_goal import (
    REBUILD,
    Choice,
    CommandFor,
    Goal,
    NoWayBackError,
    goals_of,
    kept_versions,
    require_served,
)
from pyinfra_deploy.planning.way_back import WayBack
from pyinfra_deploy.record.history import History, Release
from pyinfra_deploy.remote.check_report import application_states
from pyinfra_deploy.ssh.session import (
    ask,
)
from pyinfra_deploy.steps import application_secrets
from pyinfra_deploy.steps.applications import note_states
from pyinfra_deploy.steps.releases import read_history

STAYS = "data, migrations, secrets and host settings stay as they are"
_REBUILT = "  the record of deploys is missing or outdated, so the choice follows the packages that the hosts have had"


@dataclass(kw_only=True)
class Rollback(Rollout):
    """A rollout to the release of ``version``, or else to the former one. It reads no local package and no secret."""

    version: str = ""
    command_for: CommandFor = lambda version, _limit: f"{command()} deploy.rollback --to {version}"
    histories: dict[str, History] = field(init=False, default_factory=dict)
    lacking: dict[str, Release] = field(init=False, default_factory=dict)
    _settings: dict[str, str] = field(init=False, default_factory=dict)
    _goals: list[Goal] = field(init=False, default_factory=list)
    _ways: list[WayBack] = field(init=False, default_factory=list)

    def __post_init__(self) -> None:
        self.hosts = {name: _without_local_package(data) for name, data in self.hosts.items()}
        self.everyone = {name: _without_local_package(data) for name, data in self.everyone.items()}
        self.steps = partial(self._steps_if_able, self.steps)
        super().__post_init__()
        self.fleet = replace(self.fleet, is_rollback=True)

    def _steps_if_able(self, steps: Callable[[], object]) -> None:
        """Add the steps, unless the host cannot go back: waiting for its health would keep the others from it."""
        if current.name in self.lacking or not self.histories[current.name].has_package:
            note_states()
        else:
            steps()

    def compare(self) -> None:
        """Choose the release, and observe the hosts that have answered."""
        faults = self._read_records()
        self.done |= {each.host: each for each in faults if each.host in self.hosts}
        self._choose_goals()
        for goal in self._goals:
            self._aim_at(goal)
            for line in (*self._announcement(goal.release()), *self._reasons(goal)):
                self.say(line)
        observed = self.observe([name for name in self.hosts if name in self.histories])
        self.record(observed | {each.host: Observed(compared=each) for each in faults})
        with self._refusing():
            for way in self._ways:
                way.require_successors(self.fleet, self.allowed)
                for line in way.notes(self.fleet):
                    self.say(line)
            _require_variables(observed)

    def _read_records(self) -> tuple[Outcome, ...]:
        """Read the histories and settings, also outside of --limit; return the faults of hosts that give no answer."""
        self.tell("", "read which packages the hosts have kept")
        everyone = self.all_hosts
        answers, faults = ask(everyone, lambda: (read_history(), observe().settings))
        for name in (each for each in everyone if each in answers):
            self.histories[name], self._settings[name] = answers[name]
        return faults

    @contextmanager
    def _refusing(self, offers: Iterable[str] = ()) -> Iterator[None]:
        """Turn a NoWayBackError into the plan's refusal, with a further line of advice for each offer."""
        try:
            yield
        except NoWayBackError as error:
            remedy = "\n  ".join((error.refusal.remedy, *offers))
            self.plan = Plan(refusal=error.refusal._replace(remedy=remedy))
            raise DeployStoppedError(error.refusal.reason) from None

    def _choose_goals(self) -> None:
        """Choose the release for the hosts of each package; stop if there is none."""
        groups = (group for group in by_package(self.all_hosts) if self.hosts.keys() & set(group))
        packages = [{name: self.histories[name] for name in group if name in self.histories} for group in groups]
        choice = Choice(hosts=self.hosts, command_for=self.command_for)
        with self._refusing(choice.offers(packages)):
            self._goals = goals_of(packages, self.version)
            for goal in () if self.version else self._goals:
                require_served(goal)
                choice.require_packages(goal)

    def _aim_at(self, goal: Goal) -> None:
        """Tell each host of a package the build, the package file and the applications to which it returns."""
        families = {name: each.family for name, each in goal.histories.items() if each.has_package}
        chosen = {
            name: self._with_release(name, goal.release(families[name])) for name in self.hosts if name in families
        }
        aim = Instructions(goal=goal.build)
        hosts = {name: with_instructions(data, aim) for name, data in chosen.items() if name not in self.lacking}
        add_kept_packages(hosts, goal)
        way = self._way_back(goal, hosts)
        if way and not way.is_complete:
            self._ways.append(way)
            self._use_applications_of(way)
            for name, data in hosts.items():
                deployed = deployed_selection(self._settings[name])
                data[APPLICATIONS] = deployed if way.keeps_selection(name) else list(way.applications(name))
                data.update(with_instructions(data, Instructions(chooses=True)))
        self.hosts = {**self.hosts, **hosts}

    def _way_back(self, goal: Goal, hosts: Hosts) -> WayBack | None:
        """Return what decides these hosts' applications; None if it is unknown which applications the build has."""
        kept = next(filter(None, (instructions_in(data).kept_package for data in hosts.values())), None)
        required = kept.required if kept else goal.entry.required
        if required is None:
            return None
        own = {name: application_secrets.selection({APPLICATIONS: ""}, self._settings[name]) for name in hosts}
        built_in = kept.selection if kept else goal.release().selection
        unnamed = (
            {} if built_in else _run_unnamed({name: hosts[name] for name in hosts if not own[name]}, required, kept)
        )
        return WayBack(
            goal=goal,
            required=required,
            selections={name: own[name] or built_in or unnamed.get(name, "") for name in hosts},
            inventory={name: self.fleet.targets[name].applications or () for name in hosts},
            returned=self._find_returned(hosts),
        )

    def _find_returned(self, hosts: Hosts) -> dict[str, set[str]]:
        """Return the applications that a replaced host keeps out of DNS, unless the inventory gives them to it."""
        holdings = [each for history in self.histories.values() for each in history.record.data]
        replaced = {
            name: {each.application for each in holdings if self.histories[name].data_id in each.replaced}
            - set(self.fleet.targets[name].applications or ())
            for name in hosts
        }
        asked = {name: data for name, data in hosts.items() if replaced[name]}
        answers, _ = ask(asked, lambda: application_states(observe("check").check))
        return {name: {each for each in replaced[name] if answers[name].get(each) == "broken"} for name in answers}

    def _use_applications_of(self, way: WayBack) -> None:
        """Let the plan use the former package's applications and their order, and not those of this checkout."""
        targets = dict(self.fleet.targets)
        for name, target in self.fleet.targets.items():
            if name in way.goal.histories or name not in self.histories:
                shipped = tuple(each for each in target.applications or () if each in way.required)
                targets[name] = replace(target, order=tuple(way.required), applications=shipped)
        self.fleet = replace(self.fleet, targets=targets)

    def _with_release(self, name: str, release: Release) -> Mapping[str, Any]:
        """Return a host's data with the instruction to install its kept copy of a release, unless it has that one.

        A host that has kept no copy is added to ``lacking`` instead.
        """
        data = self.hosts[name]
        history = self.histories[name]
        if not history.releases or release.is_same(history.installed):
            return data
        own = history.own_copy(release, has_repository=bool(data.get("cdh_repository_url")))
        if own is None:
            self.lacking[name] = release
            return data
        return with_instructions({**data, "cdh_package_name": own.name}, Instructions(release=own))

    def _announcement(self, release: Release) -> Iterator[str]:
        """Yield the first lines of a rollback: its version, what stays, and the hosts that lack the package."""
        origin = f", which {release.who} deployed at {release.time}" if release.who and not release.is_rollback else ""
        yield f"rollback: to {release.name} {release.number}{origin}"
        yield f"  {STAYS}"
        if versions := kept_versions(each for name, each in self.histories.items() if name in self.hosts):
            yield f"  choose with --to among the versions that all hosts have kept: {', '.join(versions)}"
        if lacking := [name for name, each in self.lacking.items() if each.is_same(release)]:
            yield f"warning: {NOT_KEPT} {release.number} on {listed(lacking)}, where nothing will change"

    def _reasons(self, goal: Goal) -> Iterator[str]:
        """Yield what the user should know of the choice."""
        if goal.is_rebuilt and not self.version:
            yield _REBUILT
        if goal.revision.secrets and not goal.revision.is_rollback:
            yield f"  the last deploy has changed {listed(goal.revision.secrets)}"
        returning_hosts = {name for each in self._goals for name in each.histories}
        others = [name for name in self.hosts if name in self.histories and name not in returning_hosts]
        if others and goal is self._goals[-1]:
            yield f"  the package of {listed(others)} stays; to roll it back, name its hosts with --limit"

    def extras(self) -> tuple[Extra, ...]:
        """Return what the steps of a rollback and its plan need of the current host."""
        return "unapplied", *plan_extras()

    def read_state(self) -> Observed:
        """Return the current host's state, and what its kept package and its former applications would change."""
        told = instructions_in(current.data.dict())
        state = Comparison(is_chosen=False, package=told.kept_package)
        history = self.histories[current.name]
        seen = replace(state.as_found(), applications=tuple(state.stored.started))
        if wanted := told.release:
            selection = application_secrets.selection({APPLICATIONS: ""}, observe().settings)
            seen = with_return_to(seen, history.current, wanted, selection, is_settled=state.is_settled())
        files = state.changed_files()
        if files is not None:
            # After half an installation, the containers may be those of either version.
            seen = replace(seen, restarts=seen.started if history.partial else state.restarts(files))
        seen = replace(seen, keeps_consul=state.keeps_consul(files))
        return self._with_former_applications(with_rollback_removals(seen, state, wanted))

    def _with_former_applications(self, seen: Observed) -> Observed:
        way = next((each for each in self._ways if current.name in each.selections), None)
        if way is None:
            return seen
        names = way.applications(current.name)
        # An application that leaves a server may stay there, with the former package, until it serves elsewhere.
        interim = seen.started if self.fleet.targets[current.name].is_server and seen.packages else None
        needed = [name for name in way.required if name in (*names, *(interim or ()))]
        lacking = (line for name in needed for line in _unset_variables(name, way.required[name]))
        return replace(seen, applications=names, lacking=tuple(lacking))

    def outcomes(self) -> tuple[Outcome, ...]:
        """Return the results, in which a host that lacks the package has failed."""
        return tuple(self._with_lack(each) for each in super().outcomes())

    def _with_lack(self, outcome: Outcome) -> Outcome:
        """Return a host's result, changed to a failure with its remedy if the host has not kept the package."""
        release = self.lacking.get(outcome.host)
        if release is None:
            return outcome
        reason = f"{NOT_KEPT} {release.number}"
        return replace(outcome, state=State.FAILED, step="", reason=reason, advice=REBUILD.format(release.name))

    def untried(self, name: str, state: State) -> Outcome:
        """Return the result of a host without a turn, whose version is known even if it was not compared."""
        outcome = super().untried(name, state)
        installed = self.histories[name].installed if name in self.histories else None
        return replace(outcome, before=installed.version, after=installed.version) if installed else outcome

    def applications(self, name: str) -> tuple[str, ...]:
        """Return the applications that a host is to run, whatever the inventory says."""
        return tuple(sorted(self.fleet.wanted(name))) if name in self.fleet.observed else ()


def _without_local_package(data: Mapping[str, Any]) -> dict[str, Any]:
    """Return a host's data with cdh_packages pointing nowhere, so that a rollback never uses a package of dist/."""
    source = instructions_in(data).source or data.get("cdh_packages")
    return with_instructions({**data, "cdh_packages": os.devnull}, Instructions(source=source))


def _run_unnamed(hosts: Hosts, shipped: Iterable[str], kept: NewPackage | None) -> dict[str, str]:
    """Return the names of the ``shipped`` applications that each host runs with an empty APPLICATIONS.

    Without the former build's ``kept`` package, the installed one tells which applications keep data.
    """

    def question() -> str:
        stored = observe("applications").applications
        left_out = withheld(kept.index if kept else stored.index, stored.present)
        return " ".join(name for name in shipped if name not in left_out)

    return ask(hosts, question)[0]


def _unset_variables(application: str, required: tuple[str, ...]) -> Iterator[str]:
    path = ENV_FILE.format(application)
    if unset := application_secrets.find_unset_variables(path, required):
        yield f"the former version of {application} needs {', '.join(unset)}, which {path} lacks"


def _require_variables(observed: Mapping[str, Observed]) -> None:
    if lacking := grouped((line, name) for name, seen in observed.items() for line in seen.lacking):
        reason = "\n".join(f"{line} on {', '.join(hosts)}" for line, hosts in lacking)
        remedy = "secrets never go back, so add NAME=VALUE to that file on these hosts, and repeat the rollback"
        raise NoWayBackError(reason, remedy)


def with_return_to(
    found: Observed, have: Release | None, wanted: Release, selection: Any, *, is_settled: bool
) -> Observed:
    """Return a host's state with the changes of going from the release ``have`` to ``wanted``.

    ``selection`` is the host's setting APPLICATIONS.
    """
    replaced = have.name if have and have.name != wanted.name else ""
    before = have.version if have else found.history.partial if found.history else ""
    change = PackageChange(name=wanted.name, before=before, after=wanted.version, replaces=replaced)
    started = found.started or ()
    if wanted.applications is None:
        return replace(found, packages=(change,), applications=started, restarts=None)
    names = chosen_applications(selection or wanted.selection, tuple(wanted.applications), started)
    if have is None or have.applications is None:
        return replace(found, packages=(change,), applications=names, restarts=None)
    restarts = tuple(name for name in names if have.applications.get(name) != wanted.applications[name])
    keeps_programs = is_settled and have.programs == wanted.programs
    return replace(found, packages=(change,), applications=names, restarts=restarts, keeps_programs=keeps_programs)
