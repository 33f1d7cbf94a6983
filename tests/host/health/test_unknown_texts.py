"""A log line of Consul in an unknown form is reported as unknown, or with Consul's words, and never as its absence."""

import json
from types import SimpleNamespace

import pytest

from host_program.cluster import fetch
from host_program.cluster.join_token import JoinToken
from host_program.consul import api, quorum
from host_program.health.probes import cache, join
from host_program.system.output import Failure
from tests.host.faults import LOOPING, Fault
from tests.host.faults_cluster import described, membership
from tests.host.healthy import in_process, units

SIGN = '[ERROR] agent.auto_config: AutoEncrypt.Sign RPC failed: addr=10.0.0.6:8300 error="%s"\n'
ATTEMPT = "[WARN]  agent: (LAN) couldn't join: number_of_nodes=0\n  error=\n  | 1 error occurred:\n  | \t* %s\n"
MOON = "the moon is down"


@pytest.fixture
def texts(healthy, monkeypatch, capsys):
    """Give what returns the text of each item of `check`, which ends with this exit code."""
    command = in_process(healthy, monkeypatch, capsys)
    return lambda code: {
        each["name"]: each["text"] for each in json.loads(command("check", "--json", code=code))["links"]
    }


@pytest.mark.parametrize(
    ("log", "said"),
    [
        (SIGN % "rpcinsecure: error making call: ACL not found", "the servers refuse its token"),
        (SIGN % MOON, f"10.0.0.6:8300: {MOON}"),
        (f"[ERROR] agent.auto_config: {MOON}\n", f"until a server signs its certificate: Consul's log: {MOON}"),
    ],
)
def test_a_client_without_a_certificate(healthy, texts, log, said):
    files = (*membership("client"), ("etc/consul.d/tls.hcl", "auto_encrypt { tls = true }\n"))
    Fault(item="", state="", text="", remedy="", answers=(*LOOPING[:2], ("journal", log)), files=files).inject(healthy)
    assert said in texts(2)["consul"]


@pytest.mark.parametrize(
    ("log", "reason"),
    [
        (ATTEMPT % "Failed to join 10.0.0.6:8301: dial tcp: connection refused", "connection refused"),
        (ATTEMPT % MOON, "the reason has a form that this package does not know"),
        (ATTEMPT % MOON + "[INFO]  agent: (LAN) joined: number_of_nodes=1\n", None),
    ],
)
def test_a_failed_join(log, reason):
    error = join.parse(log)
    assert (error and error.reason) == reason


@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("[ERROR] agent.rpcclient.health: subscribe call failed: err=EOF key=web topic=ServiceHealth", ["web"]),
        (
            "[ERROR] agent.rpcclient.health: subscribe call failed: err=EOF key=web topic=ServiceHealth error=EOF",
            ["web"],
        ),
        ('{"@level":"error","@message":"subscribe call failed","err":"EOF","error":"EOF","key":"web"}', ["web"]),
        ("[INFO]  agent.rpcclient.health: subscribe call failed due to ACL change: failure_count=1 key=web", []),
    ],
    ids=["1.14", "2.1", "2.1 as JSON", "2.1 after a change of ACLs"],
)
def test_the_names_that_have_lost_their_server(line, names):
    assert cache.FAILED.findall(line) == names


@pytest.mark.parametrize(
    ("line", "is_unknown"), [('subscribe call failed: err="EOF" topic=ServiceHealth key="*"', False), (MOON, True)]
)
def test_an_error_of_the_cache(healthy, texts, line, is_unknown):
    healthy.set_answer("units", units().replace("Id=consul.service\n", "Id=consul.service\nInvocationID=1\n"))
    healthy.set_answer(*described(DebugConfig={"DNSUseCache": True}))
    healthy.set_answer("journal", f"[ERROR] agent.rpcclient.health: {line}\n")
    assert (f"that this package does not know: {MOON}" in texts(int(is_unknown))["dns"]) == is_unknown


@pytest.mark.parametrize(
    ("log", "said"),
    [
        (SIGN % "token does not exist: ACL not found", "was revoked"),
        (SIGN % "Permission denied: token with AccessorID '1' lacks permission 'node:write'", "by a rotation"),
        (SIGN % MOON, f"do not let this host in: .*{MOON}"),
    ],
)
def test_a_refused_join_token(tmp_path, monkeypatch, log, said):
    monkeypatch.setattr(fetch, "SECONDS", 0)
    (tmp_path / "log").write_text(log)
    token = JoinToken("client", "dc1", "consul", "8300 8301 8302", [], "", "", "", 0)
    with pytest.raises(Failure, match=said):
        fetch._wait(None, token, SimpleNamespace(socket="", log=f"{tmp_path}/log", poll=lambda: None))


def test_the_key_for_three_servers_has_a_value(monkeypatch):
    sent = []
    monkeypatch.setattr(api, "read_token", lambda *_: "")
    monkeypatch.setattr(api, "fetch", lambda *_, content=b"", **__: sent.append(content))
    quorum.note_server_count(None, 3)
    assert sent == [b"1"]
