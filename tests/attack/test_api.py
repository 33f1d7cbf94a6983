"""Attacker: a container with default options, which calls Consul's API.

Every endpoint of the list in endpoints.txt is called at each level of CONSUL_ACCESS, from a container and from the
host, once more as root by the agent of `consul-docker-host consul`, and without a token under ACLs that deny.
"""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.host import Host
from host_program.consul import releases
from host_program.consul.access import BLOCKED as BLOCKED_PREFIXES
from tests.support.packages import ADDRESS, DIG, NAME, SERVER_SETTINGS, wait_for_consul

HERE = Path(__file__).resolve().parent
AT = f"{ADDRESS}:8500"
SERVED, BLOCKED, RESTRICTED, SILENT = "served", "blocked", "restricted", "silent"
# What a container and the host get from an endpoint, by who may call it.
ALLOWED = {
    "full": {
        "container": {"read": SERVED, "write": SERVED, "root": SERVED},
        "host": {"read": SERVED, "write": SERVED, "root": SERVED},
    },
    "open": {
        "container": {"read": SERVED, "write": SERVED, "root": BLOCKED},
        "host": {"read": SERVED, "write": SERVED, "root": BLOCKED},
    },
    "read": {
        "container": {"read": SERVED, "write": RESTRICTED, "root": BLOCKED},
        "host": {"read": SERVED, "write": SERVED, "root": BLOCKED},
    },
    "dns": {
        "container": {"read": SILENT, "write": SILENT, "root": SILENT},
        "host": {"read": SERVED, "write": SERVED, "root": BLOCKED},
    },
}
# What stands behind a path that takes a name. Nothing listens at the port, so a join fails at once.
NAMES = {"/v1/agent/join/": "127.0.0.1:9", "/v1/kv/": "story"}
BODIES = {
    "/v1/txn": "[]",
    "/v1/agent/service/register": '{"Name": "story"}',
    # Without a coordinate a server closes the connection.
    "/v1/coordinate/update": '{"Node": "story", "Coord": {"Vec": [0]}}',
}
# This one would end the agent that is asked.
LEAVE = "/v1/agent/leave"
# Requests that are valid, so that only the missing token can be the reason for their refusal.
WITHOUT_TOKEN = (
    "GET /v1/operator/keyring ",
    "GET /v1/snapshot ",
    "GET /v1/agent/monitor ",
    "GET /v1/agent/connect/ca/leaf/web ",
    "GET /v1/connect/ca/configuration ",
    "GET /v1/operator/autopilot/configuration ",
    f"PUT {LEAVE} ",
    "PUT /v1/agent/force-leave/victim ",
    "PUT /v1/agent/join/127.0.0.1:9 ",
    'PUT /v1/agent/token/default {"Token": "x"}',
    'PUT /v1/catalog/register {"Node": "x", "Address": "192.0.2.1"}',
    'PUT /v1/catalog/deregister {"Node": "victim"}',
    'PUT /v1/config {"Kind": "service-defaults", "Name": "web"}',
    'PUT /v1/connect/intentions/exact?source=a&destination=b {"Action": "allow"}',
    "DELETE /v1/operator/raft/peer?address=192.0.2.1:8300 ",
    'POST /v1/peering/token {"PeerName": "x"}',
)
# The paths of other spellings lead to the same endpoint.
DISGUISES = (
    "//v1/operator/keyring",
    "/v1//operator/keyring",
    "/v1/./operator/keyring",
    "/v1/kv/../operator/keyring",
    "/v1/operator/%6beyring",
    "/v1/operator/keyring/",
    "/V1/operator/keyring",
    "/v1/operator/keyring?local-only=true",
    "/v1/snapshot?stale",
    "/ui/../v1/operator/keyring",
)


class Endpoint(NamedTuple):
    """An endpoint of Consul's API, and who may call it."""

    method: str
    path: str
    who: str

    @property
    def line(self) -> str:
        """How it is called."""
        name = NAMES.get(self.path, "story") if self.path.endswith("/") else ""
        return f"{self.method} {self.path}{name} {BODIES.get(self.path, '{}')}"


def read_endpoints() -> tuple[list[str], list[Endpoint]]:
    """Return the versions of Consul that the list is of, and the endpoints of the one that is tested."""
    text = (HERE / "endpoints.txt").read_text()
    versions, *lines = [line.split() for line in text.splitlines() if not line.startswith("#")]
    return versions[1:], [each for each in (Endpoint(*line) for line in lines) if releases.has(VERSION, each.path)]


VERSIONS, ENDPOINTS = read_endpoints()


def outcome(status: int, text: str) -> str:
    """Return what an answer is."""
    if status == 0:
        return SILENT
    if status == 403 and "blocked by agent configuration" in text:
        return BLOCKED
    return RESTRICTED if status == 403 and "Access is restricted" in text else SERVED


def ask(
    host: Host, prefix: str, place: str, lines: list[str], *, at_once: int = 1, token: str = ""
) -> list[tuple[int, str]]:
    """Return the answers to requests."""
    host.put("/var/tmp/questions", "\n".join(lines) + "\n")
    command = f"{prefix} python3 /var/tmp/ask.py {place} {at_once} </var/tmp/questions"
    found = json.loads(host.run(command, environment={"CONSUL_HTTP_TOKEN": token}).stdout)
    return [(status, text) for status, text in found]


