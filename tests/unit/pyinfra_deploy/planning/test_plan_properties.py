"""What every plan must hold, over seeded random fleets and edits.

The judge does not use the planner's own idea of a fleet: it replays the waves on the model from which the planner's
input was made.
"""

import random
from collections import Counter
from dataclasses import dataclass, field

import pytest

from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.hosts import Fleet, Observed, PackageChange, Target
from pyinfra_deploy.planning.plan import make_plan
from pyinfra_deploy.planning.quorum import View
from pyinfra_deploy.planning.risks import Code, Verdict
from pyinfra_deploy.planning.schedule import after
from pyinfra_deploy.planning.waves import LARGEST
from pyinfra_deploy.steps.names import INSTALL

ORDER = ("db", "queue", "shop", "blog")
WITH_DATA = {"db", "queue"}
# In these cases, hosts wait for each other.
RARE = (2330, 3846)
SIZES = (("1", "10%"), (), ("2",), ("100%",))


@dataclass
class Machine:
    """A host as it really is, and what the edited inventory wants of it."""

    is_server: bool
    datacenter: str
    running: set[str]
    failing: set[str]
    data: set[str]
    wanted: set[str]
    is_dead: bool = False
    is_chosen: bool = True
    is_leader: bool = False


@dataclass
class Case:
    """A fleet, and an edit of its inventory, package and secrets."""

    machines: dict[str, Machine]
    sizes: tuple[str, ...]
    changed: set[str] = field(default_factory=set)
    emptied: set[str] = field(default_factory=set)
    version: str = "1.1.0"
    changes_consul: bool = False
    is_protected: bool = False

    def is_changed(self, machine):
        """Return whether the deploy has anything to do on a host."""
        has_news = self.version != "1.1.0" or self.changes_consul or machine.wanted != machine.running
        return machine.is_chosen and not machine.is_dead and bool(has_news or machine.failing or self.restarts(machine))

    def restarts(self, machine):
        """Return the applications that get new files or secrets on a host."""
        return (self.changed | self.emptied) & machine.running


def random_case(seed):
    dice = random.Random(seed)  # noqa: S311 - a seeded test
    machines = {}
    for datacenter in dice.choice([("",), ("",), ("", "far")]):
        machines |= random_datacenter(dice, datacenter)
    case = Case(machines, dice.choice(SIZES), is_protected=dice.random() < 0.5)
    for edit in dice.choices(EDITS, k=dice.randint(1, 4)):
        edit(dice, case)
    return case


def random_datacenter(dice, datacenter):
    servers = dice.choice((1, 3, 3, 5))
    machines = [
        Machine(number < servers, datacenter, set(), set(), set(), set())
        for number in range(servers + dice.choice((0, 1, 2, 3, 4, 8, 14)))
    ]
    dice.choice(machines[:servers]).is_leader = True
    for name in ORDER:
        count = dice.choice((0, 1, 1, 1, 2, 3) if name in WITH_DATA else (0, 1, 2, 2, 3, 5, 99))
        for machine in dice.sample(machines, min(count, len(machines))):
            machine.running.add(name)
            machine.wanted.add(name)
            machine.data |= {name} & WITH_DATA
    dice.shuffle(machines)
    return {f"{datacenter}{'s' if each.is_server else 'c'}{at}": each for at, each in enumerate(machines)}


def pick(dice, case):
    return dice.choice(list(case.machines.values()))


def release(dice, case):
    case.version = "1.2.0"
    case.changed |= set(dice.sample(ORDER, dice.randint(1, 4)))


def old_checkout(dice, case):
    case.version = "1.0.0"
    case.changed.add(dice.choice(ORDER))


def swap_addresses(dice, case):
    one, other = pick(dice, case), pick(dice, case)
    one.wanted, other.wanted = other.wanted, one.wanted


def move_everywhere(dice, case):
    name = dice.choice(ORDER)
    for machine in case.machines.values():
        machine.wanted = machine.wanted ^ {name}


def toggle(dice, case):
    pick(dice, case).wanted ^= {dice.choice(ORDER)}


def crash(dice, case):
    machine = pick(dice, case)
    machine.failing |= set(dice.sample(sorted(machine.running), min(1, len(machine.running))))


def kill_client(dice, case):
    machine = pick(dice, case)
    machine.is_dead = not machine.is_server


def limit(dice, case):
    for machine in case.machines.values():
        machine.is_chosen = dice.random() < 0.5


def empty_secret(dice, case):
    case.emptied.add(dice.choice(ORDER))


def new_consul(_dice, case):
    case.changes_consul = True


