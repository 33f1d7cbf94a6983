"""Scenario: `init` and `join` make a secure cluster of fresh hosts. The tests follow each other on the same hosts."""

from __future__ import annotations

import json

import pytest

from tests.support.members import DIRECTORY, as_root, findings, fresh_hosts, init, join, token, voters
from tests.support.packages import ADDRESS, DIG, NAME

pytestmark = [pytest.mark.short_form_on("debian-13"), pytest.mark.sequence]

API = f"http://{ADDRESS}:8500/v1"


@pytest.fixture(scope="module")
def hosts(bed, settled, upstream):
    with fresh_hosts(bed, settled, upstream, "first", "client", "second") as made:
        yield made


def test_init_makes_a_working_server(hosts):
    first = hosts[0]
    output = init(first).output
    assert f"{NAME} token | ssh root@HOST {NAME} join -" in output
    assert findings(first) == []
    assert first.output(f"{DIG} consul.service.consul") == first.address()
    assert json.loads(first.output(f"{NAME} plan --json"))["changes"] == []


def test_root_has_all_rights_and_nobody_else(hosts):
    first = hosts[0]
    as_root(first, "consul snapshot save /root/a.snap && consul keyring -list && consul acl token list")
    first.run(f'eval "$({NAME} env)"; consul snapshot save /root/b.snap')
    first.run(f"{NAME} consul snapshot save /root/c.snap")
    for path in ("snapshot", "operator/keyring", "acl/tokens"):
        assert first.output(f"curl -s -o /dev/null -w '%{{http_code}}' {API}/{path}") == "403"


def test_a_client_joins(hosts):
    first, client, _ = hosts
    join(client, token(first))
    assert findings(client) == []
    assert client.output(f"{DIG} consul.service.consul") == first.address()
    assert client.output(f"curl -s -X PUT -d 1 {API}/kv/article") == "true"


def test_a_server_joins(hosts):
    first, client, second = hosts
    join(second, token(first, "--server"))
    assert findings(second) == []
    second.wait_until(lambda: voters(second) == {"first", "second"}, 60)
    client.run(f"systemctl start {NAME}-upkeep.service")
    assert client.file(f"{DIRECTORY}/servers").text.split() == sorted((first.address(), second.address()))
