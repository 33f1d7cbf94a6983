"""A file of Consul's data directory whose format nobody knows is reported, and is not taken for an empty one."""

import json

import pytest

from host_program.cluster import preconditions, renewal
from host_program.consul.config import effective
from host_program.consul.stored import data
from host_program.settings import membership
from host_program.system.output import Failure
from tests.host.cluster.member_kit import as_member, new_host, write
from tests.host.healthy import in_process

DATA = "/opt/consul"
# Each file as Consul writes it, and as no version does.
FILES = {
    data.SNAPSHOT: ("alive: a 10.0.0.1:8301\nclock: 2\nnot-alive: b\nleave\nevent-cl", "member a 10.0.0.1:8301\n"),
    "serf/local.keyring": ('["a", "b"]', '{"keys": ["a"]}'),
    "services/a": ('{"Token": "", "Service": {"ID": "a"}, "Source": "remote"}', '{"Token": "", "Service": "a"}'),
    "checks/a": ('{"Check": {"CheckID": "a"}, "ChkType": null, "Token": "old"}', '{"Auth": {"Token": "old"}}'),
    "server_metadata.json": ('{"last_seen_unix": 1700000000}', '{"last_seen": "yesterday"}'),
}


@pytest.mark.parametrize("name", FILES)
def test_only_an_unknown_format_is_reported(rendered, tmp_path, name):
    host = write(new_host(rendered, tmp_path), f"{DATA}/services/b-1234.tmp", '{"Tok')
    found = [data.find_unknown_formats(write(host, f"{DATA}/{name}", text), DATA) for text in FILES[name]]
    assert found == [[], [f"{DATA}/{name}"]]


def test_check_names_the_file(healthy, monkeypatch, capsys):
    healthy.host.write(f"{DATA[1:]}/checks/a", FILES["checks/a"][1])
    assert f"{DATA}/checks/a" in in_process(healthy, monkeypatch, capsys)("check", code=1)


def test_an_unknown_list_of_members_may_be_that_of_a_cluster(rendered, tmp_path):
    host = new_host(rendered, tmp_path)
    hosts = (write(host, f"{DATA}/{data.SNAPSHOT}", text) for text in FILES[data.SNAPSHOT])
    assert [preconditions.other_data(each, effective.read(each)) for each in hosts] == ["", DATA]


@pytest.mark.parametrize("text", [FILES["checks/a"][1], "\0encrypted", r'{"Token": "\u006fld", "Check": {}}'])
def test_a_token_that_cannot_be_replaced_is_reported(rendered, tmp_path, text):
    host = write(new_host(rendered, tmp_path), f"{DATA}/checks/a", text)
    assert data.replace_tokens(host, DATA, {"old": "new"}) == [f"{DATA}/checks/a"]


def test_a_member_with_such_a_token_does_not_announce_its_new_secrets(rendered, tmp_path, monkeypatch):
    former = {membership.FORMER_TOKENS: json.dumps({"old": "agent.token"})}
    host = write(as_member(new_host(rendered, tmp_path), "client", former), f"{DATA}/checks/a", FILES["checks/a"][1])
    for module, name in ((renewal.activate, "reload_consul"), (renewal.activate, "apply"), (renewal, "_wait_for")):
        monkeypatch.setattr(module, name, lambda *_, **__: True)
    monkeypatch.setattr(renewal, "_in_use", lambda _: renewal.member.CHANGING)
    with pytest.raises(Failure, match=f"{DATA}/checks/a"):
        renewal.follow(host, None)
