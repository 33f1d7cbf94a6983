"""Deploy to a fleet: observe it, make the plan, check its risks, prepare the hosts, and run the waves.

DeployStoppedError is the one way to stop. The next run compares the hosts again, and so resumes from there.
"""

import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import reduce
from typing import Any

from pyinfra_deploy.clusters import missed_rotation
from pyinfra_deploy.clusters.cluster import NoTokenError, invited
from pyinfra_deploy.executing.preparation import prepare_hosts
from pyinfra_deploy.executing.set_up import find_extra_packages, install_programs
from pyinfra_deploy.facts import Extra
from pyinfra_deploy.host import extras_of
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import APPLICATIONS, Hosts
from pyinfra_deploy.inventory.instructions import Instructions, with_instructions
from pyinfra_deploy.observing.comparison import Comparison
from pyinfra_deploy.observing.host_removals import with_deploy_removals
from pyinfra_deploy.observing.members import inventory_warnings
from pyinfra_deploy.observing.observation import (
    Observer,
    has_other_package,
    plan_extras,
    with_catalog,
    with_other_hosts,
)
from pyinfra_deploy.observing.server_watch import ServerWatch, read_view
from pyinfra_deploy.observing.witness import confirmed
from pyinfra_deploy.outcome import DeployStoppedError, Outcome, State, bad_names
from pyinfra_deploy.planning import drift
from pyinfra_deploy.planning.fleet_warnings import differing_versions, found_versions, planned_versions, warning_lines
from pyinfra_deploy.planning.hosts import Fleet, Observed, target_of
from pyinfra_deploy.planning.instances import Instances
from pyinfra_deploy.planning.no_host import require_hosts
from pyinfra_deploy.planning.placement import names_on
from pyinfra_deploy.planning.plan import Plan, fallback_of, make_plan, set_up_refusal
from pyinfra_deploy.planning.quorum import View
from pyinfra_deploy.planning.removal_plan import plan_with_risks, to_observe
from pyinfra_deploy.planning.risks import Verdict, last_instances, removable_packages
from pyinfra_deploy.planning.schedule import Kind, Wave, after, count_of, removal_waves, waves_of
from pyinfra_deploy.planning.waves import is_sound
from pyinfra_deploy.reports.plan_report import plan_lines, risk_lines
from pyinfra_deploy.ssh.session import Tell, ask, silent
from pyinfra_deploy.ssh.step_runner import node_of, run_steps
from pyinfra_deploy.steps.health import sparing
from pyinfra_deploy.steps.names import APPLY, INSTALL, JOIN

QUORUM_SECONDS = 90.0
# For so long the servers' views are as good as new ones, unless a host has been changed.
FRESH_SECONDS = 5.0
AT_START = "before the first host"


