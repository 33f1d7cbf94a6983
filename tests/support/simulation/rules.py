"""What must hold after every command. Each rule yields its violations."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from tests.support.simulation.builds import PACKAGE
from tests.support.simulation.cluster import Cluster
from tests.support.simulation.database import DATABASE, Database
from tests.support.simulation.events import CACHE, Command
from tests.support.simulation.host import CONSUL, EMPTY, SECRETS, SETTINGS, Container, Host
from tests.support.simulation.ordinary import is_ordinary
from tests.support.simulation.past import Past, order_of
from tests.support.simulation.project import Project
from tests.support.simulation.run import INTERRUPTED, Run
from tests.support.simulation.secret_values import new_values

EMPTY_START = "data-left-behind"
STALE_START = "outdated-data"
NOT_KEPT = "there is no kept package"
Violations = Iterator[str]
RULES: list[Callable[[Run, Context], Violations]] = []


@dataclass(frozen=True, kw_only=True)
class Context:
    """What a rule knows beside the run; ``probe`` runs a further command."""

    project: Project
    cluster: Cluster
    past: Past
    probe: Callable[[Command], Run]
    promise: str = ""  # the words with which the ``former`` run has offered this command
    former: Run | None = None


def rule(function):
    RULES.append(function)
    return function


@rule
def refusal_and_dry_run_change_nothing(run: Run, _: Context) -> Violations:
    if not any(map(run.does, ("deploy", "rollback", "remove"))):
        yield from (f"{what} has changed on {host}" for host, what in run.changes(with_records=True))


@rule
def plan_names_every_change(run: Run, _: Context) -> Violations:
    named = set()
    for turn in run.turns:
        subjects = [line.partition(": ")[0] for line in turn["differences"]]
        subjects += [each["name"].replace(PACKAGE, "package") for each in (*turn["packages"], *turn["applications"])]
        # A start or a stop is a change of the setting APPLICATIONS.
        subjects += [SETTINGS for each in turn["applications"] if each["action"] in {"starts", "stops"}]
        named |= {(turn["host"], each) for each in subjects}
    # dpkg must finish an interrupted installation first, which starts what that command has chosen.
    for host in (each for each in run.before.values() if each.is_partial):
        ran = {*host.containers, *run.after[host.name].containers}
        named |= {(host.name, name) for name in host.selected() if name not in ran}
    yield from (f"{what} has changed on {host}" for host, what in run.changes() - named)


@rule
def quorum_holds(run: Run, context: Context) -> Violations:
    peers = [name for name, host in run.before.items() if host.role == "server"]
    for moment in run.moments if len(peers) >= 3 else ():
        restarted = {name for name in peers if CONSUL in moment.disturbed[name]}
        if restarted and len(run.answering.intersection(peers) - restarted) < context.cluster.quorum:
            yield f"Consul has restarted on {sorted(restarted)}"


@rule
def lock_is_released(_: Run, context: Context) -> Violations:
    if context.cluster.lock:
        yield "the lock is still held"


@rule
def application_on_two_hosts_keeps_serving(run: Run, context: Context) -> Violations:
    staying = {name for host in run.after.values() if host.is_up for name in host.containers}
    # A container that --limit leaves behind does not keep an application that the team removes.
    if run.command.action == "deploy":
        staying = set(filter(context.project.hosts_of, staying))
    elif run.command.action == "rollback" and run.installed_on:
        staying &= {name for host in run.installed_on for name in run.after[host].shipped}
    for name in staying - run.allowed("last-instance"):
        if sum(name in host.serving() for host in run.before.values()) < 2:
            continue
        for moment in run.moments:
            if not any(name in moment.serving[host] - moment.disturbed[host] for host in run.after):
                yield f"{name} has served on no host"


@rule
def no_empty_or_stale_database_starts_unasked(run: Run, context: Context) -> Violations:
    database = context.past.database
    is_reached = database.is_reached(run)
    is_running = is_reached and any(DATABASE in host.containers for host in run.before.values() if host.is_up)
    if database.current <= {EMPTY} or not (is_running or run.answering & database.witnesses):
        return
    # The team has let several hosts keep their own data, and one of them goes on.
    if len(database.together) > 1 and any(DATABASE in host.serving() for host in database.holders):
        return
    for name, former in run.before.items():
        generation = former.volumes.get(DATABASE, EMPTY)
        # An interrupted command that has selected it was asked, and a boot would also start it.
        is_started = DATABASE in run.after[name].containers.keys() - {*former.containers, *former.selection()}
        if not is_started or generation in database.current:
            continue
        # A database that has failed at its first start leaves a volume, which the deploy calls an outdated copy.
        accepted = (EMPTY_START, STALE_START) if DATABASE in former.volumes else (EMPTY_START,)
        if generation == EMPTY and DATABASE not in run.allowed(*accepted):
            yield f"it has started empty on {name}"
        # To start a copy beside a holder that answers also leaves the data behind.
        codes = (STALE_START, EMPTY_START) if is_reached else (STALE_START,)
        if generation != EMPTY and DATABASE not in run.allowed(*codes):
            yield f"it has started with a stale copy on {name}"


def database_has_its_name_on_the_right_host(hosts: dict[str, Host], database: Database) -> Violations:
    """Judge the hosts without a command, because the rule also holds after a boot."""
    running = {name: host for name, host in hosts.items() if host.is_up and DATABASE in host.containers}
    replaced = {name for name, host in running.items() if host.is_replaced(DATABASE)}
    yield from (f"{name} is out of DNS" for name in database.chosen & replaced)
    serving = {name for name, host in running.items() if DATABASE in host.serving()}
    # Without a host that runs it, nothing brings the replacement back after a restore of Consul.
    if serving - database.given_up:
        yield from (f"{name} has returned with outdated data" for name in database.given_up & serving)


@rule
def no_host_of_another_fleet_changes(run: Run, _: Context) -> Violations:
    for before, after in run.foreign:
        if changed := [key for key, value in vars(before).items() if value != getattr(after, key)]:
            yield f"{before.name} differs in {', '.join(changed)}"


@rule
def ordinary_deploy_passes_without_warning(run: Run, context: Context) -> Violations:
    if is_ordinary(run, context.project, context.past):
        yield from run.warnings
        if run.result.code:
            yield f"it has ended with {run.result.code}"


@rule
def ok_means_as_the_inventory_says(run: Run, context: Context) -> Violations:
    if run.does("deploy") and run.result.code == 0:
        yield from (f"{name} differs" for name in run.chosen if not _is_as_wanted(run.after[name], context.project))


@rule
def replaced_secret_returns_only_if_allowed(run: Run, context: Context) -> Violations:
    for name in run.after if run.does("deploy") else ():
        for value in new_values(run, name):
            is_allowed = any(each.partition(":")[0] == value.application for each in run.command.allow)
            if run.answering & context.past.secrets.replaced.get(value, set()) and not is_allowed:
                yield f"{name} has got {value.text} again"


@rule
def current_secret_needs_no_flag(run: Run, context: Context) -> Violations:
    if not context.past.secrets.may_be_outdated(context.project):
        yield from (each["text"] for each in run.refused_risks if "secret" in each["code"])


@rule
def status_is_true(run: Run, context: Context) -> Violations:
    for row in run.result.report["hosts"] if run.command.action == "status" else ():
        host = run.after[row["host"]]
        if host.is_up and not host.is_partial and row["version"] != host.package_version:
            yield f"{host.name} has {host.version}, not {row['version']}"
        if run.result.code == 0 and not _is_as_wanted(host, context.project):
            yield f"{host.name} differs"


@rule
def rollback_chooses_version_that_has_served(run: Run, context: Context) -> Violations:
    past = context.past
    if _chooses(run) and run.target not in {*past.served, *past.replaced_by_hand, *past.named}:
        yield f"it has chosen {run.target}"


@rule
def rollback_chooses_what_hosts_can_install(run: Run, _: Context) -> Violations:
    for host in (run.before[name] for name in run.chosen if _chooses(run) and name in run.answering):
        # A host that was added later has nothing to go back to, and must not hold the others back.
        was_there = any(order_of(each.version) <= order_of(run.target) for each in host.had)
        if was_there and order_of(host.version) > order_of(run.target) and not host.has_kept(run.target):
            yield f"{host.name} cannot install {run.target}"


@rule
def rollback_finds_kept_package(run: Run, _: Context) -> Violations:
    wanted = run.command.to or run.target
    if run.command.action != "rollback":
        return
    having = {name for name in run.answering.intersection(run.chosen) if run.before[name].has_kept(wanted)}
    if having and "is not in the record" in run.stopped:
        yield f"{wanted} is refused"
    yield from (f"{name} has {wanted}" for name in having.intersection(_lacking(run)))


@rule
def rollback_does_not_advise_what_has_failed(run: Run, _: Context) -> Violations:
    lacking = _lacking(run)
    for _promise, command in run.advice() if run.result.code == 1 else ():
        is_repeated = command.action == "rollback" and command.to == run.command.to
        if is_repeated and lacking.intersection(command.limit.split(",") if command.limit else run.before):
            yield f"it would fail again on {sorted(lacking)}"


@rule
def rollback_avoids_failed_release(run: Run, context: Context) -> Violations:
    if _chooses(run) and run.answering & context.past.failed.get(run.target, set()):
        yield f"it has chosen {run.target}"


@rule
def rollback_avoids_abandoned_release(run: Run, context: Context) -> Violations:
    if _chooses(run) and run.answering & context.past.abandoned.get(run.target, set()):
        yield f"it has chosen {run.target}"


@rule
def rollback_undoes_unfinished_release(run: Run, context: Context) -> Violations:
    good = context.past.good
    versions = {host.version for host in run.before.values() if host.is_up and host.build}
    is_asked = run.command.action == "rollback" and not run.command.to and run.answering.issuperset(run.chosen)
    # A host that has merely missed the last release, or a downgrade, does not make a release an unfinished one.
    has_later = any(order_of(each) > order_of(good) for each in versions.difference(context.past.served))
    # It asks if a host that the inventory lacked at that time has never had the version.
    used = (host for host in run.before.values() if host.build)
    may_ask = run.is_refused and any(good not in {each.version for each in host.had} for host in used)
    if is_asked and good in versions and has_later and run.target != good and not may_ask:
        yield f"it has chosen {run.target or 'nothing'}, not {good}"


@rule
def rollback_goes_back_one_release(run: Run, context: Context) -> Violations:
    past = context.past
    if _chooses(run) and past.good and past.before_good and run.target not in {past.good, past.before_good}:
        yield f"it has chosen {run.target}, although {past.before_good} and {past.good} have served"
    if _chooses(run) and past.returning_to not in {"", run.target}:
        yield f"it has chosen {run.target} after a rollback to {past.returning_to}"


@rule
def rollback_keeps_release_after_wrong_secret(run: Run, context: Context) -> Violations:
    if _chooses(run) and context.past.has_failed_by_secret and run.installed_on:
        yield f"it has installed {run.target}"


@rule
def rollback_selects_only_shipped_applications(run: Run, _: Context) -> Violations:
    yield from (f"{host.name}: {host.key_problem()}" for host in _rolled_back(run) if host.key_problem())


@rule
def rollback_refuses_what_cannot_start(run: Run, _: Context) -> Violations:
    yield from (f"{host.name}: {error}" for host in _rolled_back(run) for error in host.errors.values())


@rule
def rollback_keeps_secrets_and_data(run: Run, _: Context) -> Violations:
    if not run.does("rollback"):
        return
    yield from (f"{what} has changed on {host}" for host, what in run.changes() if what.startswith(SECRETS))
    # The team may have given up a host that is down; no_empty_or_stale_database_starts_unasked judges that case.
    running = (host for host in run.before.values() if host.is_up)
    in_use = {name for host in running for name in host.volumes.keys() & host.containers.keys()}
    for host in run.after.values():
        former = run.before[host.name]
        started = host.containers.keys() - {
            *former.containers,
            *former.selected(),
            *run.allowed(EMPTY_START, STALE_START),
        }
        yield from (f"{name} has started on {host.name} with other data" for name in started & in_use - {CACHE})


@rule
def rollback_leaves_no_application_without_host(run: Run, context: Context) -> Violations:
    if run.does("rollback") and run.result.code != INTERRUPTED and not run.stopped:
        # A host that was down then had the containers of another version.
        earlier = [
            _running({name: host for name, host in hosts.items() if host.version == run.target})
            for hosts in context.past.served.get(run.target, ())
        ]
        lost = _running(run.before).intersection(*earlier) - _running(run.after) if earlier else set()
        yield from (f"{name} runs nowhere" for name in lost - run.allowed("only-copy-stops", "last-instance"))


@rule
def ok_means_rolled_back(run: Run, context: Context) -> Violations:
    if not run.does("rollback") or run.result.code:
        return
    for host in (run.after[name] for name in run.chosen if run.after[name].build):
        running = {name: host.containers[name].application for name in host.serving()}
        # An interrupted deploy may have chosen to stop an application, which is not for a rollback to finish.
        leaving = running.keys() & host.shipped.keys() if SETTINGS in host.unapplied else ()
        if host.version != run.target or running != {name: host.shipped[name] for name in (*host.selected(), *leaving)}:
            yield f"{host.name} does not serve {run.target}"
        # Which applications the target has run on a host is known only from a record.
        earlier = [hosts.get(host.name) for hosts in context.past.served.get(run.target, ())]
        is_recorded = not context.past.has_colleague and run.target in context.past.confirmed
        if earlier and all(earlier) and is_recorded:
            always = set.intersection(*(each.serving() for each in earlier))
            # A host from which the team has taken an application may have outdated data or secrets for it.
            stopped = {name for name in always if (host.name, name) in context.past.stopped}
            missing = always - {*running, *stopped, *run.before[host.name].shipped}
            yield from (f"{name} has not returned to {host.name}" for name in missing)


@rule
def offered_command_keeps_its_promise(run: Run, context: Context) -> Violations:
    promise = context.promise
    former = context.former
    if "carry out this plan" in promise and (run.is_refused or run.turns != former.turns):
        yield "the plan is not carried out"
    if "accept the risk" in promise and run.is_refused:
        yield "the accepted risk is refused"
    if ("can be changed now" in promise or "urgent change" in promise) and run.is_refused:
        yield "the remaining hosts are refused"
    # If some hosts cannot install the former version, the rollback asks.
    has_asked = any(command.to for _, command in run.advice())
    has_former = has_asked or run.target not in {"", context.project.build.version}
    if "go back to the former version" in promise and not has_former:
        yield "there is no former version"
    if "to return " in promise and run.target != run.command.to:
        yield "the offered version is refused"
    # Only a host that has the package can tell that its cluster has no leader.
    is_possible = context.cluster.leader or "has no leader" not in run.stopped
    # Nothing tells whether settings that were written, but not applied, restart a server's Consul.
    is_unsettled = any(host.role == "server" and (host.is_partial or host.unapplied) for host in run.before.values())
    if is_unsettled and not context.cluster.is_healthy and "would cost the cluster its quorum" in run.stopped:
        is_possible = False
    if promise.startswith("next: to continue") and run.is_refused and not run.refused_risks and is_possible:
        yield "the interrupted command does not continue"


@rule
def nothing_left_is_true(run: Run, context: Context) -> Violations:
    if run.does("deploy") and "nothing is left to do" in run.result.stderr:
        yield from (f"{name} differs" for name, host in run.after.items() if not _is_as_wanted(host, context.project))


@rule
def next_plan_is_empty(run: Run, context: Context) -> Violations:
    if run.does("deploy") and run.result.code == 0 and run.turns:
        again = context.probe(replace(run.command, dry=True, interrupt=0))
        if again.turns or again.result.code:
            yield f"the next dry run says: {again.turns or again.stopped}"


@rule
def repeated_rollback_changes_nothing(run: Run, context: Context) -> Violations:
    if run.does("rollback") and run.result.code == 0 and run.turns:
        again = context.probe(replace(run.command, interrupt=0))
        if again.changes() or again.result.code:
            yield f"the second rollback ends with {again.result.code}, and changes {sorted(again.changes())}"


def _running(hosts: dict[str, Host]) -> set[str]:
    return {name for host in hosts.values() for name in host.containers}


def _lacking(run: Run) -> set[str]:
    return {each["host"] for each in run.result.report["hosts"] if NOT_KEPT in each.get("reason", "")}


def _chooses(run: Run) -> bool:
    return run.command.action == "rollback" and not run.command.to and not run.is_refused


def _rolled_back(run: Run) -> list[Host]:
    is_complete = run.does("rollback") and run.result.code != INTERRUPTED
    return [run.after[name] for name in run.installed_on if is_complete]


def _is_as_wanted(host: Host, project: Project) -> bool:
    names = project.placement[host.name]
    # An env file that the inventory does not name is the host's own.
    secrets = {name: project.env_file(name) or host.read(f"{SECRETS}{name}.env") for name in names}
    wanted = {name: Container(project.build.by_name[name], secrets[name]) for name in names}
    has_packages = (host.build, host.consul, host.is_partial) == (project.build, project.consul, False)
    return has_packages and bool(host.role) and host.containers == wanted and host.serving() == set(names)
