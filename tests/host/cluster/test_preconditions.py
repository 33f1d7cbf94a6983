"""A host becomes a member only if that loses no data and contradicts nothing that its administrator has set."""

import pytest

from host_program import state
from host_program.cluster import preconditions
from host_program.settings import FILE
from host_program.settings.membership import Member
from host_program.system.output import Failure
from tests.host.cluster.member_kit import new_host, write
from tests.host.layouts import VENDOR, unit

SNAPSHOT = "/opt/consul/serf/local.snapshot"
ALONE = "alive: this 192.0.2.1:8301\nclock: 1\n"
JOINED = f"{ALONE}alive: other 192.0.2.2:8301\n"
DATA = "^/opt/consul has the data of another cluster, and this host is unchanged"
MEMBER = Member("server", "east")


@pytest.fixture
def host(rendered, tmp_path, monkeypatch):
    monkeypatch.setattr(preconditions, "have", lambda _: True)
    monkeypatch.setattr(preconditions.systemd, "is_booted", lambda _: True)
    return new_host(rendered, tmp_path)


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (SNAPSHOT, ALONE),
        (SNAPSHOT, f"{JOINED}leave\n"),
        (FILE, "ROLE=server\nDATACENTER=east\nRETRY_JOIN=192.0.2.9\nCONSUL_ACCESS=read\n"),
        ("/etc/consul.d/own.hcl", 'encrypt = ""\nui_config { enabled = true }\n'),
    ],
)
def test_a_free_host_is_accepted(host, path, text):
    assert preconditions.require_free(write(host, path, text), MEMBER) is None


@pytest.mark.parametrize(
    ("path", "text", "message"),
    [
        ("/opt/consul/raft/raft.db", "", DATA),
        (SNAPSHOT, JOINED, DATA),
        (SNAPSHOT, f"{JOINED}not-alive: other\n", DATA),
        (FILE, "\nDATACENTER=west\n", f"^{FILE}:2: DATACENTER: .* consul-docker-host unset DATACENTER$"),
        (FILE, "ROLE=client\nACL=off\n", "consul-docker-host unset ROLE ACL$"),
        (FILE, "ROLE=leader\n", f"^{FILE}:1: ROLE: .*; correct that first$"),
        ("/etc/consul.d/own.hcl", '\nencrypt = "sesame"\n', "^/etc/consul.d/own.hcl:2: encrypt: the cluster decides"),
        ("/etc/consul.d/own.json", '{"bootstrap_expect": 3}', "bootstrap_expect: the cluster decides"),
        (f"/{VENDOR}", unit("/opt/bin/start-consul"), "this host's Consul does not read"),
        (state.OTHER_AGENT, "", "this host's Consul does not read"),
    ],
)
def test_another_host_is_refused(host, path, text, message):
    with pytest.raises(Failure, match=message):
        preconditions.require_free(write(host, path, text), MEMBER)


def test_an_agent_in_a_container_has_its_own_data_and_needs_its_image(host, monkeypatch, tmp_path):
    (tmp_path / "docker").write_text("#!/bin/sh\nexit 1\n")
    (tmp_path / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(preconditions, "IMAGE_SECONDS", 0)
    host = host._replace(built_in=host.built_in._replace(consul_unit="consul-docker-host-agent.service"))
    with pytest.raises(Failure, match=r"^Docker does not have .*consul:[0-9.]+ yet"):
        preconditions.require_free(host, MEMBER)
    write(host, f"{state.CONSUL_DATA}/raft/raft.db", "")
    with pytest.raises(Failure, match=f"^{state.CONSUL_DATA} has the data of another cluster"):
        preconditions.require_free(host, MEMBER)
