"""Say what the removal of the package stops, and at what risk. No host is asked here."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from pyinfra_deploy.planning.fleet_warnings import FleetWarning
from pyinfra_deploy.planning.hosts import Fleet, Observed
from pyinfra_deploy.planning.plan import Plan, removal_plan, unknown_things
from pyinfra_deploy.planning.risks import Code, Risk, listed, only_copy_stops
from pyinfra_deploy.planning.schedule import count_of
from pyinfra_deploy.remote.repository import NAME


def to_observe(fleet: Fleet) -> Fleet:
    """Return the fleet with all hosts marked as outside of --limit, so that each is asked what it runs.

    The steps of a removal do not ask that themselves, so that they also work on a host that cannot tell.
    """
    targets = {name: replace(target, is_chosen=False) for name, target in fleet.targets.items()}
    down = {name: seen for name, seen in fleet.observed.items() if fleet.is_unreachable(name)}
    return Fleet(targets=targets, observed=down)


def plan_with_risks(
    fleet: Fleet, found: Mapping[str, Observed], sizes: Sequence[str], allowed: Collection[str]
) -> Plan:
    """Return the plan of a removal with these names of --allow; ``found`` is what the hosts run."""
    chosen = {name: _merged(seen, found[name]) for name, seen in fleet.observed.items()}
    fleet = replace(fleet, observed={**found, **chosen})
    unread = [name for name in fleet.changing if not fleet.observed[name].is_known]
    of_servers = list(_removed_servers(fleet))
    risks = (*_application_risks(fleet), *(each for each in of_servers if isinstance(each, Risk)))
    return replace(
        removal_plan(fleet, sizes),
        risks={risk: risk.verdict(fleet, allowed) for risk in risks},
        warnings=(*(each for each in of_servers if isinstance(each, FleetWarning)), *_kept_packages(fleet)),
        unknown=tuple(unknown_things(fleet)) or tuple(f"which applications stop on {name}" for name in unread),
    )


def _merged(seen: Observed, found: Observed) -> Observed:
    compared = replace(seen.compared, applications_before=found.compared.applications_before)
    return replace(found, compared=compared, applications=(), is_unread=not found.is_known)


def _application_risks(fleet: Fleet) -> Iterator[Risk]:
    for hosts in fleet.datacenters.values():
        for name in sorted({name for host in hosts for name in fleet.stopping(host)}):
            serving = tuple(host for host in hosts if name in fleet.serving(host))
            if risk := only_copy_stops(fleet, hosts, name):
                yield replace(risk, remedy="first back up its data, or move it to another host")
            elif serving and all(host in fleet.changing for host in serving):
                yield Risk(
                    code=Code.LAST_INSTANCE,
                    subject=name,
                    hosts=serving,
                    text=f"the removal would stop the last serving instance of {name}, on {listed(serving)}",
                    remedy="first let it serve on another host",
                )


def _removed_servers(fleet: Fleet) -> Iterator[Risk | FleetWarning]:
    """Yield a risk for each cluster that loses its quorum, and a warning for each other one that loses servers."""
    for hosts in fleet.datacenters.values():
        servers = [name for name in hosts if _is_server(fleet, name)]
        running = [name for name in servers if fleet.agent(name)]
        removed = tuple(name for name in running if name in fleet.changing)
        if not removed:
            continue
        text = f"the removal takes away {len(removed)} of {count_of(len(servers), 'server')} ({listed(removed)}), and"
        remedy = f"if the cluster is to go on, first run on each of them: {NAME} leave"
        if len(running) - len(removed) > len(servers) // 2:
            text += " a stopped server still counts as a voter"
            yield FleetWarning(code="servers-removed", subject="consul", hosts=removed, text=text, remedy=remedy)
        else:
            text += " the cluster would have no quorum"
            remedy = "name only hosts with --limit that the cluster can spare, or first add other servers"
            yield Risk(code=Code.QUORUM_LOST, subject="consul", hosts=removed, text=text, remedy=remedy)


def _is_server(fleet: Fleet, host: str) -> bool:
    """Return whether a host is a server by its agent, which is a client after `leave`, or else by the inventory."""
    role = fleet.agent(host).get("role")
    return role == "server" if role else fleet.targets[host].is_server


def _kept_packages(fleet: Fleet) -> Iterator[FleetWarning]:
    histories = {name: history for name in fleet.changing if (history := fleet.observed[name].history)}
    kept = [(name, each) for name, history in histories.items() for each in history.recorded if each.file]
    for package in dict.fromkeys(each.name for _, each in kept):
        hosts = tuple(dict.fromkeys(name for name, each in kept if each.name == package))
        numbers = ", ".join(dict.fromkeys(each.number for _, each in kept if each.name == package))
        yield FleetWarning(
            code="kept-packages",
            subject=package,
            hosts=hosts,
            text=f"the removal deletes the record of deploys and the kept packages ({numbers}) on {listed(hosts)}",
            remedy="a rollback cannot undo a removal; only a deploy installs the package again",
        )
