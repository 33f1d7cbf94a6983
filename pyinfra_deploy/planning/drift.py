"""Name the applications that somebody has stopped or edited, before a deploy changes anything. No host is asked."""

from collections.abc import Iterable, Iterator, Mapping

from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.fleet_warnings import FleetWarning
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.planning.risks import Code, Risk
from pyinfra_deploy.remote.check_report import Drift
from pyinfra_deploy.steps.names import APPLY, INSTALL

EDITED, STOPPED = "edited-files", "stopped-application"


def stopped_risks(fleet: Fleet) -> Iterator[Risk]:
    """Yield a risk for each stopped application that the deploy would start, or would wait for in vain."""
    for host, drift in _found(fleet):
        if not drift.is_stopped or host not in fleet.changing:
            continue
        if _may_start(fleet, host, drift):
            is_sure = drift.starts_at_apply or fleet.observed[host].restarts is not None
            result = f"the deploy {'would' if is_sure else 'may'} start it"
            yield _risk(fleet, host, drift, Code.STOPPED_STARTS, result)
        elif drift.fails_health:
            yield _risk(fleet, host, drift, Code.STAYS_STOPPED, "the deploy would leave it stopped")


def drift_warnings(fleet: Fleet) -> Iterator[FleetWarning]:
    """Yield a warning for each edit, and for each stopped application, also on the hosts that --limit leaves out."""
    for host, drift in _found(fleet):
        if drift.is_stopped:
            yield FleetWarning(
                code=STOPPED,
                subject=drift.application,
                hosts=(host,),
                text=f"{host}: {drift.text}",
                remedy="to start it again, run:",
                commands=(_start_command(fleet, host, drift),),
            )
        else:
            yield FleetWarning(
                code=EDITED,
                subject=drift.application,
                hosts=(host,),
                text=f"{host}: {drift.text}",
                remedy=f"a release may not take full effect on {host}, whose own check says: {drift.remedy}",
            )


def lasting(warnings: Iterable[FleetWarning], done: Mapping[str, Outcome]) -> tuple[FleetWarning, ...]:
    """Return the warnings that still hold after the deploy, which may have ended a stop or replaced an edit."""

    def has_ended(warning: FleetWarning) -> bool:
        outcome = done.get(warning.hosts[0]) if warning.code in {EDITED, STOPPED} else None
        return outcome is not None and all(f"{outcome.host}: {each.text}" != warning.text for each in outcome.warnings)

    return tuple(each for each in warnings if not has_ended(each))


def _found(fleet: Fleet) -> Iterator[tuple[str, Drift]]:
    """Yield each stopped or edited application with its host, unless the deploy takes it off that host."""
    for host in filter(fleet.observed.__contains__, fleet.targets):
        leaving = fleet.stopping(host)
        yield from ((host, each) for each in fleet.observed[host].drift if each.application not in leaving)


def _may_start(fleet: Fleet, host: str, drift: Drift) -> bool:
    applies = not {INSTALL, APPLY}.isdisjoint(fleet.steps(host))
    return applies and (drift.starts_at_apply or drift.application in fleet.restarting(host))


def _risk(fleet: Fleet, host: str, drift: Drift, code: Code, result: str) -> Risk:
    remedy = f"when it may run again, start it with: {_start_command(fleet, host, drift)}"
    if others := [name for name in fleet.changing if not any(each.is_stopped for each in fleet.observed[name].drift)]:
        remedy += f" ; or to change only the other hosts, add: --limit {','.join(others)}"
    text = f"somebody has stopped {drift.application} on {host}, perhaps to copy its data, and {result}"
    return Risk(code=code, subject=drift.application, hosts=(host,), text=text, remedy=remedy)


def _start_command(fleet: Fleet, host: str, drift: Drift) -> str:
    login = fleet.observed[host].compared.login or f"ssh {host}"
    return f"{login} {drift.remedy}"
