"""Check the host: report for each item whether it works, why not, and how to fix it.

The exit codes are those of monitoring plugins: 0 ok, 1 warn (also starting and stopping), 2 broken, 3 could not check.
"""

from __future__ import annotations

import time

from host_program.health.checks import Line, worst
from host_program.health.examination import examine
from host_program.health.facts import Facts
from host_program.health.finding import BROKEN, OK, STARTING, STOPPING, WARN
from host_program.settings import Host
from host_program.system import output
from host_program.system.output import Failure
from host_program.system.process import have

CODES = {OK: 0, WARN: 1, STARTING: 1, STOPPING: 1, BROKEN: 2}
UNKNOWN = 3
VALUES = {OK: "1", WARN: "0.5", STARTING: "0.5", STOPPING: "0.5", BROKEN: "0"}


def main(host: Host, *, json: bool = False, prometheus: str = "") -> int:
    """Check the host and print or write the report; return the exit code."""
    try:
        if not have("ip"):
            raise Failure("cannot check: ip is not installed", UNKNOWN)
        facts, lines = examine(host)
        report(host, lines, facts, is_json=json, prometheus=prometheus)
    except Failure as failure:
        output.warn(str(failure))
        return UNKNOWN
    except Exception as error:  # a monitor must not take a bug of this program for a warning
        output.warn(f"could not check: {type(error).__name__}: {error}")
        return UNKNOWN
    return CODES[worst(lines)]


def refresh_metrics(host: Host, arguments: list[str]) -> int:
    """Write METRICS_FILE for the timer, which fails only if that is impossible."""
    del arguments
    path = host.values["METRICS_FILE"]
    return int(bool(path) and main(host, prometheus=host.path(path)) == UNKNOWN)


def report(host: Host, lines: tuple[Line, ...], facts: Facts, *, is_json: bool, prometheus: str) -> None:
    """Print the lines in the requested form, and write the file of metrics; ``facts`` add those of the cluster."""
    if is_json:
        output.say_json(as_json(lines))
    elif not prometheus:
        output.say(*as_text(lines))
    if prometheus:
        # Only this option needs them.
        from host_program.containers.registrar import metrics  # noqa: PLC0415
        from host_program.health.metrics import render  # noqa: PLC0415
        from host_program.system import shared_directory  # noqa: PLC0415

        text = as_prometheus(lines) + render(facts, int(time.time())) + metrics.read(host)
        shared_directory.replace(prometheus, text.encode("ascii", "replace"))


def as_text(lines: tuple[Line, ...]) -> list[str]:
    """Return the report for people."""
    text = []
    for name, finding in lines:
        text.append(f"{finding.state:8}  {name:12} {output.clean(finding.text)}")
        if finding.remedy:
            text.append(f"{'':22}  -> {output.clean(finding.remedy)}")
    return text


def as_json(lines: tuple[Line, ...]) -> dict[str, object]:
    """Return the report as tests/host/check.schema.json describes it."""
    state = worst(lines)
    links = [{"name": item, **finding._asdict()} for item, finding in lines]
    return {"version": 1, "ok": state in {OK, WARN}, "state": state, "links": links}


def as_prometheus(lines: tuple[Line, ...]) -> str:
    """Return the report for node_exporter's textfile collector; labels are only our own names."""
    text = [
        "# HELP consul_docker_host_link 1: the item of the check works, 0: it is broken, 0.5: any state between.",
        "# TYPE consul_docker_host_link gauge",
    ]
    for name in sorted({line.item for line in lines}):
        state = worst(line for line in lines if line.item == name)
        text.append(f'consul_docker_host_link{{link="{name}"}} {VALUES[state]}')
    text += [
        "# HELP consul_docker_host_state The exit code of the check: 0: ok, 2: an item is broken, 1: in between.",
        "# TYPE consul_docker_host_state gauge",
        f"consul_docker_host_state {CODES[worst(lines)]}",
    ]
    return "\n".join([*text, ""])
