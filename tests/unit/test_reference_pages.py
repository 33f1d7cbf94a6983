"""The reference pages that are written by hand have the values of the code."""

import re

import pytest

from consul_docker_host.core.workspace import ROOT
from host_program.consul import access
from host_program.containers.registrar import contract, template
from host_program.firewall import rules


def in_rules(pattern: str) -> int:
    (number,) = set(re.findall(pattern, rules.IPV4 + rules.BRIDGE))
    return int(number)


LIMITS = {
    "UDP queries of one container": "{:,} a second".format(in_rules(r"limit rate over (\d+)/second")),
    "further queries": "{:,} a second".format(in_rules(r"limit rate (\d+)/second accept")),
    "TCP connections": "{} for each container address, {} for all containers".format(
        in_rules(r"saddr ct count over (\d+)"), in_rules(r"new ct count over (\d+)")
    ),
    "`SERVICE_*`": f"{contract.SETTINGS_LIMIT:,}",
    "ports": f"{contract.PORTS_LIMIT}",
    "names, tags": f"{contract.SIZE_LIMIT // 1024} KB",
    "service name": f"{contract.NAME_LIMIT} characters",
    "metadata": f"{contract.META_LIMIT} keys, {contract.META_VALUE_LIMIT} bytes a value",
    "tags with templates": f"{template.LENGTH_LIMIT:,} characters",
}


@pytest.mark.parametrize("row", LIMITS)
def test_a_limit_is_that_of_the_code(row: str) -> None:
    lines = (ROOT / "docs/reference/limits.md").read_text().splitlines()
    assert [line.split("|")[2].strip() for line in lines if line.startswith(f"| {row}")] == [LIMITS[row]]


def test_the_blocked_endpoints_are_those_of_the_code() -> None:
    text = (ROOT / "docs/concepts/security.md").read_text()
    table = text.partition("| endpoints below `/v1/` |")[2].partition("\n\n")[0]
    assert sorted(f"/v1/{name}" for name in re.findall(r"`([^`]+)`", table)) == sorted(access.BLOCKED)