def leave_data(dice, case):
    pick(dice, case).data.add("db")


EDITS = (
    *(release, release, release, old_checkout, new_consul, empty_secret),
    *(swap_addresses, move_everywhere, toggle, toggle, leave_data, crash, kill_client, limit),
)


def as_observed(case, name, machine):
    if machine.is_dead:
        return Observed(compared=Outcome(host=name, state=State.UNREACHABLE))
    steps = (INSTALL, *(["Install Consul"] if case.changes_consul else [])) if case.is_changed(machine) else ()
    states = {each: "broken" if each in machine.failing else "ok" for each in machine.running}
    return Observed(
        compared=Outcome(host=name, state=State.PLANNED, before="1.1.0", changed=steps, applications_before=states),
        restarts=tuple(case.restarts(machine)),
        data={each: (f"volume {each}_data",) for each in machine.data},
        emptied=dict.fromkeys(case.emptied & machine.running & machine.wanted, ("PASSWORD",)),
        packages=(PackageChange(name="p", before="1.1.0", after=case.version),) if case.version != "1.1.0" else (),
        keeps_programs=not case.changes_consul and not machine.failing,
        sees_leader=True,
    )


def as_fleet(case):
    targets = {
        name: Target(
            datacenter=each.datacenter,
            is_server=each.is_server,
            is_chosen=each.is_chosen,
            is_protected=case.is_protected,
            applications=tuple(each.wanted),
            order=ORDER,
        )
        for name, each in case.machines.items()
    }
    views = {
        name: View(leader="a:8300", is_leader=each.is_leader, peers=3, voters=3, healthy=True)
        for name, each in case.machines.items()
        if each.is_server
    }
    observed = {name: as_observed(case, name, each) for name, each in case.machines.items()}
    return Fleet(targets=targets, observed=observed, views=views)


@pytest.fixture(scope="module")
def plans(request):
    seeds = range(6000) if request.config.getoption("long") else (*range(1000), *RARE)
    cases = {seed: random_case(seed) for seed in seeds}
    return [(seed, case, make_plan(as_fleet(case), case.sizes)) for seed, case in cases.items()]


def replay(case, plan):
    """Return the applications, each with its datacenter, that serve on no host during some wave, but did before."""
    machines = case.machines
    serving = {name: set() if each.is_dead else each.running - each.failing for name, each in machines.items()}
    updated, outages = set(), set()
    for wave in plan.waves:
        before = {(machines[host].datacenter, name) for host, names in serving.items() for name in names}
        result = {host: set(wave.interim.get(host, machines[host].wanted)) for host in wave.hosts}
        for host in wave.hosts:
            serving[host] &= result[host] - (set() if host in updated else case.restarts(machines[host]))
        outages |= before - {(machines[host].datacenter, name) for host, names in serving.items() for name in names}
        serving |= result
        updated |= {*wave.hosts}
    assert {host: serving[host] for host in updated} == {host: machines[host].wanted for host in updated}
    return outages


def hosts_of(case, datacenter, condition):
    return [name for name, each in case.machines.items() if each.datacenter == datacenter and condition(each)]


def named(case, plan, *codes):
    return {(case.machines[each.hosts[0]].datacenter, each.subject) for each in plan.risks if each.code in codes}


def applications(case):
    return [(datacenter, name) for datacenter in {each.datacenter for each in case.machines.values()} for name in ORDER]


def test_the_cases_have_every_kind_of_risk_and_some_without_any(plans):
    counted = Counter(risk.code for _, _, plan in plans for risk in plan.risks)
    tested_elsewhere = {Code.OTHER_PACKAGE, Code.OUTDATED_DATA, Code.PROGRAM_REMOVED, Code.OUTDATED_SECRET}
    tested_elsewhere |= {Code.STOPPED_STARTS, Code.STAYS_STOPPED, Code.NO_HOST, Code.QUORUM_LOST}
    assert min(counted[code] for code in Code if code not in tested_elsewhere) > 10
    assert sum(bool(plan.waves and not plan.risks) for _, _, plan in plans) > 200


def test_exactly_the_hosts_that_differ_are_changed_and_then_the_plan_is_empty(plans):
    for seed, case, plan in plans:
        expected = {name for name, each in case.machines.items() if case.is_changed(each)}
        assert {host for wave in plan.waves for host in wave.hosts} == expected, seed
        assert all(0 < len(wave.hosts) <= LARGEST for wave in plan.waves), seed
        fleet = as_fleet(case)
        for wave in plan.waves:
            fleet = after(fleet, wave)
        assert make_plan(fleet, case.sizes).waves == (), seed


