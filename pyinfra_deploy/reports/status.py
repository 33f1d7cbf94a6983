"""Show a fleet: every host with its version, role, cluster and health, and how it differs from the inventory."""

import json
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from typing import Any

from pyinfra.context import host as current

from consul_docker_host.core.report import say, table
from pyinfra_deploy.clusters import missed_rotation
from pyinfra_deploy.facts import observe
from pyinfra_deploy.host import consul_docker_host
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import APPLICATIONS, NOT_SET, Hosts
from pyinfra_deploy.observing.comparable import EVERYTHING, comparable
from pyinfra_deploy.observing.members import inventory_warnings
from pyinfra_deploy.observing.observation import with_other_hosts
from pyinfra_deploy.outcome import HostWarning, Outcome, State, kept_files, root_shell_lines, warnings_of
from pyinfra_deploy.planning.fleet_warnings import FleetWarning, differing_versions, found_versions, warning_lines
from pyinfra_deploy.planning.hosts import Fleet, Observed, target_of
from pyinfra_deploy.planning.placement import names_on
from pyinfra_deploy.planning.risks import grouped, listed
from pyinfra_deploy.remote import check_report
from pyinfra_deploy.remote.check_report import (
    application_states,
    lines_of,
)
from pyinfra_deploy.remote.script import one_line, printable
from pyinfra_deploy.reports import inventory_keys, running
from pyinfra_deploy.ssh.advice import as_root_on
from pyinfra_deploy.ssh.session import ask, silent
from pyinfra_deploy.ssh.step_runner import run_steps
from pyinfra_deploy.steps.names import WAIT
from pyinfra_deploy.steps.old_package import TOO_OLD, refuse_old_package
from pyinfra_deploy.steps.releases import read_history
lazy from host_program.health import codes

HEADERS = ("host", "version", "role", "datacenter", "consul", "joined", "health", "differs from the inventory")
NOT_COMPARED = "not compared"
_EDITED = "edited files"
Row = Mapping[str, Any]


def report_status(hosts: Hosts, *, as_json: bool, everyone: Hosts | None = None) -> int:
    """Print the tables or the JSON; return 0 if every host is healthy, and differs in nothing that can be compared."""
    parts = {name: comparable(data) for name, data in hosts.items()}
    compared = compare(hosts, {name: each.data for name, each in parts.items() if each.data is not None})
    readable = (name for name, each in compared.items() if each.step != "connect" and TOO_OLD not in each.reason)
    answers, _ = ask({name: hosts[name] for name in readable}, read_status)
    rows = [described(compared[name], answers.get(name) or {}, parts[name].missing) for name in hosts]
    warnings = _fleet_warnings({**(everyone or {}), **hosts}, compared, answers)
    closing = list(_closing_lines(rows, compared))
    is_ok = not closing
    if as_json:
        report = {"version": 1, "ok": is_ok, "hosts": rows, "differing_images": running.differing_images(rows)}
        say(json.dumps({**report, "warnings": [asdict(each) for each in warnings]}, indent=2))
        sys.stderr.writelines(f"{line}\n" for line in closing)
        return 0 if is_ok else 1
    advised = [as_root_on(name, hosts[name]) for name, seen in answers.items() if seen["reason"]]
    for line in (
        *table(HEADERS, [cells(row) for row in rows]),
        *running.application_lines(rows),
        *running.deploy_lines(rows),
        *missing_lines([each.missing for each in parts.values()]),
        *running.differing_image_lines(rows),
        *kept_files(list(compared.values())),
        *(line for row in rows for line in reason_lines(row)),
        *missed_rotation.status_lines(rows, {**(everyone or {}), **hosts}),
        *inventory_keys.lines_of_status(rows, hosts),
        *root_shell_lines(advised),
        *warning_lines(warnings),
        *closing,
    ):
        say(line)
    return 0 if is_ok else 1


def _fleet_warnings(everyone: Hosts, compared: Mapping[str, Outcome], answers: Mapping[str, Row]) -> list[FleetWarning]:
    """Return the warnings about the whole fleet, for which the hosts outside of --limit are asked too."""
    targets = {name: target_of(data, is_chosen=name in compared) for name, data in everyone.items()}
    observed = {name: _observed(each, answers.get(name, {}), everyone[name]) for name, each in compared.items()}
    fleet = with_other_hosts(Fleet(targets=targets, observed=observed), everyone)
    return [*inventory_warnings(fleet, everyone), *differing_versions(everyone, found_versions(fleet))]


def _observed(compared: Outcome, seen: Row, data: Row) -> Observed:
    if not seen:
        return Observed(compared=compared)
    started = tuple(each["name"] for each in seen["applications"])
    # Without the inventory's key, the host's own settings may choose its applications.
    wanted = (*started, *names_on(data)) if data.get(APPLICATIONS, "") in NOT_SET else None
    agent = seen if "node" in seen else {}
    return Observed(compared=compared, applications=wanted, started=started, history=seen["history"], agent=agent)


