"""vault/ and private/ need a token: what a real Consul refuses, and how a cluster of 0.9.0 gets there."""

import json
from types import SimpleNamespace

import pytest

from consul_docker_host.core.workspace import ROOT
from host_program.cluster import acl, manage
from host_program.consul import api
from host_program.consul.config import effective, endpoints
from host_program.health.checks import api as api_item
from host_program.health.probes import consul, prefixes
from host_program.settings import membership
from tests.host.cluster import server_kit
from tests.host.cluster.server_kit import create_former_tokens, readable, run_consul, status, use_level
from tests.support import documented

LEVELS = ("read", "keys", "open")
SECRETS = ("vault/core/keyring", "private/shop/password")


@pytest.fixture
def server(rendered, tmp_path):
    host = server_kit.new_server(rendered, tmp_path)
    with server_kit.running_server(host, tmp_path):
        yield host


def put(host, *keys):
    for key in keys:
        manage.call(host, "PUT", f"kv/{key}", "content")


def txn(verb, key):
    return [{"KV": {"Verb": verb, "Key": key}}]


def risks(host):
    """Return the further lines of the item "api"."""
    config = effective.read(host)
    agent = consul.ask_agent(host, endpoints.http(host, config), config)
    found = SimpleNamespace(agent=agent, is_private=False)
    facts = SimpleNamespace(host=host, consul=found, unusable=None, not_denied=prefixes.probe_prefixes(host, agent))
    findings = list(api_item.check(facts))
    assert {each.state for each in findings} == {"ok"}
    return [each.text for each in findings if "without a token" in each.text]


@pytest.mark.parametrize("level", LEVELS)
def test_a_container_neither_reads_nor_changes_them(server, level):
    acl.create_tokens(server)
    put(server, "article", "vaults/a", *SECRETS)
    # Keys that a program with a token has written do not open the prefix.
    acl.update_policies(server)
    use_level(server, level)
    before = manage.ask(server, "kv/?recurse").value
    for key in SECRETS:
        prefix = key[: key.index("/") + 1]
        parents = ("", prefix[0], prefix[:-1], prefix)
        attempts = [(method, f"kv/{key}") for method in ("GET", "PUT", "DELETE")]
        attempts += [("PUT", f"kv/{prefix}new"), *(("DELETE", f"kv/{each}?recurse") for each in parents)]
        assert {each: status(server, *each) for each in attempts} == dict.fromkeys(attempts, 403)
        writes = [txn(verb, key) for verb in ("set", "cas", "delete", "delete-cas", "check-index", "check-not-exists")]
        writes += [txn("delete-tree", each) for each in parents]
        assert {status(server, "PUT", "txn", each) for each in writes} == {409}
        options = ("recurse", "keys", "keys&separator=/")
        answers = [api.ask(server, f"kv/{each}?{option}", token="").value for each in parents for option in options]
        for read in (txn("get", key), *(txn("get-tree", each) for each in parents)):
            body = api.fetch(server, "txn", method="PUT", token="", content=json.dumps(read).encode())[1]
            answers.append(json.loads(body)["Results"])
        assert ("article" in str(answers), prefix in str(answers)) == (True, False)
    assert manage.ask(server, "kv/?recurse").value == before
    assert status(server, "DELETE", "kv/vaults/?recurse") == (403 if level == "read" else 200)
    assert risks(server) == []


@pytest.mark.parametrize("used", [[], ["vault/"], ["private/"], ["vault/", "private/"]], ids=str)
def test_an_upgrade_keeps_a_used_prefix_open_until_the_remedy_of_check_is_run(server, used):
    create_former_tokens(server)
    put(server, "vaults/a", "private", *(f"{prefix}core/key" for prefix in used))
    assert readable(server) == ["vault/", "private/"]
    acl.update_policies(server)
    assert [readable(server, level) for level in LEVELS] == [used] * 3
    for prefix in used:
        # A program may have no key for a moment.
        assert status(server, "DELETE", f"kv/{prefix}?recurse") == 200
        acl.update_policies(server)
        assert status(server, "PUT", f"kv/{prefix}core/key") == 200
    assert len(risks(server)) == len(used)
    for at, (prefix, risk) in enumerate(zip(used, risks(server), strict=True), 1):
        assert f"below {prefix} " in risk
        run_consul(server, risk.partition("run on a server: ")[2])
        acl.update_policies(server)
        assert [readable(server, level) for level in LEVELS] == [used[at:]] * 3
    assert risks(server) == []


def test_an_upgrade_keeps_edited_rights_and_closes_the_prefixes_once(server):
    create_former_tokens(server)
    edited = 'key_prefix "" { policy = "write" }'
    run_consul(server, f"consul-docker-host consul acl policy update -name consul-docker-host-keys -rules '{edited}'")
    token = api.ask(server, "acl/token/self", token=server_kit.secret_of(server, "keys")).value
    manage.call(
        server, "PUT", f"acl/token/{token['AccessorID']}", {**token, "ServiceIdentities": [{"ServiceName": "a"}]}
    )
    acl.update_policies(server)
    assert readable(server) == []
    assert manage.ask(server, "acl/policy/name/consul-docker-host-keys").text("Rules") == edited
    assert status(server, "PUT", "agent/service/register", {"Name": "a"}) == 200
    before = [manage.ask(server, path).value for path in ("acl/tokens", "acl/policies")]
    acl.update_policies(server)
    assert [manage.ask(server, path).value for path in ("acl/tokens", "acl/policies")] == before


def test_a_rotation_keeps_them_closed_also_by_a_server_that_does_not_know_them(server, monkeypatch):
    acl.create_tokens(server)
    put(server, *SECRETS)
    monkeypatch.setattr(acl, "DENYING", ())
    files = server_kit.new_tokens()
    acl.create_tokens(server, files)
    secrets = (files["read.token"].strip(), files["open.token"].strip(), acl.keys_secret(files[membership.OPEN_TOKEN]))
    for secret in secrets:
        assert [status(server, "GET", f"kv/{key}", token=secret) for key in ("article", *SECRETS)] == [404, 403, 403]


def test_the_token_of_the_manual_opens_only_vaults_prefix(server):
    acl.create_tokens(server)
    block = documented.block_with(ROOT / "docs/operate/containers.md", "acl policy create")
    secret = run_consul(server, block).partition("SecretID:")[2].split()[0]
    assert [status(server, "PUT", f"kv/{key}", token=secret) for key in SECRETS] == [200, 403]
