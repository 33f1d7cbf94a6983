"""Check the host: report for each item whether it works, why not, and how to fix it.

The exit codes are those of monitoring plugins: 0 ok, 1 warn (also starting and stopping), 2 broken, 3 could not check.
"""

from __future__ import annotations

from host_program.health.checks import Line, worst
from host_program.health.examination import examine
from host_program.health.finding import EXIT_CODES, OK, WARN
from host_program.settings import Host
from host_program.system import output
from host_program.system.output import Failure
from host_program.system.process import have

UNKNOWN = 3


def main(host: Host, *, json: bool = False, prometheus: str = "") -> int:
    """Check the host and print or write the report; return the exit code."""
    try:
        if not have("ip"):
            raise Failure("cannot check: ip is not installed", UNKNOWN)
        facts, lines = examine(host)
        if json:
            output.say_json(as_json(lines))
        elif not prometheus:
            output.say(*as_text(lines))
        if prometheus:
            from host_program.health import metrics  # noqa: PLC0415 - only this option needs it

            metrics.write(prometheus, facts, lines)
    except Failure as failure:
        output.warn(str(failure))
        return UNKNOWN
    except Exception as error:  # a monitor must not take a bug of this program for a warning
        output.warn(f"could not check: {type(error).__name__}: {error}")
        return UNKNOWN
    return EXIT_CODES[worst(lines)]


def refresh_metrics(host: Host, arguments: list[str]) -> int:
    """Write METRICS_FILE for the timer, which fails only if that is impossible."""
    del arguments
    path = host.values["METRICS_FILE"]
    return int(bool(path) and main(host, prometheus=host.path(path)) == UNKNOWN)


def as_text(lines: tuple[Line, ...]) -> list[str]:
    """Return the report for people."""
    text = []
    for name, finding in lines:
        text.append(f"{finding.state:8}  {name:12} {output.clean(finding.text)}")
        if finding.remedy:
            text.append(f"{'':22}  -> {output.clean(finding.remedy)}")
    return text


def as_json(lines: tuple[Line, ...]) -> dict[str, object]:
    """Return the report as docs/schemas/check.schema.json describes it."""
    state = worst(lines)
    links = [{"name": item, **finding._asdict()} for item, finding in lines]
    return {"version": 1, "ok": state in {OK, WARN}, "state": state, "links": links}
