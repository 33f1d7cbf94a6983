"""The last lines of a deploy: how many hosts have ended in which state, and what to do next."""

import shlex
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from consul_docker_host.core.invocation import command
from pyinfra_deploy.clusters import missed_rotation
from pyinfra_deploy.outcome import NOT_KEPT, Outcome, State
from pyinfra_deploy.planning.fleet_warnings import warning_lines
from pyinfra_deploy.planning.plan import NO_LEADER, Fallback, Plan
from pyinfra_deploy.planning.risks import Verdict, listed
from pyinfra_deploy.planning.waves import DEFAULT
from pyinfra_deploy.remote.script import printable

# Importing this module patches the standard library for gevent.
lazy from pyinfra_deploy.request import Asked

INTERRUPTED = "interrupted"


def closing_lines(
    asked: Asked, plan: Plan, outcomes: Sequence[Outcome], stopped: str, *, has_former: bool = False
) -> list[str]:
    """Return the warnings, the counts and the next step.

    ``stopped`` is why the deploy has ended early, and ``has_former`` whether a rollback would undo it.
    """
    is_ok = not stopped and all(outcome.is_good for outcome in outcomes)
    result = INTERRUPTED if stopped.startswith(INTERRUPTED) else "finished" if is_ok else "failed"
    counts = ", ".join(f"{count} {word}" for word, count in Counter(map(word_of, outcomes)).items())
    title = "dry run" if asked.dry else asked.action
    # Those of a removal are of use only before it.
    warnings = () if asked.action == "remove" else warning_lines(plan.warnings)
    lacking = [each for each in outcomes if each.reason.startswith(NOT_KEPT) and result != INTERRUPTED]
    plan = _without_hosts(plan, [each.host for each in lacking])
    step = _step_without_package(asked, plan, outcomes, lacking) if lacking else next_step(asked, plan, result)
    lines = [*warnings, f"{title} {result}: {counts}", f"next: {step}"]
    if plan.fallback and not plan.refusal:
        lines.append(f"  {_fallback_step(asked, plan.fallback)}")
    if has_former and not is_ok and asked.action == "deploy" and not missed_rotation.is_only_fault(outcomes):
        lines.append(f"  or to go back to the former version, run: {rollback_command(asked, plan)}")
    return lines


def rollback_command(asked: Asked, plan: Plan) -> str:
    """Return the command that undoes a deploy. A host outside of its --limit may have got the release earlier."""
    up = [name for name in plan.inventory if name not in plan.down_servers]
    limit = ",".join(up) if plan.down_servers else ""
    return command_line(replace(asked, action="rollback", limit=limit), [NO_LEADER] if NO_LEADER in asked.allow else [])


def word_of(outcome: Outcome) -> str:
    """Return what a host is counted as."""
    if not outcome.is_good:
        return outcome.state.value
    if not outcome.changed:
        return "unchanged"
    return "to change" if outcome.state is State.PLANNED else "changed"


def next_step(asked: Asked, plan: Plan, result: str) -> str:
    """Return what the user should do now."""
    again = command_line(asked, asked.allow)
    if result == INTERRUPTED:
        return f"to continue with the hosts that still differ, run: {again}"
    if plan.refusal:
        remedy = plan.refusal.remedy.replace("repeat the deploy", f"repeat the {asked.action}")
        return f"{remedy}; {_fallback_step(asked, plan.fallback)}" if plan.fallback else remedy
    if refused := plan.with_verdict(Verdict.REFUSED):
        allowing = command_line(asked, [*asked.allow, *(risk.allowance for risk in refused)])
        return f"correct the cause; or to accept the risk, run: {allowing}"
    if result == "failed":
        return f"correct the cause; to continue with the hosts that still differ, run: {again}"
    return after_success(asked, plan, again)


def _without_hosts(plan: Plan, hosts: Sequence[str]) -> Plan:
    """Return a plan whose fallback leaves these hosts out."""
    if plan.fallback is None:
        return plan
    others = tuple(name for name in plan.fallback.hosts if name not in hosts)
    return replace(plan, fallback=replace(plan.fallback, hosts=others) if others else None)


def _step_without_package(asked: Asked, plan: Plan, outcomes: Sequence[Outcome], lacking: Sequence[Outcome]) -> str:
    """Return the next step of a rollback that would fail again on the hosts that lack the package."""
    rebuild = f"for {listed([each.host for each in lacking])}, {lacking[0].advice}"
    others = [each for each in outcomes if each not in lacking]
    is_refused = plan.refusal or plan.with_verdict(Verdict.REFUSED)
    if not others or (not is_refused and all(each.is_good for each in others)):
        return rebuild
    limited = replace(asked, limit=",".join(each.host for each in others))
    return f"{next_step(limited, plan, 'failed')}\n  {rebuild}"


def _fallback_step(asked: Asked, fallback: Fallback) -> str:
    """Return the command for the hosts that can be changed while servers are down, with what it accepts."""
    allowed = [*asked.allow, *(risk.allowance for risk in fallback.risks)]
    purpose = "to go on with the hosts that can be changed now"
    if fallback.is_leaderless:
        allowed.append(NO_LEADER)
        purpose = "for an urgent change of the clients' applications"
    if fallback.risks:
        purpose += f", although {', and '.join(risk.text for risk in fallback.risks)}"
    return f"or {printable(purpose)}, run: {command_line(replace(asked, limit=','.join(fallback.hosts)), allowed)}"


def after_success(asked: Asked, plan: Plan, again: str) -> str:
    """Return what the user should do after a run that has found no fault."""
    if asked.dry and plan.waves:
        return f"to carry out this plan, run: {again}"
    steps = []
    if asked.action == "rollback" and plan.waves:
        steps.append("fix or revert the release in your project, because the next deploy installs its package again")
    if plan.left_out:
        when = " once all servers are back" if plan.down_servers else ""
        unlimited = command_line(replace(asked, limit=""), ())
        steps.append(f"--limit has left out {listed(plan.left_out)}; to include every host{when}, run: {unlimited}")
    if plan.warnings and not steps and asked.action != "remove":
        return "see the warnings above"
    return "; ".join(steps) or "nothing is left to do"


def command_line(asked: Asked, allowed: Sequence[str]) -> str:
    """Return the command for the same hosts, without --dry and --json."""
    words = ["deploy" if asked.action == "deploy" else f"deploy.{asked.action}", "--inventory", asked.inventory]
    words += ["--to", asked.to] if asked.to else []
    words += ["--limit", asked.limit] if asked.limit else []
    words += ["--waves", asked.waves] if asked.waves != DEFAULT else []
    words += [word for name in dict.fromkeys(allowed) for word in ("--allow", name)]
    return f"{command()} {shlex.join(words)}"
