"""A host becomes a member only if that loses no data and contradicts nothing that its administrator has set."""

from pathlib import Path

import pytest

from host_program import state
from host_program.cluster import enrol, preconditions
from host_program.cluster.join_token import JoinToken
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
        (SNAPSHOT, f"{ALONE}alive: renamed 192.0.2.1:8301\n"),
        (SNAPSHOT, f"{ALONE}alive: this 192.0.2.7:8301\n"),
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


def fake(folder, name, body):
    (folder / name).write_text(f"#!/bin/sh\n{body}\n")
    (folder / name).chmod(0o755)


@pytest.mark.parametrize(("number", "series"), [("1.13.9", "1.13"), ("1.8.7+dfsg1", "1.8"), ("3.0.0", "3.0")])
@pytest.mark.parametrize("command", [enrol.create_cluster, lambda host: enrol.enrol(host, token_for(host))])
def test_init_and_join_refuse_an_unsupported_consul_and_change_nothing(host, monkeypatch, number, series, command):
    root = Path(host.root)
    fake(root, "consul", f"echo 'Consul v{number}'")
    monkeypatch.setenv("PATH", host.root)
    before = sorted(root.rglob("*"))
    with pytest.raises(Failure, match=f"^Consul {series} is not supported, and this host is unchanged; .* 1.14 to 2.1"):
        command(host)
    assert sorted(root.rglob("*")) == before


def token_for(host):
    return JoinToken("client", "dc1", host.built_in.domain, host.built_in.cluster_ports, ("127.0.0.1",), "", "", "", 0)


@pytest.mark.parametrize("number", ["1.14.0", "1.22.7", "2.1.0", "2.2.0"])
def test_a_supported_consul_and_the_next_series_are_accepted(host, monkeypatch, tmp_path, number):
    fake(tmp_path, "consul", f"echo 'Consul v{number}'")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert preconditions.require_free(host, MEMBER) is None


@pytest.mark.parametrize(
    ("number", "message"),
    [("1.13.9", "^Consul 1.13 is not supported"), ("1.14.11", "has Consul v1.14.11, which its tag does not say")],
)
def test_an_image_is_asked_for_its_version(host, monkeypatch, tmp_path, number, message):
    fake(tmp_path, "docker", f"echo 'Consul v{number}'")
    monkeypatch.setenv("PATH", str(tmp_path))
    host = write(host, FILE, "CONSUL_IMAGE=own/agent:7\n")
    host = host._replace(built_in=host.built_in._replace(consul_unit="consul-docker-host-agent.service"))
    with pytest.raises(Failure, match=message):
        preconditions.require_free(host, MEMBER)


def test_an_agent_in_a_container_has_its_own_data_and_needs_its_image(host, monkeypatch, tmp_path):
    fake(tmp_path, "docker", "exit 1")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(preconditions, "IMAGE_SECONDS", 0)
    host = host._replace(built_in=host.built_in._replace(consul_unit="consul-docker-host-agent.service"))
    with pytest.raises(Failure, match=r"^Docker does not have .*consul:[0-9.]+ yet"):
        preconditions.require_free(host, MEMBER)
    write(host, f"{state.CONSUL_DATA}/raft/raft.db", "")
    with pytest.raises(Failure, match=f"^{state.CONSUL_DATA} has the data of another cluster"):
        preconditions.require_free(host, MEMBER)
