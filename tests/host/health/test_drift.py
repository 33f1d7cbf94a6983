"""The check of a host that has missed a rotation, is cut off, or has a setting that does not fit it."""

import json

import pytest

from tests.host import network
from tests.host.faults import LOOPING, Fault, settings
from tests.host.faults_cluster import ALIVE, FAILED, membership, servers
from tests.host.faults_consul import NO_LEADER
from tests.host.healthy import consul_started, in_process, units

MISSED = "this host has missed a rotation of the cluster's secrets, or was expelled: "
NEW_TOKEN = "on a server: consul-docker-host token%s | ssh HOST consul-docker-host join -"  # noqa: S105 - no secret
UNDECRYPTED = "[ERROR] agent.server.memberlist.lan: memberlist: failed to receive: No installed keys could decrypt the"
INVOKED = ("units", units().replace("Id=consul.service\n", "Id=consul.service\nInvocationID=0a1b\n"))
ALONE = servers(ALIVE, FAILED, FAILED)
ADDRESSES = ("addresses", "1: lo    inet 127.0.0.1/8\n2: eth0    inet 10.0.0.5/24\n")


@pytest.fixture
def check(healthy, monkeypatch, capsys):
    command = in_process(healthy, monkeypatch, capsys)

    def lines(code, *, answers=(), files=(), leading=()):
        Fault(item="", state="", text="", remedy="", answers=answers, files=files).inject(healthy)
        monkeypatch.setattr("host_program.consul.outage.servers.find_leading", lambda *_: list(leading))
        return {line["name"]: line for line in json.loads(command("check", "--json", code=code))["links"]}

    return lines


@pytest.fixture
def unknown_token(monkeypatch):
    refusal = b"HTTP/1.0 403 X\r\nContent-Length: 13\r\n\r\nACL not found"
    answer = network.answer_request
    monkeypatch.setattr(
        network, "answer_request", lambda data, sent: refusal if b"/agent/" in sent else answer(data, sent)
    )


@pytest.mark.usefixtures("unknown_token")
def test_a_server_whose_token_is_retired_is_told_of_the_rotation_and_of_no_policy(check):
    found = check(2, answers=(*servers(), ("dns-8600-name", "2 0")), files=membership("server"))
    assert (found["consul"]["text"], found["consul"]["code"]) == (
        f"{MISSED}the servers refuse its token",
        "missed-rotation",
    )
    assert found["consul"]["remedy"] == NEW_TOKEN % " --server"
    assert {found[name]["remedy"] for name in ("api", "dns")} == {'fix "consul" first'}


@pytest.mark.usefixtures("unknown_token")
def test_a_restarted_server_without_a_leader_knows_no_token_and_has_missed_nothing(check):
    found = check(2, answers=(*NO_LEADER, *servers()), files=membership("server"))
    assert found["consul"]["code"] != "missed-rotation"
    assert found["joined"]["text"] == "no quorum: the 3 servers have no leader"


@pytest.mark.usefixtures("unknown_token")
def test_a_server_that_has_just_started_knows_the_leader_before_the_tokens_and_has_missed_nothing(check):
    answers = (*servers(), ("dns-8600-name", "2 0"), consul_started(seconds_ago=4))
    found = check(1, answers=answers, files=membership("server"))
    assert found["consul"]["text"] == "has just started, and does not know its token yet"
    for line in (found["consul"], found["api"], found["dns"]):
        assert (line["state"], line["remedy"], line["code"]) == ("starting", "run the check again in a few seconds", "")


@pytest.mark.usefixtures("unknown_token")
@pytest.mark.parametrize(("role", "age"), [("server", 31), ("client", 4)])
def test_only_a_server_gets_time_to_learn_its_token_and_only_half_a_minute(check, role, age):
    found = check(2, answers=(*servers(), consul_started(seconds_ago=age)), files=membership(role))
    assert found["consul"]["text"] == f"{MISSED}the servers refuse its token"


