"""Refuse an inventory that gives no host to a new application that keeps data. No host is asked here."""

import json
from collections.abc import Collection
from dataclasses import replace

from pyinfra_deploy.inventory.data import APPLICATIONS
from pyinfra_deploy.planning.fleet_warnings import RUNS_NOWHERE
from pyinfra_deploy.planning.holders import recalled
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.planning.plan import Plan
from pyinfra_deploy.planning.risks import Code, Risk, Verdict


def require_hosts(plan: Plan, fleet: Fleet, allowed: Collection[str]) -> Plan:
    """Return the plan with a risk in place of the warning for each such application."""
    warnings = [each for each in plan.warnings if each.code == RUNS_NOWHERE and _is_new_with_data(fleet, each.subject)]
    names = [each.subject for each in warnings]
    risks = {risk: risk.verdict(fleet, allowed) for risk in (_risk_of(fleet, name, names) for name in names)}
    refused = (risk for risk, verdict in risks.items() if verdict is Verdict.REFUSED)
    return replace(
        plan,
        risks={**plan.risks, **risks},
        warnings=tuple(each for each in plan.warnings if each not in warnings),
        fallback=plan.fallback and replace(plan.fallback, risks=(*plan.fallback.risks, *refused)),
    )


def _is_new_with_data(fleet: Fleet, name: str) -> bool:
    """Return whether an application needs a host, and has had none; one that is stopped for a move has had one."""
    if any(each.holders for (_, application), each in recalled(fleet).items() if application == name):
        return False
    if any(name in fleet.running(host) or name in seen.data for host, seen in fleet.observed.items()):
        return False
    return any(name in target.needing_host for target in fleet.targets.values())


def _risk_of(fleet: Fleet, name: str, without_host: Collection[str]) -> Risk:
    """Return the risk. Its remedy gives all applications ``without_host`` to the first client."""
    candidates = (host for host, target in fleet.targets.items() if name in target.needing_host)
    host = min(candidates, key=lambda each: fleet.targets[each].is_server)
    names = [each for each in fleet.targets[host].order if each in without_host or each in fleet.wanted(host)]
    entry = f"({json.dumps(host)}, {json.dumps({APPLICATIONS: names})})"
    return Risk(
        code=Code.NO_HOST,
        subject=name,
        hosts=(host,),
        text=f"{name} keeps data, so it starts only where it is named, and the inventory gives it to no host",
        remedy=f"choose its host in the inventory, for example with this entry in place of {host}: {entry}",
    )
