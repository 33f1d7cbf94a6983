"""healthy.py TIMEOUT MAY MUST [PULL]: waits at most TIMEOUT seconds until the host's own check finds nothing broken.

    MAY    names of items that may be broken, or be starting or stopping, a JSON list
    MUST   names of items where a warning is not enough, a JSON list
    PULL   for up to so many seconds, the time in which an application gets its images does not count

The package does not wait for restarts, which are systemd jobs, so this waits until none is left: until then the check
may report the former state. A program that keeps crashing is well in between, so the same ones must still run at a
second look.
"""

from __future__ import annotations

import json
import subprocess
import sys
import time

CHECK_SECONDS = 60.0
LOOK_SECONDS = 5.0
# What the check says of an application until its containers are started.
PULLING = "its unit gets the images"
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


def bad_items(may: list[str], must: list[str]) -> list[str]:
    """Return a line for each item that is not in the required state."""
    check = output_of("consul-docker-host", "check", "--json", seconds=CHECK_SECONDS)
    if not check:
        return ["check: gives no answer -> consul-docker-host check"]
    try:
        links = json.loads(check)["links"]
        bad = [
            f"{item['name']}: {item['text']} -> {item['remedy']}"
            for item in links
            if (item["state"] not in {"ok", "warn"} and item["name"] not in may)
            or (item["state"] != "ok" and item["name"] in must)
        ]
        # While an agent leaves its cluster, the check has no such link.
        absent = set(must) - {item["name"] for item in links}
        return bad or [f"{name}: gives no answer yet -> consul-docker-host check" for name in sorted(absent)]
    except (ValueError, KeyError, TypeError) as error:
        return [f"check: its answer cannot be read: {type(error).__name__}: {error} -> consul-docker-host check"]


def running_programs() -> str:
    """Return what changes with each start of one of the units."""
    return output_of("systemctl", "show", "--property=Id,InvocationID,ActiveState", *UNITS)


def has_restart() -> bool:
    """Return whether a restart of one of the units is still running."""
    jobs = output_of("systemctl", "list-jobs", "--no-legend", *UNITS)
    return "stop" in jobs or "restart" in jobs


def main(timeout: str, may: str, must: str, pull: str = "0") -> int:
    """Wait until the host is healthy, and print the remaining lines when ``timeout`` is over."""
    end = time.monotonic() + int(timeout)
    latest = end + int(pull)
    former = ""
    while True:
        before = running_programs()
        is_restarting = has_restart()
        bad = bad_items(json.loads(may), json.loads(must))
        if any(PULLING in line for line in bad):
            end = min(time.monotonic() + int(timeout), latest)
        is_well = not bad and not is_restarting and not has_restart() and running_programs() == before
        if is_well and before == former:
            return 0
        former = before if is_well else ""
        # A host that has just become well gets its second look.
        if time.monotonic() >= end + (LOOK_SECONDS if is_well else 0):
            for line in bad or ["a restart does not finish, or a program keeps crashing"]:
                printable = "".join(each if each.isprintable() else " " for each in line)
                sys.stderr.buffer.write(f"{printable.rstrip()}\n".encode())
            return 1
        time.sleep(1)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
