"""`services --all` shows every instance of the cluster, with what keeps it out of DNS."""

import json

import pytest

from tests.host.containers.test_registrar import Agent, Engine, look
from tests.host.healthy import in_process

A, B = {"Node": "a", "Address": "10.0.0.1"}, {"Node": "b", "Address": "fd00::2"}
WEB = {"ID": "a:web:80", "Service": "web", "Address": "10.0.0.9", "Port": 80, "Meta": None}
DB = {"ID": "db", "Service": "db", "Address": "", "Port": 5432, "Meta": {}}
REFUSED = {"Node": "a", "ServiceID": "a:web:80", "Name": "http", "Status": "critical", "Output": "refused\n\x1b[2J"}
DISK = {"Node": "a", "ServiceID": "", "Name": "disk", "Status": "warning", "Output": "91 %"}
DRAINED = {"Node": "b", "ServiceID": "", "Name": "Maintenance", "Status": "critical", "Output": "", "Notes": "repair"}
ANSWERS = {
    "catalog.nodes": [A, B, {"Node": "gone"}],
    "catalog.node.a": {"Node": A, "Services": {"a:web:80": WEB, "db": DB}},
    "catalog.node.b": {"Node": B, "Services": {"db": DB}},
    "catalog.node.gone": None,
    "health.state.critical": [REFUSED, DRAINED],
    "health.state.warning": [DISK],
    "health.service.web": [{"Node": A, "Service": WEB, "Checks": [DISK, REFUSED, {"Status": "passing"}]}],
    "health.service.other": [],
}


@pytest.fixture
def command(healthy, monkeypatch, capsys):
    for path, value in ANSWERS.items():
        healthy.set_answer(f"{path}?stale", json.dumps(value))
    return in_process(healthy, monkeypatch, capsys)


def test_the_table_has_each_instance_with_its_worst_check(command):
    assert command("services", "--all").splitlines() == [
        "SERVICE  HOST  ADDRESS         HEALTH    ID        FAILING CHECK",
        "db       a     10.0.0.1:5432   warning   db        disk: 91 %",
        "db       b     [fd00::2]:5432  critical  db        Maintenance: repair",
        "web      a     10.0.0.9:80     critical  a:web:80  http: refused [2J",
    ]


@pytest.mark.parametrize("name", ["web", "web.service.consul"])
def test_a_name_gives_the_same_json_as_the_whole_list(command, name):
    checks = [
        {"name": "http", "status": "critical", "output": "refused [2J"},
        {"name": "disk", "status": "warning", "output": "91 %"},
    ]
    web = {"service": "web", "host": "a", "address": "10.0.0.9", "port": 80, "health": "critical", "id": "a:web:80"}
    assert json.loads(command("services", "--json", "--all", name)) == {
        "version": 1,
        "instances": [web | {"failing_checks": checks}],
    }
    assert json.loads(command("services", "--all", "--json"))["instances"][-1] == web | {"failing_checks": checks}


def test_an_unknown_name_fails_with_an_empty_list(command):
    assert json.loads(command("services", "--all", "other", "--json", code=1))["instances"] == []


@pytest.mark.parametrize("answer", ["", "[1]"])
def test_a_node_that_cannot_be_read_fails_instead_of_a_shorter_list(healthy, command, answer):
    healthy.set_answer("catalog.node.b?stale", answer)
    assert command("services", "--all", code=1) == ""


@pytest.mark.parametrize("arguments", [["web"], ["--all", "a", "b"], ["--al"], ["--all", ""]])
def test_other_arguments_are_a_usage_error(command, arguments):
    assert command("services", *arguments, code=3) == ""


NOT_FOUND = "HTTP GET http://10.0.0.9:80/helth: 404 Not Found"


def test_a_check_that_has_never_passed_has_the_output_of_the_agent_or_says_where_that_is(command, healthy):
    """The agent writes a new output into the catalog only after minutes, unless the status changes too."""
    first = REFUSED | {"CheckID": "service:web", "Output": ""}
    healthy.set_answer("health.state.critical?stale", json.dumps([first, first | {"Node": "b", "ServiceID": "db"}]))
    healthy.set_answer("agent.checks", json.dumps({"service:web": first | {"Output": NOT_FOUND}}))
    *_, other, own = command("services", "--all").splitlines()
    assert own.endswith(f"http: {NOT_FOUND}")
    assert other.endswith("http: run consul-docker-host services on b")
    instances = json.loads(command("services", "--all", "--json"))["instances"]
    assert [each["failing_checks"][0]["output"] for each in instances[1:]] == ["", NOT_FOUND]


@pytest.mark.parametrize(
    ("check", "reason"),
    [
        ({"Name": "http", "Output": NOT_FOUND}, f"http: {NOT_FOUND}"),
        ({"Name": "Maintenance", "ServiceID": "", "Notes": "repair"}, "Maintenance: repair"),
    ],
)
def test_a_container_that_is_not_in_dns_has_the_reason_of_the_agent(command, healthy, monkeypatch, check, reason):
    Engine(monkeypatch, "web")
    agent = Agent(monkeypatch)
    look(healthy.host)
    (ident,) = agent.services
    agent.checks = {"one": {"ServiceID": ident, "Status": "critical"} | check, "two": {"Status": "passing"}}
    assert json.loads(command("services", "--json"))["notes"] == [f"web: nginx is not in DNS: {reason}"]
    agent.checks["one"]["Status"] = "passing"
    assert "not in DNS" not in command("services")
