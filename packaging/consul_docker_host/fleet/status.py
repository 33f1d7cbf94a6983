"""Show a fleet: every host with its version, role, cluster and health, and how it differs from the inventory."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict
from typing import Any

from pyinfra.api.host import Host

from consul_docker_host.core.report import say, table
from consul_docker_host.fleet.outcome import HostWarning, Outcome, kept_files, warnings_of
from consul_docker_host.fleet.session import Session, ask, run_steps, silent
from pyinfra_deploy.facts import Check, Itself
from pyinfra_deploy.host import consul_docker_host
from pyinfra_deploy.script import one_line

HEADERS = ("host", "version", "role", "datacenter", "consul", "joined", "health", "differs from the inventory")


def report_status(hosts: Mapping[str, Mapping[str, Any]], *, as_json: bool) -> int:
    """Print the table or the JSON; return 0 if every host is healthy and as the inventory describes it."""
    compared = {each.host: each for each in run_steps(hosts, consul_docker_host, dry=True, tell=silent)}
    asked = {name: data for name, data in hosts.items() if compared[name].is_good or has_other_consul(compared[name])}
    answers, _ = ask(asked, look, silent)
    rows = [described(compared[name], answers.get(name) or {}) for name in hosts]
    is_ok = all(row["health"] == "ok" and not row["drift"] for row in rows)
    if as_json:
        say(json.dumps({"version": 1, "ok": is_ok, "hosts": rows}, indent=2))
        return 0 if is_ok else 1
    for line in table(HEADERS, [cells(row) for row in rows]):
        say(line)
    for line in kept_files(list(compared.values())):
        say(line)
    for row in rows:
        warnings = [HostWarning(**each) for each in row["warnings"]]
        repeated = {one_line(f"{each.name}: {each.text} -> {each.remedy}") for each in warnings}
        if row["reason"] and row["reason"] not in repeated:
            say(f"{row['host']}: {row['reason']}")
        for line in (line for each in warnings for line in each.lines(row["host"])):
            say(line)
    return 0 if is_ok else 1


def has_other_consul(compared: Outcome) -> bool:
    """Return whether a deploy would stop at a host whose Consul differs, although the host may be healthy."""
    return not compared.is_good and any(line.startswith("consul: ") for line in compared.differences)


def look(opened: Session, host: Host) -> dict[str, Any]:
    """Return who the host's agent is, the state that its own check finds, the first such item, and the warnings."""
    check = opened.fact(host, Check) or {}
    state = str(check.get("state") or "")
    item = next((each for each in check.get("links", ()) if each["state"] == state != "ok"), None)
    reason = f"{item['name']}: {item['text']} -> {item['remedy']}" if item else ""
    found = {"health": one_line(state), "reason": one_line(reason), "warnings": warnings_of(check)}
    return {**opened.fact(host, Itself), **found}


def described(compared: Outcome, seen: Mapping[str, Any]) -> dict[str, Any]:
    """Return a host's part of the report."""
    return {
        "host": compared.host,
        "version": compared.before,
        "role": str(seen.get("role", "")),
        "datacenter": one_line(str(seen.get("datacenter", ""))),
        "consul": one_line(str(seen.get("consul", ""))),
        "joined": bool(seen.get("joined")),
        "health": seen.get("health") or without_check(compared),
        "drift": list(compared.changed) or (["Consul's version"] if has_other_consul(compared) else []),
        "differences": list(compared.differences),
        "kept": list(compared.kept),
        "warnings": [asdict(each) for each in seen.get("warnings", ())],
        "reason": compared.reason or seen.get("reason", ""),
    }


def without_check(compared: Outcome) -> str:
    """Return the health of a host whose own check has given no answer."""
    if not compared.is_good:
        return compared.state.value
    return "unknown" if compared.before else "not installed"


def cells(row: Mapping[str, Any]) -> tuple[str, ...]:
    """Return a host's line of the table."""
    identity = (row["version"], row["role"], row["datacenter"], row["consul"])
    joined = "yes" if row["joined"] else "no"
    return row["host"], *(value or "-" for value in identity), joined, row["health"], ", ".join(row["drift"]) or "-"
