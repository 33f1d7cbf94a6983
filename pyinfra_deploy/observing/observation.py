"""Observe the fleet: compare the hosts with the inventory, and find out what their risks depend on."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace

from pyinfra.context import host as current

from pyinfra_deploy.facts import Extra, observe
from pyinfra_deploy.inventory.content import content_digest
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import Hosts, package_name, project_of
from pyinfra_deploy.observing.comparison import Comparison
from pyinfra_deploy.observing.members import read_instances
from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.hosts import Fleet, Names, Observed
from pyinfra_deploy.planning.placement import Application
from pyinfra_deploy.ssh.session import (
    ask,
)
from pyinfra_deploy.steps.health import LAST_CHECK
from pyinfra_deploy.steps.old_package import refuse_old_package
from pyinfra_deploy.steps.package import is_version, local_package


class Observer:
    """Reads each host's state in the pass that compares its steps."""

    def __init__(
        self, steps: Callable[[], object], extras: Callable[[], Iterable[Extra]], read_state: Callable[[], Observed]
    ) -> None:
        self.extras = extras
        self.compared_steps = steps
        self.read_state = read_state
        self.states: dict[str, Observed] = {}

    def steps(self) -> None:
        """Compare the current host, and read its state; a host that the steps refuse still has its data."""
        observe(*self.extras())
        try:
            self.compared_steps()
        finally:
            # Steps that have not asked for the check are not those of a deploy, or got no answer at all.
            if LAST_CHECK in current.connector_data:
                self.states[current.name] = self.read_state()

    def observed(self, compared: Outcome) -> Observed:
        """Return a host's state with the result of its comparison."""
        state = self.states.get(compared.host)
        if state is None:
            return Observed(compared=compared)
        return replace(state, compared=replace(compared, applications_before=state.compared.applications_before))


def plan_extras() -> Iterator[Extra]:
    """Yield the further members of the current host's state that a plan needs."""
    yield from ("content", "check", "agent")
    project = project_of(host_data())
    if project is None or project.applications:
        yield "applications"


def has_other_package(hosts: Hosts) -> bool:
    """Return whether one of the hosts is to get another package, which is known much sooner than all that differs."""

    def question() -> bool:
        data, state = host_data(), observe("content")
        if data["cdh_repository_url"]:
            return not is_version(state.package, data["cdh_version"])
        family = state.package.family
        package = local_package(data["cdh_packages"], family, package_name(data))
        return state.content.get(family) != content_digest(package, family)

    answers, _ = ask(hosts, question)
    return any(answers.values())


def with_other_hosts(fleet: Fleet, everyone: Hosts) -> Fleet:
    """Return the fleet with the hosts that --limit leaves out."""

    def question() -> Observed:
        observe(*plan_extras())
        refuse_old_package(host_data())
        found = Comparison(is_chosen=False).as_found()
        # In a rollback, the inventory may name applications that the former package lacks.
        return replace(found, applications=None) if fleet.is_rollback else found

    others = {name: everyone[name] for name in relevant_hosts(fleet)}
    answers, faults = ask(others, question)
    unknown = {each.host: Observed(compared=each) for each in faults}
    return replace(fleet, observed={**fleet.observed, **answers, **unknown})


def relevant_hosts(fleet: Fleet) -> Iterator[str]:
    """Yield the hosts outside of --limit that were not asked yet. Each has the record, and data may be anywhere."""
    yield from (name for name, target in fleet.targets.items() if not target.is_chosen and name not in fleet.observed)


def with_catalog(fleet: Fleet, everyone: Hosts) -> Fleet:
    """Return the fleet with the nodes that run an application with data, if no host that has answered runs it."""
    found: dict[Application, Names] = {}
    for datacenter, hosts in fleet.datacenters.items():
        members = [name for name in hosts if name in fleet.observed and fleet.observed[name].sees_leader]
        new = {name for host in hosts for name in fleet.starting(host) if name in hosts[host].with_data}
        new -= {name for host in hosts for name in fleet.running(host)}
        # The record knows more, but it may be missing or outdated.
        if members and new:
            # Under ACLs, a server may read the most.
            asked = max(members, key=lambda name: hosts[name].is_server)
            found |= {(datacenter, name): nodes_running(name, {asked: everyone[asked]}) for name in new}
    return replace(fleet, in_catalog=found)


def nodes_running(application: str, asked: Hosts) -> Names:
    """Return the nodes on which the registrar has published a service of the application, also nodes that are down."""
    answers, _ = ask(asked, lambda: read_instances([application]))
    return tuple(sorted({node for instances in answers.values() for node, _ in instances}))