def test_a_client_believes_the_cluster_and_not_a_server_that_is_cut_off_itself(check):
    line = '[ERROR] agent.auto_config: AutoEncrypt.Sign RPC failed: addr=10.0.0.%d:8300 error="%s"\n'
    log = line % (7, "Raft leader not found in server lookup mapping") + line % (6, "ACL not found")
    files = (*membership("client"), ("etc/consul.d/tls.hcl", "auto_encrypt { tls = true }\n"))
    found = check(2, answers=(*LOOPING[:2], ("journal", log)), files=files)["consul"]
    assert (found["code"], found["remedy"]) == ("missed-rotation", NEW_TOKEN % "")


@pytest.mark.parametrize("leader", [(), NO_LEADER], ids=["Raft still reaches it", "without a leader"])
@pytest.mark.parametrize(
    "log",
    [
        f"{UNDECRYPTED} message from=10.0.0.6:45958\n",
        "  | * Failed to join 10.0.0.6:8301: No installed keys could decrypt the message\n",
        f"{UNDECRYPTED.lower()} message from=10.0.0.6:45958\n",
        "  | * failed to join 10.0.0.6:8301: no installed keys could decrypt the message\n",
    ],
)
def test_a_server_that_cannot_decrypt_a_working_server_has_missed_a_rotation(check, leader, log):
    answers = (*leader, *ALONE, INVOKED, ("journal", log))
    found = check(2, answers=answers, files=membership("server"), leading=["10.0.0.6"])
    assert found["consul"]["text"] == f"{MISSED}10.0.0.6 has a leader, and another gossip key"
    assert [line for line in found.values() if "recover" in line["remedy"] or "force-leave" in line["remedy"]] == []


def test_a_server_that_cannot_decrypt_a_server_without_a_leader_has_missed_nothing(check):
    answers = (*NO_LEADER, *ALONE, INVOKED, ("journal", f"{UNDECRYPTED} message from=10.0.0.6:45958\n"))
    found = check(2, answers=answers, files=membership("server"))
    assert found["consul"]["state"] == "ok"
    assert found["joined"]["remedy"].startswith("first run consul-docker-host check on the other servers")


def test_a_server_without_a_leader_does_not_advise_recover_if_another_has_one(check):
    found = check(2, answers=(*NO_LEADER, *ALONE), leading=["10.0.0.6"])["joined"]
    assert found["text"] == "this host has no leader, although 10.0.0.6 answers and has one"
    assert found["remedy"].startswith("open TCP port 8300, and TCP and UDP port 8301, in both directions")


@pytest.mark.parametrize(
    ("line", "text", "key"),
    [
        ("HOST_INTERFACE=eth1", "on eth1 yet (HOST_INTERFACE=eth1); it has 10.0.0.5 on eth0", "HOST_INTERFACE"),
        ("HOST_IP=10.9.0.0/16", "in 10.9.0.0/16 yet (HOST_IP=10.9.0.0/16); it has 10.0.0.5 on eth0", "HOST_IP"),
        ("HOST_IP=10.0.0.9", "HOST_IP=10.0.0.9 is not an address of this host, which has 10.0.0.5 on eth0", "HOST_IP"),
    ],
)
@pytest.mark.parametrize(("answers", "code"), [((), 1), (LOOPING, 2)], ids=["running", "not running"])
def test_an_address_that_the_host_lacks_is_named_by_its_key(check, line, text, key, answers, code):
    found = check(code, answers=(*answers, ADDRESSES), files=settings(f"{line}\n"))["consul"]
    assert found["text"].endswith(text)
    assert f"consul-docker-host set {key}=" in found["remedy"]


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("DNS_LISTEN=10.0.0.5 10.0.0.9", "10.0.0.9 is not an address of this host, which has 10.0.0.5 on eth0"),
        ("METRICS_FILE=/absent/a.prom", "this host has no directory /absent"),
        ("METRICS_FILE=/etc", "that is a directory"),
        ("BACKUP_DIR=/etc/default/consul-docker-host/a", "/etc/default/consul-docker-host is not a directory"),
    ],
)
def test_another_setting_that_does_not_fit_is_a_warning(check, line, reason):
    key, _, value = line.partition("=")
    found = check(1, answers=(ADDRESSES,), files=settings(f'{key}="{value}"\n'))["settings"]
    assert (found["text"], found["code"]) == (f"/etc/default/consul-docker-host:1: {line}: {reason}", "unfit-setting")
    assert f"consul-docker-host set {key}=" in found["remedy"]
