"""Run the action that the user has asked for, and report it to a person or a program."""

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from pyinfra_deploy.clusters.cluster import add_entries, secure_servers
from pyinfra_deploy.clusters.default_kind import announce_manual, secure_by_default
from pyinfra_deploy.clusters.gossip import change_keys, names_all_keys
from pyinfra_deploy.clusters.lock import lock_clusters
from pyinfra_deploy.clusters.new_key import make_keys
from pyinfra_deploy.clusters.rotation import Rotation
from pyinfra_deploy.clusters.series import add_series
from pyinfra_deploy.executing.admission import Admission
from pyinfra_deploy.executing.confirmation import confirm_removal
from pyinfra_deploy.executing.history import Recorder
from pyinfra_deploy.executing.rollback import Rollback
from pyinfra_deploy.executing.rollback_steps import rolled_back
from pyinfra_deploy.executing.rollout import Rollout
from pyinfra_deploy.host import consul_docker_host, consul_docker_host_removed
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.outcome import DeployStoppedError, as_json, summary
from pyinfra_deploy.planning.plan import NO_LEADER, Plan
from pyinfra_deploy.planning.risks import Verdict
from pyinfra_deploy.reports import inventory_keys
from pyinfra_deploy.reports.closing import INTERRUPTED, closing_lines, command_line, rollback_command
from pyinfra_deploy.reports.left import left_lines
from pyinfra_deploy.reports.plan_report import plan_as_json, risk_lines
from pyinfra_deploy.reports.progress import EarlyFailures, shown
from pyinfra_deploy.reports.status import report_status
from pyinfra_deploy.request import Asked, read_request
from pyinfra_deploy.ssh.connections import close_all
from pyinfra_deploy.ssh.session import Tell, begin_logins, silent
from pyinfra_deploy.steps.old_package import TOO_OLD

ACTIONS: dict[str, Callable[[], object]] = {
    "deploy": consul_docker_host,
    "remove": consul_docker_host_removed,
    "rollback": rolled_back,
}
# The items of a client's check that are broken while its cluster has no leader.
OF_THE_LEADER = ("joined", "dns", "dnsmasq", "resolver", "registrator", "container")


def drive(asked: Asked) -> int:
    """Run the action and return the exit code: 0 if every host is as the inventory describes it."""
    try:
        hosts, sizes, everyone = read_request(asked)
        compares = asked.action in {"deploy", "status"}
        if compares:
            begin_logins(hosts)
        secure_by_default(hosts, everyone, is_deploy=asked.action == "deploy")
        if asked.action == "rotate":
            return rotate(asked, hosts)
        if compares:
            add_entries(hosts, everyone)
            add_series(hosts, everyone)
        if asked.action == "status":
            return report_status(hosts, as_json=asked.json, everyone=everyone)
        if asked.action == "remove" and (refused := confirm_removal(asked, hosts, sizes, everyone)):
            return report(asked, refused, (), (), has_former=False)
        return deploy(asked, hosts, sizes, everyone)
    except BuildError as error:
        if asked.json:
            say(as_json((), "", mistakes=str(error).splitlines()))
        raise
    finally:
        close_all()


def deploy(asked: Asked, hosts: Hosts, sizes: tuple[str, ...], everyone: Hosts) -> int:
    """Change the hosts, print the result and return the exit code."""
    is_deploy = asked.action == "deploy"
    is_removal = asked.action == "remove"
    messages: list[str] = []
    with shown(list(hosts), quiet=messages if asked.json else None) as (show_step, show_line):
        if NO_LEADER in asked.allow:
            show_line("warning: while the cluster has no leader, the deploy has no lock, and cannot drain a container")
            do_without_leader(hosts)
        keys = GossipKeys(hosts=hosts, everyone=everyone, asked=asked, tell=show_step, say=show_line)
        rollout = _kind_of(asked)(
            hosts=hosts,
            everyone=everyone,
            secure_servers=secure_servers(hosts, everyone),
            steps=ACTIONS[asked.action],
            sizes=sizes,
            allowed=asked.allow,
            dry=asked.dry,
            is_removal=is_removal,
            tell=show_step,
            say=show_line,
            show_plan=(lambda _line: None) if asked.json else show_line,
        )
        recorder = Recorder(say=show_line, inventory=Path(asked.inventory).name)
        rollout.tell = _with_early_failures(asked, rollout, recorder)
        if is_deploy:
            rollout.prepare = keys.prepare
        if not is_removal:
            rollout.begin = partial(begin, rollout, keys, recorder)
        try:
            run_rollout(rollout, asked, recorder)
        except KeyboardInterrupt:
            rollout.stop(INTERRUPTED)
        has_removed = is_removal and not asked.dry and not rollout.stopped.startswith(INTERRUPTED)
        left = left_lines(hosts, rollout.outcomes()) if has_removed else ()
    return report(asked, rollout, messages, left, has_former=recorder.has_former)


def _kind_of(asked: Asked) -> Callable[..., Rollout]:
    def command_for(version: str, limit: str) -> str:
        return command_line(replace(asked, to=version, limit=limit or asked.limit), asked.allow)

    return partial(Rollback, version=asked.to, command_for=command_for) if asked.action == "rollback" else Rollout


def _with_early_failures(asked: Asked, rollout: Rollout, recorder: Recorder) -> Tell:
    def way_back() -> str:
        return rollback_command(asked, rollout.plan) if recorder.has_former and asked.action == "deploy" else ""

    # The messages of --json are printed only at the end.
    at_once = partial(print, file=sys.stderr, flush=True) if asked.json else rollout.say
    return EarlyFailures(show_step=rollout.tell, say=at_once, way_back=way_back).tell