def test_the_quorum_holds(plans):
    """A server's Consul restarts alone, after the quorum was asked for, and before that of its clients."""
    for seed, case, plan in (each for each in plans if each[1].changes_consul):
        restarted = set()
        for wave in plan.waves:
            for host in set(wave.hosts) - restarted:
                machine = case.machines[host]
                servers = hosts_of(case, machine.datacenter, lambda each: each.is_server and each.is_chosen)
                if machine.is_server:
                    whole = hosts_of(case, machine.datacenter, lambda each: each.is_server)
                    assert (wave.hosts, tuple(whole) in wave.quorums_before) == ((host,), True), seed
                else:
                    assert restarted.issuperset(servers), seed
            restarted |= {*wave.hosts}


def test_the_leader_goes_last_unless_an_application_decides(plans):
    for seed, case, plan in (each for each in plans if each[1].changes_consul):
        for datacenter in {each.datacenter for each in case.machines.values()}:
            servers = hosts_of(case, datacenter, lambda each: each.is_server and each.is_chosen)
            order = [case.machines[host] for wave in plan.waves for host in wave.hosts if host in servers]
            if not any(each.running or each.wanted for each in order):
                assert not any(each.is_leader for each in order[:-1]), seed


def is_kept_up(case, datacenter, name):
    """Return whether an application serves on two hosts, and is to run on one that lives and can have it."""
    healthy = hosts_of(case, datacenter, lambda each: name in each.running - each.failing and not each.is_dead)
    final = hosts_of(case, datacenter, lambda each: name in (each.wanted if each.is_chosen else each.running))
    return len(healthy) > 1 and any(host in healthy or case.is_changed(case.machines[host]) for host in final)


def test_an_application_on_two_healthy_hosts_always_serves_on_one(plans):
    for seed, case, plan in plans:
        assert [each for each in replay(case, plan) if is_kept_up(case, *each)] == [], seed


def test_an_outage_while_another_host_is_down_is_named_and_no_other_one(plans):
    for seed, case, plan in plans:
        outages, risks = replay(case, plan), named(case, plan, Code.LAST_INSTANCE)
        assert risks <= outages, seed
        for datacenter, name in outages:
            dead = hosts_of(case, datacenter, lambda each, name=name: name in each.wanted and each.is_dead)
            failing = hosts_of(case, datacenter, lambda each, name=name: name in each.wanted & each.failing)
            assert (datacenter, name) in risks or not (dead or failing), seed


def test_data_that_is_left_behind_or_goes_offline_is_named(plans):
    for seed, case, plan in plans:
        for datacenter, name in applications(case):
            reachable = [each for each in case.machines.values() if each.datacenter == datacenter and not each.is_dead]
            holders = [each for each in reachable if name in each.running & each.data]
            starts = any(each.is_chosen and name in each.wanted - each.running for each in reachable)
            is_left = starts and (
                len(holders) == 1 or (bool(holders) and all(name not in each.wanted for each in holders))
            )
            goes_offline = holders and all(each.is_chosen and name not in each.wanted for each in holders)
            if holders:
                assert ((datacenter, name) in named(case, plan, Code.DATA_LEFT_BEHIND)) == is_left, seed
            assert ((datacenter, name) in named(case, plan, Code.ONLY_COPY_STOPS)) == bool(goes_offline and not is_left)


def test_an_emptied_secret_and_an_older_package_are_named(plans):
    for seed, case, plan in plans:
        changed = [each for each in case.machines.values() if case.is_changed(each)]
        emptied = {name for each in changed for name in case.emptied & each.running & each.wanted}
        assert {each.subject for each in plan.risks if each.code is Code.SECRET_EMPTIED} == emptied, seed
        assert bool(named(case, plan, Code.DOWNGRADE)) == bool(changed and case.version == "1.0.0"), seed


def test_two_risks_always_stop_the_others_only_with_protection_and_none_that_is_allowed(plans):
    for seed, case, plan in (each for each in plans if each[2].risks):
        for risk, verdict in plan.risks.items():
            stops = case.is_protected or risk.code in {Code.DATA_LEFT_BEHIND, Code.SECRET_EMPTIED}
            assert verdict is (Verdict.REFUSED if stops else Verdict.WARNING), seed
        allowed = next(iter(plan.risks)).subject
        again = make_plan(as_fleet(case), case.sizes, [allowed])
        assert again.risks == {
            risk: Verdict.ALLOWED if risk.subject == allowed else each for risk, each in plan.risks.items()
        }