@dataclass(kw_only=True)
class Rollout:
    """One deploy: its hosts, its steps, and the results so far.

    The hooks ``prepare``, ``begin`` and ``renew_lock`` may raise DeployStoppedError.
    """

    hosts: Hosts
    steps: Callable[[], object]
    sizes: tuple[str, ...]
    dry: bool
    tell: Tell
    say: Callable[[str], None]
    is_removal: bool = False
    prepare: Callable[[], None] = lambda: None  # runs before the hosts are observed
    begin: Callable[[], None] = lambda: None  # runs before the first wave, unless the plan is refused
    renew_lock: Callable[[], None] = lambda: None  # runs before each wave
    show_plan: Callable[[str], None] = lambda _line: None
    everyone: Hosts = field(default_factory=dict)  # also the hosts that --limit leaves out
    allowed: Collection[str] = ()
    secure_servers: Hosts = field(default_factory=dict)  # those that make join tokens, also outside of ``hosts``
    done: dict[str, Outcome] = field(default_factory=dict)
    checks: dict[str, Any] = field(default_factory=dict)  # by host, its check at the comparison
    stopped: str = ""
    plan: Plan = field(init=False, default_factory=Plan)
    fleet: Fleet = field(init=False)
    pending: list[Wave] = field(init=False, default_factory=list)
    uploaded: dict[str, str] = field(init=False, default_factory=dict)
    fresh_until: float = field(init=False, default=0.0)
    _set_up: dict[str, Outcome] = field(init=False, default_factory=dict)  # the hosts that have got programs
    _just_asked: frozenset[str] = field(init=False, default=frozenset())

    def __post_init__(self) -> None:
        targets = {name: target_of(data, is_chosen=name in self.hosts) for name, data in self.all_hosts.items()}
        if self.is_removal:
            targets = {name: replace(target, applications=()) for name, target in targets.items()}
        self.fleet = Fleet(targets=targets, observed={})

    @property
    def all_hosts(self) -> Hosts:
        """The data of every host of the inventory."""
        return {**self.everyone, **self.hosts}

    def run(self) -> None:
        """Deploy to all hosts, or stop with a reason."""
        try:
            with stopping(AT_START):
                self.prepare()
            self.compare()
            self.observe_cluster()
            self.make_plan()
            self.check_plan()
            if not self.dry:
                self._set_up_hosts()
                self.prepare_hosts()
                with stopping(AT_START):
                    self.begin()
                self.run_waves()
        except DeployStoppedError as halt:
            self.stop(str(halt))
        self._note_versions()

    def is_up_to_date(self) -> bool:
        """Compare all hosts, and return whether none has to change; such a deploy needs no lock.

        If none has to change, the results and the plan are complete afterwards.
        """
        # Most deploys bring a new package, and then the hosts are observed only once, under the lock.
        if has_other_package(dict(list(self.hosts.items())[:1])):
            return False
        observed = self.observe(list(self.hosts))
        if not all(needs_nothing(each.compared) for each in observed.values()):
            return False
        self.record(observed)
        self.fleet = with_other_hosts(self.fleet, self.everyone)
        with self._servers() as watch:
            watch.ask_left_out()
        self.make_plan()
        try:
            self.check_plan()
        except DeployStoppedError as halt:
            self.stop(str(halt))
        self._note_versions()
        return True

    def _note_versions(self) -> None:
        """Warn of the versions that still differ at the end, or would after a dry run's plan."""
        if self.is_removal:
            return
        versions = found_versions(self.fleet) | {name: each.after for name, each in self.done.items()}
        if self.dry and not self.stopped:
            versions |= planned_versions(self.fleet)
        differing = differing_versions(self.all_hosts, versions, self.plan.left_out)
        self.plan = replace(self.plan, warnings=(*drift.lasting(self.plan.warnings, self.done), *differing))

    def observe(self, names: Sequence[str]) -> dict[str, Observed]:
        """Return the state of these hosts, and how each differs from the inventory; change none."""
        self.tell("", "compare all hosts with the inventory")
        observer = Observer(self.steps, self.extras, self.read_state)
        hosts = {name: self.hosts[name] for name in names}
        outcomes = run_steps(hosts, observer.steps, dry=True, tell=silent, checks=self.checks)
        self.tell("", "")
        marked = outcomes if self.is_removal else missed_rotation.mark_hosts(outcomes, self.checks, self.all_hosts)
        return {outcome.host: observer.observed(outcome) for outcome in marked}

    def extras(self) -> tuple[Extra, ...]:
        """Return what the steps and the plan need of the current host, so that one call reads all of it."""
        return () if self.is_removal else (*extras_of(host_data()), *plan_extras())

    def read_state(self) -> Observed:
        """Return the state of the host whose steps have just been compared."""
        state = Comparison(is_chosen=True)
        return with_deploy_removals(state.with_changes(), state)

    def compare(self) -> None:
        """Observe the hosts, and record those that need nothing or cannot be changed."""
        self.record(self.observe(list(self.hosts)))

    def record(self, observed: Mapping[str, Observed]) -> None:
        """Take these observations as the state of the fleet."""
        self.fleet = replace(self.fleet, observed=observed)
        for name, seen in observed.items():
            # The plan's refusal names a missing variable.
            if not seen.lacking and (self.dry or not seen.compared.is_good):
                self.done[name] = seen.compared
            elif needs_nothing(seen.compared):
                self.skip(seen.compared)

    def skip(self, outcome: Outcome) -> None:
        """Record a host that needs nothing."""
        self.done[outcome.host] = replace(outcome, state=State.OK)

    def observe_cluster(self) -> None:
        """Ask what else the plan needs: the hosts that --limit leaves out, Consul's catalog, and the servers' views."""
        if self.is_removal:
            return
        self.tell("", "look for the applications on the other hosts")
        self.fleet = with_catalog(with_other_hosts(self.fleet, self.all_hosts), self.all_hosts)
        self.tell("", f"ask the servers for their leader, for up to {QUORUM_SECONDS:g} s")
        with self._servers() as watch:
            watch.ask_left_out()
            for datacenter in self.fleet.datacenters:
                watch.observe(datacenter)
        self.tell("", "")

    def make_plan(self) -> None:
        """Make the plan, and show it."""
        if self.is_removal:
            found = with_other_hosts(to_observe(self.fleet), self.all_hosts)
            self.plan = plan_with_risks(self.fleet, found.observed, self.sizes, self.allowed)
        else:
            plan = make_plan(self.fleet, self.sizes, self.allowed)
            warnings = (*inventory_warnings(self.fleet, self.all_hosts), *drift.drift_warnings(self.fleet))
            self.plan = require_hosts(replace(plan, warnings=warnings), self.fleet, self.allowed)
        self.pending = list(self.plan.waves)
        for line in plan_lines(self.plan):
            self.show_plan(line)

    def check_plan(self) -> None:
        """Warn of the risks that do not stop the deploy, and stop for the others."""
        for line in risk_lines(self.plan.risks, Verdict.WARNING, Verdict.ALLOWED):
            self.say(line)
        if self.plan.refusal:
            raise DeployStoppedError(self.plan.refusal.reason)
        with stopping(AT_START):
            require_allowed(self.plan)
        # Otherwise the last lines follow at once, and have them.
        if self.is_removal or (self.pending and not self.dry):
            for line in warning_lines(self.plan.warnings):
                self.say(line)

    def _set_up_hosts(self) -> None:
        """Install the missing programs, and stop if any host cannot get them or its extra packages."""
        if names := [name for name in self.fleet.changing if self.fleet.observed[name].needs.programs]:
            self.say(f"== install the missing programs on {count_of(len(names), 'host')}")
        outcomes = install_programs(self.hosts, self.fleet, self.tell)
        self._set_up = {each.host: each for each in outcomes if each.is_good}
        failed = [each for each in outcomes if not each.is_good]
        if faults := failed or find_extra_packages(self.hosts, self.fleet, self.tell):
            for fault in faults:
                version = self.fleet.observed[fault.host].compared.before
                self.done[fault.host] = replace(fault, before=version, after=version)
            refusal = set_up_refusal([each.host for each in faults])
            self.plan = replace(self.plan, refusal=refusal)
            raise DeployStoppedError(refusal.reason)

    def prepare_hosts(self) -> None:
        """Upload the package and pull the images; a client on which that fails is left out."""
        prepared = prepare_hosts(self.hosts, self.fleet, self.tell)
        self.uploaded = prepared.uploaded
        for fault in prepared.faults:
            version = self.fleet.observed[fault.host].compared.before
            self.done[fault.host] = replace(fault, before=version, after=version)
            self.fleet = self.fleet.with_failed(fault)
        servers = [each for each in prepared.faults if self.fleet.targets[each.host].is_server]
        if reason := "\n".join(prepared.missing_images()) or bad_names(servers):
            raise DeployStoppedError(f"stopped {AT_START}: {reason}")
        if prepared.faults:
            self.plan_again()

    def run_waves(self) -> None:
        """Run the waves of the plan."""
        while self.pending:
            self.await_quorums()
            wave = self.pending[0]
            outcomes = self.run_wave(list(wave.hosts), wave.title)
            del self.pending[0]
            self.judge(wave, outcomes)

    def await_quorums(self) -> None:
        """Wait until the servers have the leader and the quorum that the next wave needs.

        If the leader has changed or a server has gone down meanwhile, the remaining waves are planned again.
        """
        checked = None
        while checked != self.pending[0]:
            checked = self.pending[0]
            before = leaders_of(self.fleet), self.fleet.down_servers()
            with stopping(f"before {checked.name}"), self._servers() as watch:
                watch.await_turn(checked, [name for name, outcome in self.done.items() if outcome.changed])
            if before != (leaders_of(self.fleet), self.fleet.down_servers()):
                self.plan_again()

    def run_wave(self, names: Sequence[str], title: str) -> list[Outcome]:
        """Deploy to these hosts in parallel."""
        with stopping(f"before {title}"):
            self.renew_lock()
        self.say(f"== {title}: {', '.join(names[:5])}{' ...' if len(names) > 5 else ''}")
        wanted = {name: self.without_new_applications(name) or self.hosts[name] for name in names}
        uploads = {name: Instructions(uploaded=self.uploaded.pop(name, "")) for name in names}
        chosen = {name: with_instructions(wanted[name], uploads[name]) for name in names}
        try:
            outcomes = self.change(chosen)
        except NoTokenError as error:
            raise DeployStoppedError(f"stopped before {title}: {error}") from None
        except KeyboardInterrupt:
            self._note_results([self.untried(name, State.INTERRUPTED) for name in names])
            raise
        self._note_results(outcomes)
        return outcomes

    def _note_results(self, outcomes: Sequence[Outcome]) -> None:
        for each in outcomes:
            self.done[each.host] = each.following(self.done[each.host]) if each.host in self.done else each

    def _is_postponed(self, name: str) -> bool:
        return name in self.fleet.changing and self.fleet.observed[name].is_postponed and self.done[name].is_good

    def change(self, chosen: Hosts) -> list[Outcome]:
        """Run the steps on these hosts, and let other members confirm that they are in the cluster."""
        self.fresh_until = 0.0
        chosen = {name: with_instructions(data, self._known_by_plan(name)) for name, data in chosen.items()}
        joining = {name: data for name, data in chosen.items() if JOIN in self.fleet.steps(name)}
        steps = sparing(self.steps, {name: seen.drift for name, seen in self.fleet.observed.items()})
        with invited(joining, self.secure_servers, self.say) as with_tokens:
            outcomes = run_steps(
                {**chosen, **with_tokens}, steps, dry=self.dry, tell=self.tell_step, checks=self.checks
            )
        if self.dry or self.is_removal:
            return list(outcomes)
        ready = [name for name, outcome in self.done.items() if outcome.is_good]
        return confirmed(missed_rotation.add_commands(outcomes, self.all_hosts), self.hosts, ready, self.tell)

    def _known_by_plan(self, name: str) -> Instructions:
        """Return what the plan has decided for a host's steps."""
        keeps_programs = name in self.fleet.changing and self.fleet.observed[name].keeps_programs
        return Instructions(
            may_remove=removable_packages(self.allowed),
            # A rollback that is repeated after an interruption applies nothing, so there the package must.
            only_applications=keeps_programs and not self.fleet.is_rollback,
            node=node_of(self.fleet.agent(name)) if keeps_programs else "",
        )

    def tell_step(self, host: str, step: str) -> None:
        """Show a host's step; the package and `apply` return only when the applications serve."""
        names = sorted(self.fleet.starting(host) | self.fleet.restarting(host)) if step in {INSTALL, APPLY} else ()
        self.tell(host, f"{step}, and wait for {', '.join(names)}" if names else step)

    def without_new_applications(self, name: str) -> dict[str, Any]:
        """Return a server's data with the applications that it runs until its second turn; empty for any other host."""
        interim = self.pending[0].interim if self.pending else {}
        return {**self.hosts[name], APPLICATIONS: list(interim[name])} if name in interim else {}

    def judge(self, wave: Wave, outcomes: Sequence[Outcome]) -> None:
        """Note the result of a wave, and stop unless the deploy may continue."""
        failed = [outcome for outcome in outcomes if not outcome.is_good]
        self.fleet = after(self.fleet, wave, [outcome.host for outcome in outcomes if outcome.is_good])
        self._note_down_servers(failed)
        if failed and wave.kind is Kind.SERVERS:
            raise DeployStoppedError(f"stopped at {wave.name}")
        if not is_sound(outcomes):
            overtaken = self.give_up_order(outcomes, list(self.fleet.changing))
            if not overtaken:
                raise DeployStoppedError(f"stopped at {wave.name}: {bad_names(failed)}")
            self.fleet = replace(self.fleet, overtaken=tuple(overtaken), repeated=tuple(each.host for each in failed))
        else:
            for outcome in failed:
                self.fleet = self.fleet.with_failed(outcome)
        if failed:
            self.plan_again()
        # The quorum was healthy before a member's turn, and stays so if its agent has not stopped.
        if wave.quorum_after and not (wave.quorums_before and outcomes[0].has_same_agent):
            with stopping("after the servers"), self._servers() as watch:
                watch.await_voters(wave.quorum_after)

    def _note_down_servers(self, failed: Sequence[Outcome]) -> None:
        """Note for the last lines which servers are down after a wave, and how to go on if the wave has met one."""
        lost = [outcome for outcome in failed if outcome.state is State.UNREACHABLE]
        fleet = reduce(Fleet.with_failed, lost, self.fleet)
        down = fleet.down_servers()
        # The views do not show yet what the loss of a server means for a restart of the others.
        is_unsure = lost and any(map(fleet.may_restart_consul, fleet.views))
        has_met_one = any(each.host in down and not _may_spread(fleet, each) for each in failed)
        may_go_on = has_met_one and not is_unsure and not self.is_removal
        fallback = fallback_of(fleet, self.sizes, self.allowed) if may_go_on else None
        self.plan = replace(self.plan, down_servers=down, fallback=fallback)

    def give_up_order(self, wave: Sequence[Outcome], left: Sequence[str]) -> list[str]:
        """Return the hosts to update before a failed wave is tried again; empty if the deploy must stop.

        The wave may have failed because cdh.toml lists an application before one that it needs.
        """
        if self.is_removal or self.fleet.overtaken:
            return []
        failed = [outcome.host for outcome in wave if not outcome.is_good]
        candidates = [name for name in left if self._is_postponed(name) or not self.fleet.targets[name].is_server]
        others = sorted(
            (name for name in candidates if not self.fleet.is_quiet(name)),
            key=lambda name: not self._is_postponed(name),
        )
        if overtaken := Instances(self.fleet).overtaken(failed, others, {}):
            self.say(f"{bad_names(wave)}, and may need an application that cdh.toml lists later than its own")
            self.say("  going on in the order of the inventory; list each application after those that it needs")
        return overtaken

    def plan_again(self) -> None:
        """Plan the remaining waves again, after a host has failed or the leader has changed.

        The deploy stops if they would now take an application's last instance, unless that is allowed.
        """
        self.pending = list(
            removal_waves(self.fleet, self.sizes) if self.is_removal else waves_of(self.fleet, self.sizes)
        )
        named = {(risk.code, risk.subject) for risk in self.plan.risks}
        found = (risk for risk in last_instances(self.fleet, self.pending) if (risk.code, risk.subject) not in named)
        risks = {risk: risk.verdict(self.fleet, self.allowed) for risk in found}
        self.plan = replace(self.plan, risks={**self.plan.risks, **risks})
        for line in risk_lines(risks, Verdict.WARNING, Verdict.ALLOWED):
            self.say(line)
        with stopping("before the next wave"):
            require_allowed(self.plan)

    @contextmanager
    def _servers(self) -> Iterator[ServerWatch]:
        """Yield the object that asks the servers for their views, and keep their answers afterwards."""
        fresh = self.fleet.views_of(self._just_asked) if time.monotonic() < self.fresh_until else {}
        watch = ServerWatch(
            fleet=self.fleet,
            hosts=self.all_hosts,
            ask=lambda servers: ask(servers, read_view)[0],
            tell=self.tell,
            seconds=QUORUM_SECONDS,
            fresh=fresh,
        )
        try:
            yield watch
        finally:
            self.fleet = watch.fleet
            if watch.fresh is not fresh:
                self.note_views(watch.fresh)

    def note_views(self, views: Mapping[str, View]) -> None:
        """Take these answers as the servers' present views."""
        self.fleet = replace(self.fleet, views={**self.fleet.views, **views})
        self._just_asked = frozenset(views)
        self.fresh_until = time.monotonic() + FRESH_SECONDS

    def stop(self, reason: str) -> None:
        """Record why the deploy stops; no more hosts are changed."""
        left = sum(name not in self.done for name in self.hosts)
        self.stopped = reason
        if left:
            self.stopped += f"; {count_of(left, 'host')} {'was' if left == 1 else 'were'} not tried"

    def outcomes(self) -> tuple[Outcome, ...]:
        """Return the results of all hosts in the inventory's order, also of those that were not tried."""
        waiting = {
            name: replace(self.done[name], state=State.WAITING) for name in filter(self._is_postponed, self.done)
        }
        known = self.done | waiting
        outcomes = (known.get(name) or self.untried(name, State.WAITING) for name in self.hosts)
        complete = (each.following(self._set_up[each.host]) if each.host in self._set_up else each for each in outcomes)
        return tuple(replace(outcome, applications=self.applications(outcome.host)) for outcome in complete)

    def untried(self, name: str, state: State) -> Outcome:
        """Return the result of a host that has not finished a turn."""
        version = self.fleet.observed[name].compared.before if name in self.fleet.observed else ""
        return Outcome(host=name, state=state, before=version, after=version)

    def applications(self, name: str) -> tuple[str, ...]:
        """Return the applications that a host is to run."""
        if self.is_removal:
            return ()
        with_data = self.fleet.wanted(name).intersection(self.fleet.targets[name].unnamed)
        return (*sorted(with_data), *names_on(self.hosts[name]))