def begin(rollout: Rollout, keys: GossipKeys, recorder: Recorder) -> None:
    """Do what precedes the first wave of an accepted plan."""
    keys.change()
    recorder.begin(rollout)


def run_rollout(rollout: Rollout, asked: Asked, recorder: Recorder) -> None:
    """Run the rollout under the clusters' lock, unless neither a host nor the record needs anything."""
    admission = Admission(asked, rollout.hosts, rollout.all_hosts, rollout.say)
    rollout.steps = partial(admission.checking, rollout.steps)
    may_be_unchanged = asked.action == "deploy" and not asked.dry and names_all_keys(rollout.hosts)
    is_unchanged = may_be_unchanged and rollout.is_up_to_date()
    # The comparison does not fail for a host outside of --limit.
    has_old_package = any(TOO_OLD in each.compared.reason for each in rollout.fleet.observed.values())
    if is_unchanged and not has_old_package and (rollout.stopped or not recorder.is_due(rollout)):
        return
    rollout.tell("", "ask all hosts for their fleet")
    refusal = admission.refusal()
    rollout.tell("", "")
    if refusal:
        rollout.plan = Plan(refusal=refusal)
        rollout.stop(f"{refusal.reason}\nstopped before the first host")
        return
    _forget(rollout, admission.ignored)
    with guarded({**rollout.hosts, **rollout.secure_servers}, asked, rollout.say) as rollout.renew_lock:
        if is_unchanged:
            recorder.begin(rollout)
        else:
            rollout.run()
        recorder.finish(rollout)


def _forget(rollout: Rollout, names: set[str]) -> None:
    """Go on as if the inventory lacked these hosts outside of --limit."""
    rollout.everyone = {name: data for name, data in rollout.everyone.items() if name not in names}
    targets = {name: each for name, each in rollout.fleet.targets.items() if name not in names}
    observed = {name: each for name, each in rollout.fleet.observed.items() if name not in names}
    rollout.fleet = replace(rollout.fleet, targets=targets, observed=observed)


def report(asked: Asked, rollout: Rollout, messages: Sequence[str], left: Sequence[str], *, has_former: bool) -> int:
    """Print the result, and return the exit code."""
    outcomes = rollout.outcomes()
    risks = rollout.plan.risks
    stopped = [*risk_lines(risks, Verdict.REFUSED), *filter(None, [rollout.stopped])]
    closing = closing_lines(asked, rollout.plan, outcomes, rollout.stopped, has_former=has_former)
    left = [*left, *inventory_keys.lines_of_deploy(outcomes, rollout.hosts)]
    if asked.json:
        say(
            as_json(
                outcomes, "\n".join([*stopped[-1:], *stopped[:-1]]), [*messages, *left], plan=plan_as_json(rollout.plan)
            )
        )
        print(*closing, sep="\n", file=sys.stderr)
    else:
        # The plan may have scrolled away by now.
        warnings = () if asked.dry else risk_lines(risks, Verdict.WARNING)
        for line in ("", *summary(outcomes, with_steps=False), *left, *warnings, *stopped, *closing):
            say(line)
    if rollout.stopped.startswith(INTERRUPTED):
        return 130
    return 0 if not rollout.stopped and all(outcome.is_good for outcome in outcomes) else 1


def do_without_leader(hosts: Hosts) -> None:
    """Let the hosts count as healthy while their cluster has no leader."""
    for data in hosts.values():
        data["cdh_may_break"] = [*(data.get("cdh_may_break") or ()), *OF_THE_LEADER]


@dataclass(kw_only=True)
class GossipKeys:
    """The deploy's work on gossip keys. A cluster gets another key only after the plan has been accepted."""

    hosts: Hosts
    everyone: Hosts
    asked: Asked
    tell: Tell
    say: Callable[[str], None]
    is_change_due: bool = False

    def prepare(self) -> None:
        """Find out whether a cluster needs another key, and make those of new clusters."""
        change_keys(self.hosts, dry=True, tell=self.tell, say=self._announce_change)
        announce_manual(self.hosts, self.everyone, tell=self.tell, say=self.say)
        inventory = Path(self.asked.inventory)
        make_keys(self.hosts, self.everyone, inventory, dry=self.asked.dry, tell=self.tell, say=self.say)

    def _announce_change(self, line: str) -> None:
        self.is_change_due = True
        self.say(line)

    def change(self) -> None:
        """Give the clusters their new keys."""
        if self.is_change_due:
            change_keys(self.hosts, dry=False, tell=self.tell, say=self.say)


def rotate(asked: Asked, hosts: Hosts) -> int:
    """Replace the clusters' secrets, print the result and return the exit code."""
    if refusal := Admission(asked, hosts, hosts, say).refusal():
        say(refusal.reason)
        say(f"stopped: nothing is changed; {refusal.remedy}")
        return 1
    expel = [name.strip() for name in asked.expel.split(",") if name.strip()]
    stopped = ""
    with shown(list(hosts), quiet=None) as (show_step, show_line), guarded(hosts, asked, show_line):
        rotation = Rotation(hosts=hosts, expel=expel, is_forced=asked.force, tell=show_step, say=show_line)
        try:
            rotation.run()
        except DeployStoppedError as error:
            stopped = f"stopped: {error}"
    for name, reason in rotation.left_out.items():
        say(f"{name}: {reason}, so it gets no new secrets")
    say(stopped or "the secrets are replaced")
    return 1 if stopped else 0


@contextmanager
def guarded(hosts: Hosts, asked: Asked, show_line: Callable[[str], None] = say) -> Iterator[Callable[[], None]]:
    """Hold the clusters' lock while hosts are changed; yield the function that renews it."""
    if asked.dry:
        yield lambda: None
        return
    with lock_clusters(hosts, asked.action, tell=silent, say=show_line) as lock:
        yield lock.renew
