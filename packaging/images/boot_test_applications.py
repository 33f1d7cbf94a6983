"""boot_test_applications.py: tests the applications for boot-test.sh; the image's own Python runs it, at each boot.

rounds.json beside it lists the applications that run together. A round is tested, and again after another boot.
The first argument is "first" at the first boot. The exit status is 0 if the machine has to boot again.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

PROGRAM = "consul-docker-host"
ROUNDS = Path(__file__).with_name("rounds.json")
# A container often crashes until its database is up, and an emulated machine is slow.
BROKEN_SECONDS, STARTING_SECONDS, NAME_SECONDS, COMMAND_SECONDS = 90.0, 600.0, 120.0, 900.0
# So long may a unit create containers, and wait for jobs and dependencies. The limits above do not run meanwhile.
WORK_SECONDS = 1800.0
PAUSE = 3.0
# The registrar's key, for all ports, one, or a range, and maybe for one protocol.
IGNORE = re.compile(r"SERVICE_(\d+(-\d+)?_(TCP_)?)?IGNORE", re.IGNORECASE)


def run(*argv: str) -> subprocess.CompletedProcess[str]:
    """Run a program, whatever its exit status."""
    return subprocess.run(argv, capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False)


def ask(command: str) -> dict[str, Any]:
    """Return the report of a command of the host; empty if it prints none."""
    return dict(json.loads(run(PROGRAM, command, "--json").stdout or "{}"))


def report(state: str, check: str, reason: str = "") -> bool:
    """Print the line of a check, and return whether the test may go on."""
    sys.stdout.write(f"proof: {state} {check}{reason and ': '}{' '.join(reason.split())}\n")
    sys.stdout.flush()
    return state != "broken"


def await_serving(names: list[str]) -> dict[str, str]:
    """Wait until `check` finds that all serve, or until the time of one is over; return the faults by name."""
    begin = last = time.monotonic()
    # Each application's own clock, which stands still while its unit is at work.
    waited = dict.fromkeys(names, 0.0)
    broken_since: dict[str, float] = {}
    while True:
        items = [item for item in ask("check").get("links", ()) if item["name"] == "application"]
        found = {item["text"].partition(": ")[0]: item for item in items}
        now, faults, is_over = time.monotonic(), {}, False
        for name in names:
            item = found.get(name, {"state": "broken", "text": f"{name}: {PROGRAM} check does not list it"})
            state, text = item["state"], item["text"].partition(": ")[2]
            if state == "starting" and text.startswith("its unit "):
                is_late = now - begin > WORK_SECONDS
                faults[name] = f"after {WORK_SECONDS / 60:g} minutes, {text}" if is_late else text
                is_over = is_over or is_late
            elif state not in {"ok", "warn"}:
                faults[name] = text
                waited[name] = clock = waited[name] + now - last
                is_lasting = state == "broken" and clock - broken_since.setdefault(name, clock) > BROKEN_SECONDS
                is_over = is_over or is_lasting or clock > STARTING_SECONDS
        if is_over or not faults:
            return faults
        last = now
        time.sleep(PAUSE)


def judge_names(name: str, domain: str) -> tuple[str, str]:
    """Return the state of the check that a container resolves the application's services, and the reason."""
    listed = ask("services")
    if not listed:
        return "broken", run(PROGRAM, "services").stderr
    idents = run("docker", "ps", "--quiet", f"--filter=label=com.docker.compose.project={name}").stdout.split()
    services: set[str] = set()
    for container in json.loads(run("docker", "inspect", *idents).stdout or "[]"):
        own, config = container["Name"][1:], container["Config"]
        named = {row["service"] for row in listed["services"] if row["container"] == own}
        reasons = "; ".join(each["reason"] for each in listed["not_published"] if each["container"] == own)
        has_port = any(at for port, at in (container["NetworkSettings"]["Ports"] or {}).items() if port.endswith("tcp"))
        keys = (*(config["Labels"] or ()), *(config["Env"] or ()))
        if has_port and reasons and not named and not any(map(IGNORE.match, keys)):
            return "broken", f"{own} gets no name: {reasons}; if that is intended, give it the label SERVICE_IGNORE=1"
        services |= named
    options = ["--rm", "--volume=/usr:/usr:ro", *run(PROGRAM, "env", "--docker").stdout.split()]
    for host in sorted(f"{service}.service.{domain}" for service in services):
        if run("docker", "run", *options, "proof:latest", "getent", "hosts", host).returncode:
            return "broken", f"{host} does not resolve in a container: {run(PROGRAM, 'services').stdout}"
    return ("ok", "") if services else ("skipped", "it publishes no service")


def await_names(name: str, domain: str) -> tuple[str, str]:
    """Return the same, once it is not broken or its time is over; without a domain, no registrar runs."""
    if not domain:
        return "skipped", "the registrar does not run"
    end = time.monotonic() + NAME_SECONDS
    while (verdict := judge_names(name, domain))[0] == "broken" and time.monotonic() < end:
        time.sleep(PAUSE)
    return verdict


def try_round(names: list[str], domain: str, when: str = "") -> bool:
    """Report on applications that run together, and return whether all have passed."""
    faults = await_serving(names)
    for name in names:
        report("broken" if name in faults else "ok", f"{name} serves{when}", faults.get(name, ""))
    if faults:
        return False
    verdicts = {name: await_names(name, domain) for name in names}
    passed = [report(state, f"{name} resolves by name{when}", reason) for name, (state, reason) in verdicts.items()]
    return all(passed)


def main(boot: str, domain: str) -> bool:
    """Test what is due at this boot, and return whether another one has to follow."""
    rounds = json.loads(ROUNDS.read_text(encoding="utf-8"))
    if boot != "first":
        if not try_round(rounds.pop(0), domain, " after another boot") or not rounds:
            return False
        ROUNDS.write_text(json.dumps(rounds), encoding="utf-8")
        run(PROGRAM, "set", f"APPLICATIONS={','.join(rounds[0])}")
    return try_round(rounds[0], domain)


if __name__ == "__main__":
    try:
        sys.exit(0 if main(*sys.argv[1:]) else 1)
    except Exception as error:
        report("broken", "the applications are tested", repr(error))
        raise
