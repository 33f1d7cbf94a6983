"""`set` and `unset` return when the change is in effect, and `plan` lists what `apply` would change."""

import json

import pytest

from tests.install.fallback_kit import GUARD_TABLE, assert_check_passes
from tests.install.release_kit import SETTINGS
from tests.support.packages import ADDRESS, NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13")]
# One attempt, in the same shell as the command before it.
AGENT = f"curl --silent --fail --max-time 5 http://{ADDRESS}:8500/v1/agent/self"
# All that `apply` may change. A table that is loaded again gets a new handle.
EFFECTS = f"""
systemctl show --property=MainPID consul.service dnsmasq.service
nft --handle --stateless --terse list table {GUARD_TABLE}
ip -4 -o address show to {ADDRESS}
cat /etc/resolv.conf /etc/environment
"""


def node_name_after(host, command):
    return json.loads(host.output(f"{NAME} {command} >&2 && {AGENT}", seconds=120))["Config"]["NodeName"]


def changes(host):
    return json.loads(host.output([NAME, "plan", "--json"]))["changes"]


def test_set_and_unset_return_when_consul_answers_with_the_new_value(server):
    before = server.file(SETTINGS).text
    assert node_name_after(server, "set NODE_NAME=renamed") == "renamed"
    assert "NODE_NAME=renamed" in server.file(SETTINGS).text.splitlines()
    assert node_name_after(server, "unset NODE_NAME") == server.name
    assert server.file(SETTINGS).text == before


def test_an_invalid_value_changes_nothing(server):
    before = server.output(f"{EFFECTS}cat {SETTINGS}")
    result = server.run([NAME, "set", "NODE_NAME=valid", "ROLE=captain"], check=False)
    assert result.returncode != 0
    assert "captain" in result.stderr
    assert server.output(f"{EFFECTS}cat {SETTINGS}") == before


def test_apply_changes_nothing_if_plan_lists_nothing(server):
    wait_for_consul(server)
    before = server.output(EFFECTS)
    assert changes(server) == []
    server.run([NAME, "apply"])
    assert server.output(EFFECTS) == before


@pytest.mark.parametrize("line", ["NODE_NAME=planned", "UPSTREAMS={upstream}", "BRIDGES=lab0"])
def test_plan_lists_changes_until_they_are_applied(server, upstream, line):
    before = server.output(EFFECTS)
    server.put(SETTINGS, f"{server.file(SETTINGS).text}{line.format(upstream=upstream.address)}\n")
    listed = changes(server)
    assert listed
    assert all(change["subject"] and change["text"] for change in listed)
    assert server.output(EFFECTS) == before
    server.run([NAME, "apply"], seconds=120)
    assert changes(server) == []
    assert server.output(EFFECTS) != before


def test_the_check_passes_afterwards(server):
    wait_for_consul(server)
    assert_check_passes(server)
