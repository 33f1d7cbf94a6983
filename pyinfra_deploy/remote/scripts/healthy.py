"""healthy.py TIMEOUT MAY MUST [PULL]: waits at most TIMEOUT seconds until the host's own check finds nothing broken.

    MAY    names of items that may be broken, or be starting or stopping, a JSON list; CODE:APPLICATION is one line
    MUST   names of items where a warning is not enough, a JSON list
    PULL   for up to so many seconds, the time in which an application's unit is at work does not count:
           it gets images, creates containers, or waits for a job or a dependency

The package does not wait for restarts, which are systemd jobs, so this waits until none is left: until then the check
may report the former state. A program that keeps crashing is well in between, so the same ones must still run at a
second look, unless they have run for a while. The check that has found the host healthy is printed. Before it, a line
that begins with "awaiting" is printed whenever something else is awaited, and one with "failing" has the reason why a
new container fails.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from typing import NamedTuple

CHECK_SECONDS = 60.0
LOOK_SECONDS = 5.0
# Programs that have run for so long have shown more than a second look would.
STEADY_SECONDS = 5.0
WORKING = "application-working"
# No wait gives a host the secrets of a rotation. But a server that has just started may not know its token yet.
_MISSED_ROTATION, _MISSED_SECONDS = "missed-rotation", 15.0
UNITS = (
    "consul.service",
    "dnsmasq.service",
    "consul-docker-host-registrator.service",
    "consul-docker-host-restart.service",
)


def output_of(*argv: str, seconds: float = 30.0) -> str:
    """Return what a program prints; empty if it is missing or takes too long."""
    try:
        done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=seconds, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout.decode(errors="replace")


class Bad(NamedTuple):
    """An item that is not in the required state."""

    name: str
    text: str
    remedy: str = "consul-docker-host check"
    state: str = ""
    code: str = ""

    @property
    def is_at_work(self) -> bool:
        """Whether it is an application whose unit has not started all containers yet."""
        return self.code == WORKING

    @property
    def application(self) -> str:
        """The application that it is about, if the item is that one."""
        return self.text.partition(": ")[0]

    @property
    def brief(self) -> str:
        """What is awaited, without the text of a fault, which the report has."""
        if self.is_at_work:
            return self.text
        return f"{self.application if self.name == 'application' else self.name} is {self.state or 'unknown'}"

    def line(self, waited: float) -> str:
        """Return its line in the report of a failure."""
        text = self.text.replace(": ", f": after {waited:.0f} s, ", 1) if self.is_at_work else self.text
        return f"{self.name}: {text} -> {self.remedy}"


def run_check() -> str:
    """Return the report of the host's check."""
    return output_of("consul-docker-host", "check", "--json", seconds=CHECK_SECONDS)


def _may_break(item: dict[str, str], may: list[str]) -> bool:
    return item["name"] in may or f"{item.get('code')}:{item.get('application')}" in may


def bad_items(may: list[str], must: list[str], check: str | None = None) -> list[Bad]:
    """Return each item of this report, or of a new one, that is not in the required state."""
    check = run_check() if check is None else check
    if not check:
        return [Bad("check", "gives no answer")]
    try:
        links = json.loads(check)["links"]
        bad = [
            Bad(item["name"], str(item["text"]), item["remedy"], item["state"], item.get("code", ""))
            for item in links
            if (item["state"] not in {"ok", "warn"} and not _may_break(item, may))
            or (item["state"] != "ok" and item["name"] in must)
        ]
        # While an agent leaves its cluster, the check has no such link.
        absent = set(must) - {item["name"] for item in links}
        return bad or [Bad(name, "gives no answer yet") for name in sorted(absent)]
    except (ValueError, KeyError, TypeError) as error:
        return [Bad("check", f"its answer cannot be read: {type(error).__name__}: {error}")]


def running_programs() -> str:
    """Return what changes with each start of one of the units."""
    return output_of(
        "systemctl", "show", "--property=Id,InvocationID,ActiveState,StateChangeTimestampMonotonic", *UNITS
    )


def is_steady(programs: str, now: float) -> bool:
    """Return whether Consul's unit runs, and none of the units has started or stopped for a while."""
    changes = [int(each) / 1e6 for each in re.findall(r"StateChangeTimestampMonotonic=(\d+)", programs)]
    runs = any({"Id=consul.service", "ActiveState=active"} <= set(each.split()) for each in programs.split("\n\n"))
    return runs and now - max(changes, default=now) >= STEADY_SECONDS


def has_restart() -> bool:
    """Return whether a restart of one of the units is still running."""
    jobs = output_of("systemctl", "list-jobs", "--no-legend", *UNITS)
    return "stop" in jobs or "restart" in jobs


def announce(bad: list[Bad], announced: str) -> str:
    """Print what is awaited, unless that is what was ``announced`` last; return it."""
    awaited = ", ".join(dict.fromkeys(each.brief for each in bad))
    if awaited != announced:
        sys.stdout.buffer.write(f"awaiting {awaited}\n".encode())
        sys.stdout.flush()
    return awaited


def _print_failures(bad: list[Bad], printed: str) -> str:
    """Print why new containers fail, unless ``printed`` has a reason for each application; return all reasons."""
    if all(f"failing {each.application}: " in printed for each in bad if each.name == "application"):
        return printed
    reasons = output_of("consul-docker-host", "failing")
    sys.stdout.buffer.write(reasons.encode())
    sys.stdout.flush()
    return printed + reasons


def main(timeout: str, may: str, must: str, pull: str = "0") -> int:
    """Wait until the host is healthy, and print the remaining lines when ``timeout`` is over."""
    begin = last = time.monotonic()
    end = begin + int(timeout)
    latest = end + int(pull)
    former, failed = "", set()
    had_secrets = begin
    announced = reasons = ""
    while True:
        before = running_programs()
        is_restarting = has_restart()
        check = run_check()
        bad = bad_items(json.loads(may), json.loads(must), check)
        now = time.monotonic()
        failed |= {each.application for each in bad if (each.name, each.state) == ("application", "broken")}
        if working := {each.application for each in bad if each.is_at_work}:
            # A unit repeats a failed start without end, so a further attempt only stops the clock.
            end = min(end + now - last if working <= failed else now + int(timeout), latest)
        last = now
        if all(each.code != _MISSED_ROTATION for each in bad):
            had_secrets = now
        elif now - had_secrets >= _MISSED_SECONDS:
            end = now
        is_well = not bad and not is_restarting and not has_restart() and running_programs() == before
        if is_well and (before == former or is_steady(before, now)):
            sys.stdout.buffer.write(check.encode())
            return 0
        former = before if is_well else ""
        announced = announce(bad, announced)
        reasons = _print_failures(bad, reasons)
        # A host that has just become well gets its second look.
        if time.monotonic() >= end + (LOOK_SECONDS if is_well else 0):
            lines = [each.line(now - begin) for each in bad]
            for line in lines or ["a restart does not finish, or a program keeps crashing"]:
                printable = "".join(each if each.isprintable() else " " for each in line)
                sys.stderr.buffer.write(f"{printable.rstrip()}\n".encode())
            return 1
        time.sleep(1)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
