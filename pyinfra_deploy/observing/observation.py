"""Observe the fleet: compare the hosts with the inventory, and find out what their risks depend on."""

import json
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any
from urllib.parse import quote

from pyinfra.api.host import Host
from pyinfra.context import host as current

from pyinfra_deploy import operations
from pyinfra_deploy.facts import Api, Check, Content, HostSettings, Itself
from pyinfra_deploy.host import host_data
from pyinfra_deploy.inventory.content import content_digest
from pyinfra_deploy.inventory.data import Hosts, package_name
from pyinfra_deploy.observing.host_state import HostState
from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.hosts import Fleet, Names, Observed
from pyinfra_deploy.planning.placement import Application
from pyinfra_deploy.remote.comparison import ask_at_once, ask_with_next
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.ssh.session import Session, ask, silent
from pyinfra_deploy.steps.old_package import HasOldPackage, refuse_old_package
from pyinfra_deploy.steps.releases import history_questions


class Observer:
    """Reads each host's state in the pass that compares its steps."""

    def __init__(self, steps: Callable[[], object], read_state: Callable[[], Observed]) -> None:
        self.compared_steps = steps
        self.read_state = read_state
        self.states: dict[str, Observed] = {}

    def steps(self) -> None:
        """Compare the current host, and read its state; a host that the steps refuse still has its data."""
        ask_with_next([*history_questions(host_data()), (Itself, {})])
        try:
            self.compared_steps()
        finally:
            # Steps that have not asked for the check are not those of a deploy, or got no answer at all.
            if operations.LAST_CHECK in current.connector_data:
                self.states[current.name] = self.read_state()

    def observed(self, compared: Outcome) -> Observed:
        """Return a host's state with the result of its comparison."""
        state = self.states.get(compared.host)
        if state is None:
            return Observed(compared=compared)
        return replace(state, compared=replace(compared, applications_before=state.compared.applications_before))


def has_other_package(hosts: Hosts) -> bool:
    """Return whether one of the hosts is to get another package, which is known much sooner than all that differs."""

    def question(opened: Session, host: Host) -> bool:
        data = host_data()
        name = package_name(data)
        have = operations.installed(data["cdh_manager"], name)
        if data["cdh_repository_url"]:
            return not operations.is_version(have, data["cdh_version"])
        package = operations.local_package(data["cdh_packages"], have.family, name)
        return bool(opened.fact(host, Content, package=name).get(have.family) != content_digest(package, have.family))

    answers, _ = ask(hosts, question, silent)
    return any(answers.values())


def with_other_hosts(fleet: Fleet, everyone: Hosts) -> Fleet:
    """Return the fleet with the hosts that --limit leaves out."""

    def question(_opened: Session, _host: Host) -> Observed:
        ask_at_once(
            [*history_questions(host_data()), (HostSettings, {}), (Check, {}), (Itself, {}), (HasOldPackage, {})]
        )
        refuse_old_package(host_data())
        found = HostState(is_chosen=False).as_found()
        # In a rollback, the inventory may name applications that the former package lacks.
        return replace(found, applications=None) if fleet.is_rollback else found

    others = {name: everyone[name] for name in relevant_hosts(fleet)}
    if not others:
        return fleet
    answers, faults = ask(others, question, silent)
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
    # https://developer.hashicorp.com/consul/api-docs/catalog#filtering-1
    query = "?filter=" + quote(f'ServiceMeta["docker-project"] == "{application}"')

    def question(opened: Session, host: Host) -> Names:
        def read(path: str) -> Any:
            return json.loads(opened.fact(host, Api, path=f"catalog/{path}{query}") or "[]")

        instances = (each for service in read("services") for each in read(f"service/{quote(service, safe='')}"))
        return tuple(sorted({one_line(each["Node"]) for each in instances}))

    answers, _ = ask(asked, question, silent)
    return next(iter(answers.values()), ())