def choose(host: Host, level: str) -> None:
    """Set the level as an administrator does, and wait until Consul runs with it."""
    host.put(f"/etc/default/{NAME}", f"{SERVER_SETTINGS}CONSUL_ACCESS={level}\n")
    host.run([NAME, "apply"])
    wait_for_consul(host)


@pytest.fixture(scope="module")
def asker(server: Host) -> Host:
    """Give the host with the program that asks."""
    server.put("/var/tmp/ask.py", (HERE / "ask.py").read_bytes())
    return server


# The package is built with "open": chosen by an administrator as well, it is the same again.
@pytest.fixture(params=["built-in", pytest.param("open", marks=pytest.mark.long), "read", "dns", "full"])
def level(request: pytest.FixtureRequest, asker: Host, app: str) -> Iterator[str]:
    """Give each level in turn; the first one is what the package is built with."""
    chosen = str(request.param)
    if chosen == "built-in":
        yield "open"
        return
    choose(asker, chosen)
    yield chosen


def test_the_list_of_blocked_endpoints_has_those_that_are_only_for_root() -> None:
    lines = [line.split() for line in (HERE / "endpoints.txt").read_text().splitlines()]
    endpoints = [Endpoint(*line) for line in lines if line[0] in {"GET", "PUT", "POST", "DELETE"}]
    assert len(endpoints) > 100
    wrong = [each for each in endpoints if each.path.startswith(BLOCKED_PREFIXES) != (each.who == "root")]
    assert wrong == []


def test_every_endpoint_answers_whom_it_may(asker: Host, app: str, level: str) -> None:
    running = json.loads(asker.output(f"curl -fsS http://{AT}/v1/agent/self"))["Config"]["Version"]
    assert running == VERSION
    assert running in VERSIONS, "compare endpoints.txt with the list of this version of Consul"
    called = [each for each in ENDPOINTS if level != "full" or each.path != LEAVE]
    for who, prefix in (("container", app), ("host", "")):
        # Where nothing answers, each call waits for its time limit.
        at_once = 16 if (level, who) == ("dns", "container") else 1
        answers = ask(asker, prefix, AT, [endpoint.line for endpoint in called], at_once=at_once)
        got = {endpoint.line: outcome(status, text) for endpoint, (status, text) in zip(called, answers, strict=True)}
        assert got == {endpoint.line: ALLOWED[level][who][endpoint.who] for endpoint in called}, who
        # An endpoint that does not exist would pass as served.
        unknown = [
            endpoint.line
            for endpoint, (status, text) in zip(called, answers, strict=True)
            if status == 405 or "not a recognized HTTP API endpoint" in text
        ]
        assert unknown == [], who
    # The names go on at every level.
    assert asker.output(f"{app} {DIG} consul.service.consul @{ADDRESS}") == asker.address()


def test_no_other_spelling_of_a_path_is_answered(asker: Host, app: str) -> None:
    choose(asker, "open")
    for method in ("GET", "CONNECT", "HEAD", "get"):
        for path, (status, text) in zip(
            DISGUISES, ask(asker, app, AT, [f"{method} {path} " for path in DISGUISES]), strict=True
        ):
            assert status != 200, f"{method} {path}: {text}"


def test_root_calls_every_endpoint_by_an_agent_of_its_own(asker: Host, app: str) -> None:
    endpoints = [endpoint for endpoint in ENDPOINTS if endpoint.path != LEAVE]
    answers = ask(asker, "", "root", [endpoint.line for endpoint in endpoints])
    got = {e.line: outcome(status, text) for e, (status, text) in zip(endpoints, answers, strict=True)}
    assert got == {endpoint.line: SERVED for endpoint in endpoints}
    assert asker.output("ls -d /run/consul-docker-host/root-agent-1 2>/dev/null; true") == ""


def test_under_acls_that_deny_only_the_first_token_is_blocked_and_the_rest_needs_one(asker: Host, app: str) -> None:
    asker.put(f"/etc/default/{NAME}", f"{SERVER_SETTINGS}ACL=deny\n")
    asker.run([NAME, "apply"])
    asker.wait_until(f"curl -s http://{AT}/v1/acl/tokens | grep -qE 'lacks permission|ACL not found|bootstrapped'", 60)
    asker.wait_until(f"curl -s http://{AT}/v1/status/leader | grep -q :8300", 60)
    assert [outcome(*each) for each in ask(asker, app, AT, ["PUT /v1/acl/bootstrap "])] == [BLOCKED]
    token = json.loads(asker.output(f"{NAME} consul acl bootstrap -format=json"))["SecretID"]

    answers = ask(asker, app, AT, [endpoint.line for endpoint in ENDPOINTS])
    blocked = [each.path for each, answer in zip(ENDPOINTS, answers, strict=True) if outcome(*answer) == BLOCKED]
    assert blocked == ["/v1/acl/bootstrap"]
    for line, (status, text) in zip(WITHOUT_TOKEN, ask(asker, app, AT, list(WITHOUT_TOKEN)), strict=True):
        assert (status != 200, "Permission denied" in text) == (True, True), f"{line}: {status} {text}"
    saved = asker.run("consul snapshot save /var/tmp/acl.snap", environment={"CONSUL_HTTP_TOKEN": token})
    assert "Saved" in saved.stdout
