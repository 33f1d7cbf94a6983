"""A plan as lines for people, and as JSON for programs."""

from collections.abc import Iterator, Mapping
from dataclasses import asdict
from typing import Any

from pyinfra_deploy.planning.plan import Action, ApplicationChange, HostChange, Plan
from pyinfra_deploy.planning.risks import Risk, Verdict, grouped
from pyinfra_deploy.planning.schedule import count_of
from pyinfra_deploy.remote.script import printable
lazy from host_program.firewall import private_ports


def plan_lines(plan: Plan) -> Iterator[str]:
    """Yield the waves, with equal hosts together, and what is unknown."""
    hosts = {host for wave in plan.waves for host in wave.hosts}
    yield f"plan: change {count_of(len(hosts), 'host')}" if hosts else "plan: change nothing"
    for wave, changes in zip(plan.waves, plan.changes, strict=True):
        yield f"  {wave.title}"
        for lines, names in grouped((tuple(change_lines(each)), each.host) for each in changes):
            yield f"    {', '.join(names)}"
            yield from (f"      {printable(line)}" for line in lines)
    yield from (f"unknown: {line}" for line in plan.unknown)


def change_lines(change: HostChange) -> Iterator[str]:
    """Yield what changes on a host; its steps are named only if nothing else describes them."""
    yield from change.differences
    if change.removes:
        yield f"removed packages: {', '.join(each.name for each in change.removes)}"
    yield from map(application_line, change.applications)
    for each in change.closes:
        port = private_ports.Port(each.service, each.protocol, each.published, each.target)
        yield f"{each.application} closes {port.describe()}"
    if not change.differences and not change.applications:
        yield ", ".join(change.steps)
    if change.is_quiet:
        yield "nothing restarts"


def application_line(change: ApplicationChange) -> str:
    """Return what happens to an application."""
    line = f"{change.name} {change.action}"
    if change.variables:
        return f"{line}; changed variables: {', '.join(change.variables)}"
    if change.starts_empty:
        return f"{line}, with empty storage"
    if change.data and change.action is Action.STARTS:
        return f"{line}, with the data in {', '.join(change.data)}"
    if change.data and change.action is Action.STOPS:
        return f"{line}; its data stays in {', '.join(change.data)}"
    return line


def risk_lines(risks: Mapping[Risk, Verdict], *verdicts: Verdict) -> Iterator[str]:
    """Yield the risks that have one of these verdicts."""
    for risk, verdict in risks.items():
        if verdict in verdicts:
            yield printable(f"{verdict}: {risk.text}")
            if verdict is Verdict.REFUSED:
                yield f"  {risk.remedy}; or if you mean it, add: --allow {risk.allowance}"


def plan_as_json(plan: Plan) -> dict[str, Any]:
    """Return the plan's part of the report."""
    waves = zip(plan.waves, plan.changes, strict=True)
    return {
        "waves": [{"title": wave.title, "hosts": [asdict(each) for each in changes]} for wave, changes in waves],
        "risks": [
            {**asdict(risk), "verdict": verdict, "allow": risk.allowance} for risk, verdict in plan.risks.items()
        ],
        "unknown": list(plan.unknown),
        "warnings": [asdict(each) for each in plan.warnings],
    }
