"""The command "plan": print what is on this host, what the package adds and keeps, and what apply would change."""

from __future__ import annotations

import os
from collections.abc import Sequence

from host_program.consul.config.redact import without_secrets
from host_program.health import adoption
from host_program.health.adoption import TELLING, Adoption, Item
from host_program.health.survey import ENGINES, FIREWALLS, Survey
from host_program.reconcile import Reconciliation
from host_program.settings import APPLY, Host
from host_program.system import output
from host_program.system.changes import Change
from host_program.system.output import shorten
from host_program.system.systemd import DNSMASQ


def main(host: Host, *, json: bool = False, brief: bool = False) -> int:
    """Print the plan as text, as JSON, or in a few lines for a package manager's output."""
    survey = Survey(host)
    plan = adoption.make(survey)
    if brief:
        output.say(*as_brief(plan))
        return 0
    is_root = bool(host.root) or os.geteuid() == 0
    changes = list(Reconciliation(host, is_dry=True).changes()) if is_root else None
    if json:
        output.say_json(as_json(survey, plan, changes))
    else:
        output.say(*as_text(plan, changes))
    return 0


def next_command(plan: Adoption, changes: Sequence[Change] | None = None) -> str:
    """Return the one command to go on; empty if everything is done."""
    return APPLY if changes or not all(item.is_done for item in plan.added) else ""


def as_text(plan: Adoption, changes: Sequence[Change] | None) -> list[str]:
    """Return the plan for people."""
    lines = ["Found:", *(_line(item) for item in plan.found), "", "Added:"]
    lines += [f"{_line(item)}{'' if item.is_done else '  (not yet)'}" for item in plan.added]
    for heading, items in (("Not changed:", plan.unchanged), ("Missing:", plan.missing)):
        lines += ["", heading] if items else []
        for item in items:
            lines.append(_line(item))
            if item.remedy:
                lines.append(f"{'':14}-> {output.clean(item.remedy)}")
    if changes is None:
        lines += ["", "Only root can list the changes of apply."]
    elif changes:
        lines += ["", "Changes of apply:", *(_line(change) for change in changes)]
    command = next_command(plan, changes)
    return [*lines, "", f"To go on: {command}"] if command else lines


def _line(item: Item | Change) -> str:
    return f"  {item.subject:11} {output.clean(item.text)}"


def as_brief(plan: Adoption) -> list[str]:
    """Return a few lines for the output of a package manager."""
    lines = [*_of_existing(plan), *(f"{item.text}; {item.remedy}" for item in plan.missing)]
    return [f"consul-docker-host: {output.clean(line)}" for line in lines]


def _of_existing(plan: Adoption) -> list[str]:
    """Return what becomes of the programs that were there before."""
    owners = [item.text for item in plan.found if item.subject == "port 53"]
    # dnsmasq is what this package depends on.
    is_bare = all(text == "nothing listens" or text.endswith(f"({DNSMASQ})") for text in owners)
    if is_bare and not plan.unchanged and not any(item.text.startswith("runs") for item in plan.found):
        return []
    consul = ", ".join([item.text for item in plan.found if item.subject == "consul"][:2])
    lines = [f"found: {shorten('; '.join([f'Consul: {consul}', *(f'port 53: {text}' for text in owners)]))}"]
    waiting = [item for item in plan.added if not item.is_done and item.subject != "consul"]
    if waiting:
        lines.append(f"added: {', '.join(dict.fromkeys(item.subject for item in plan.added))}")
    lines += [
        f"not changed: {item.subject} {item.text}{f' -> {item.remedy}' if item.remedy else ''}"
        for item in plan.unchanged
    ]
    if next_command(plan) and plan.unchanged:
        lines.append(f"see: consul-docker-host plan; to go on: {APPLY}")
    return lines


def as_json(survey: Survey, plan: Adoption, changes: Sequence[Change] | None) -> dict[str, object]:
    """Return the plan as docs/schemas/plan.schema.json describes it."""
    theirs, agent = survey.effective.theirs, survey.agent
    command = theirs.command
    shown = {
        key: {"value": without_secrets(key, value.value), "source": value.source}
        for key, value in theirs.values.items()
        if key in TELLING
    }
    return {
        "version": 1,
        "consul": {
            "unit": survey.consul_unit.name,
            "state": survey.consul_unit.active,
            "is_masked": survey.consul_unit.is_masked,
            "place": command.place if command else "",
            "command": command.shown if command else "",
            "problem": command.problem if command else "",
            "reads_settings": survey.effective.has_ours,
            "is_answering": bool(agent.status),
            "role": survey.role,
            "datacenter": agent.text("Config", "Datacenter"),
            "leader": survey.leader,
            "values": shown,
            "faults": [str(fault) for fault in theirs.faults],
            "processes": [{"process": each.number, "run_by": each.shown} for each in survey.processes],
        },
        "port_53": [each._asdict() for each in survey.listeners],
        "resolver": survey.resolver,
        "upstreams": list(survey.upstreams),
        "firewalls": survey.active(*FIREWALLS),
        "engines": survey.active(*ENGINES),
        "bridges": [{"name": name, "is_let_in": name not in survey.blocked} for name in survey.bridges],
        "added": [{"subject": each.subject, "text": each.text, "is_done": each.is_done} for each in plan.added],
        "not_changed": [{"subject": each.subject, "text": each.text, "remedy": each.remedy} for each in plan.unchanged],
        "missing": [{"subject": each.subject, "text": each.text, "remedy": each.remedy} for each in plan.missing],
        "changes": changes and [{"subject": each.subject, "text": each.text} for each in changes],
        "next": next_command(plan, changes),
    }