def _may_spread(fleet: Fleet, failed: Outcome) -> bool:
    """Return whether a host's failure may come from a change that other hosts are still to get.

    That is so if the host is unhealthy after starting an application that is still to restart elsewhere.
    """
    others = (name for name in fleet.changing if name != failed.host)
    is_shared = any(fleet.starting(failed.host) & fleet.restarting(name) for name in others)
    return failed.state is State.UNHEALTHY and is_shared


@contextmanager
def stopping(when: str) -> Iterator[None]:
    """Add to the reason of a stop when it has come."""
    try:
        yield
    except DeployStoppedError as error:
        raise DeployStoppedError(f"stopped {when}: {error}") from None


def require_allowed(plan: Plan) -> None:
    """Stop the deploy if its plan has refused risks."""
    if risks := plan.with_verdict(Verdict.REFUSED):
        raise DeployStoppedError(f"the plan has {count_of(len(risks), 'risk')} that you have not allowed")


def leaders_of(fleet: Fleet) -> set[str]:
    """Return the leader of each cluster."""
    return {name for name, view in fleet.views.items() if view.is_leader}


def needs_nothing(outcome: Outcome) -> bool:
    """Return whether a comparison found a host that is healthy and as the inventory describes it."""
    return outcome.state is State.PLANNED and not outcome.changed
