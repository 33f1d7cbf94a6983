"""Read the lines of a host's `check --json` by their codes. Only those of releases up to 0.5 are read as English."""

import re
from collections.abc import Mapping
from typing import Any

from pyinfra_deploy import host_code

FINE = ("ok", "warn")
APPLICATION = re.compile(r"([a-z0-9_-]+): (.*)", re.DOTALL)


def lines_of(check: Mapping[str, Any] | None, name: str) -> list[dict[str, Any]]:
    """Return the lines of one item, each with its code."""
    return [with_code(line) for line in (check or {}).get("links", ()) if line["name"] == name]


def with_code(line: Mapping[str, Any]) -> dict[str, Any]:
    """Return a line with the keys "code" and "application", whichever release has printed it."""
    if "code" in line:
        return dict(line)
    text = str(line.get("text"))
    if line["name"] == "application" and (found := APPLICATION.fullmatch(text)):
        return {**line, "code": _code_of_application(line, found[2]), "application": found[1]}
    is_current = (line["name"], text) == ("consul", "runs")
    return {**line, "code": host_code.codes.CONSUL_CURRENT if is_current else "", "application": ""}


def _code_of_application(line: Mapping[str, Any], text: str) -> str:
    codes = host_code.codes
    if line["state"] == "starting" and text.startswith("its unit "):
        return codes.APPLICATION_WORKING
    if line["state"] == "warn" and line.get("remedy") == "consul-docker-host apply":
        return codes.APPLICATION_OUTDATED
    endings = {
        "its unit is about to finish": codes.APPLICATION_FINISHING,
        "has not been started": codes.APPLICATION_NOT_STARTED,
        "the container engine does not answer": codes.APPLICATION_UNANSWERED,
    }
    return next((code for ending, code in endings.items() if text.endswith(ending)), "")
