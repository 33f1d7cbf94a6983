"""Run `check` on a host, and wait for its lines."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import jsonschema

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.host import Host
from tests.support.packages import NAME

SCHEMA = json.loads((ROOT / "docs/schemas/check.schema.json").read_text())
HEALED_SECONDS = 15.0
# The whole walk, whatever hangs.
BOUND_SECONDS = 20.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Line:
    """One line of the check."""

    name: str
    state: str
    text: str
    remedy: str
    code: str = ""
    application: str | None = None

    @property
    def command(self) -> str:
        """The remedy as a shell takes it: a program that comes up by itself is only told of."""
        return self.remedy.partition("; ")[0]


def check(host: Host) -> tuple[list[Line], dict[str, Any]]:
    """Return the lines of the check and the whole report, which fits its schema and its exit code."""
    result = host.run([NAME, "check", "--json"], check=False, seconds=BOUND_SECONDS + 10)
    report: dict[str, Any] = json.loads(result.stdout)
    jsonschema.validate(report, SCHEMA)
    assert result.returncode == {"ok": 0, "broken": 2}.get(report["state"], 1)
    return [Line(**item) for item in report["links"]], report


def faulty_lines(host: Host) -> list[Line]:
    """Return the lines of the items that are not well. Docker is not on these hosts, which the check says."""
    return [line for line in check(host)[0] if line.state != "ok" and line.name != "docker"]


def faults(host: Host) -> set[str]:
    """Return the names of these items."""
    return {line.name for line in faulty_lines(host)}


def wait_for_lines(
    host: Host, ask: Callable[[], list[Line]], is_met: Callable[[list[Line]], bool], what: str
) -> list[Line]:
    """Wait until the lines that are asked for are as expected, and return them; a failure names the last ones."""
    found: list[Line] = []

    def is_expected() -> bool:
        found[:] = ask()
        return is_met(found)

    try:
        host.wait_until(is_expected, HEALED_SECONDS, what=what)
    except AssertionError as error:
        raise AssertionError(f"{error}\nlast: {found}") from None
    return found


def wait_for_line(host: Host, name: str, text: str) -> Line:
    """Wait until the check has that text on the line of that name."""
    found = wait_for_lines(
        host,
        lambda: [line for line in check(host)[0] if line.name == name],
        lambda lines: any(text in line.text for line in lines),
        f"{name}: {text}",
    )
    return next(line for line in found if text in line.text)


def wait_until_healed(host: Host) -> None:
    """Wait until the check finds nothing wrong any more."""
    wait_for_lines(host, lambda: faulty_lines(host), lambda lines: not lines, "healed")