def _closing_lines(rows: Sequence[Row], compared: Mapping[str, Outcome]) -> Iterator[str]:
    """Yield why the status fails; nothing if it does not."""
    differing = [row for row in rows if row["drift"] and (row["health"] == "ok" or row["drift"] != [WAIT])]
    differences = ((line, row["host"]) for row in differing for line in row["differences"] or row["drift"])
    yield from (f"{listed(hosts)}: {line}" for line, hosts in grouped(differences))
    faults = {
        "not healthy": [row["host"] for row in rows if row["health"] != "ok"],
        NOT_COMPARED: [row["host"] for row in rows if row["health"] == "ok" and not compared[row["host"]].is_good],
        "different from the inventory": [row["host"] for row in differing],
    }
    if reasons := [f"{listed(at)} {'is' if len(at) == 1 else 'are'} {fault}" for fault, at in faults.items() if at]:
        yield f"status failed: {'; '.join(reasons)}"
    if any(set(row["drift"]) - {_EDITED, WAIT} for row in differing):
        yield "next: correct the inventory or this checkout, or deploy to change the hosts"
    elif differing:
        yield "next: move each edit that you need into the project, and follow the remedy in the host's warning"


def compare(hosts: Hosts, usable: Hosts) -> dict[str, Outcome]:
    """Return how each host differs from its ``usable`` data; one without any is only asked for its package."""

    def steps() -> None:
        if current.name in usable:
            consul_docker_host()
        else:
            refuse_old_package(host_data())

    return {each.host: each for each in run_steps({**hosts, **usable}, steps, dry=True, tell=silent)}


def has_other_consul(compared: Outcome) -> bool:
    """Return whether a deploy would stop at a host whose Consul differs, although the host may be healthy."""
    return not compared.is_good and any(line.startswith("consul: ") for line in compared.differences)


def read_status() -> dict[str, Any]:
    """Return who the host's agent is, what its own check finds, what it runs, and its record of deploys."""
    observed = observe("content", "check", "agent")
    check = observed.check or {}
    state = str(check.get("state") or "")
    item = next((each for each in check.get("links", ()) if each["state"] == state != "ok"), None)
    reason = f"{item['name']}: {item['text']} -> {item['remedy']}" if item else ""
    history = read_history()
    writable = codes.APPLICATION_WRITABLE
    found = {
        "health": one_line(state),
        "reason": one_line(reason),
        "warnings": warnings_of(check),
        "edits": [each.text for each in check_report.drift_of(check) if not each.is_stopped],
        "notes": [printable(each["text"]) for each in lines_of(check, "application") if each["code"] == writable],
        "applications": running.applications_as_json(application_states(check)),
        "deploys": running.deploys_as_json(history),
        "history": history,
    }
    return {**observed.agent, **found}


def described(compared: Outcome, seen: Row, missing: Mapping[str, Sequence[str]] | None = None) -> dict[str, Any]:
    """Return a host's part of the report; ``missing`` has the local files by what is not compared without them."""
    is_compared = compared.is_good or has_other_consul(compared)
    steps = list(compared.changed) or (["Consul's version"] if has_other_consul(compared) else [])
    edits = seen.get("edits", ())
    return {
        "host": compared.host,
        "version": compared.before,
        "role": str(seen.get("role", "")),
        "datacenter": one_line(str(seen.get("datacenter", ""))),
        "consul": one_line(str(seen.get("consul", ""))),
        "joined": bool(seen.get("joined")),
        "health": seen.get("health") or without_check(compared),
        "drift": [*steps, _EDITED] if edits else steps,
        "differences": [*compared.differences, *edits],
        "not_compared": list(missing or ()) if is_compared else [EVERYTHING],
        "kept": list(compared.kept),
        "warnings": [asdict(each) for each in seen.get("warnings", ())],
        "notes": seen.get("notes", []),
        "reason": "\n".join(filter(None, (compared.reason, seen.get("reason")))),
        "applications": seen.get("applications", []),
        "deploys": seen.get("deploys", []),
    }


def without_check(compared: Outcome) -> str:
    """Return the health of a host whose own check has given no answer."""
    if compared.state is State.UNREACHABLE:
        return compared.state.value
    return "not installed" if compared.is_good and not compared.before else "unknown"


def cells(row: Row) -> tuple[str, ...]:
    """Return a host's line of the table."""
    identity = (row["version"], row["role"], row["datacenter"], row["consul"])
    is_unknown = row["health"] in {"unknown", State.UNREACHABLE.value}
    joined = "yes" if row["joined"] else "unknown" if is_unknown else "no"
    return row["host"], *(value or "-" for value in identity), joined, row["health"], differences_of(row)


def differences_of(row: Row) -> str:
    """Return how a host differs from the inventory, and what was not compared."""
    subjects = row.get("not_compared", [])
    unknown = NOT_COMPARED if EVERYTHING in subjects else subjects and f"{' and '.join(subjects)} {NOT_COMPARED}"
    steps = (step for step in row["drift"] if step != WAIT)  # the health has a column of its own
    return "; ".join(filter(None, (", ".join(steps), unknown))) or "-"


def missing_lines(missing: Sequence[Mapping[str, Sequence[str]]]) -> Iterator[str]:
    """Yield the reasons for what was not compared."""
    found = ((subject, path) for each in missing for subject, paths in each.items() for path in paths)
    for subject, paths in grouped(dict.fromkeys(found)):
        yield f"{NOT_COMPARED}: {subject}, because this machine lacks {', '.join(paths)}"


def reason_lines(row: Row) -> Iterator[str]:
    """Yield why a host is not healthy or was not compared, and its warnings."""
    warnings = [HostWarning(**each) for each in row["warnings"]]
    repeated = {one_line(f"{each.name}: {each.text} -> {each.remedy}") for each in warnings}
    yield from (f"{row['host']}: {line}" for line in row["reason"].splitlines() if line not in repeated)
    for each in warnings:
        yield from each.lines(row["host"])
    yield from (f"{row['host']}: note: {text}" for text in row.get("notes", ()))
