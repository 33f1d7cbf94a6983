"""`check` goes by what is so now, and raises no alarm for what only looks like a fault."""

import json

import pytest

from host_program.containers.registrar import forget
from tests.host.faults_cluster import described
from tests.host.faults_docker import engine_info
from tests.host.faults_serving import NODE
from tests.host.healthy import in_process, units

WITH_RULES = "echo '-A CHAIN -j DOCKER-USER'"
WITHOUT_RULES = "echo '-P CHAIN ACCEPT'"
LEGACY = {"proc/net/ip_tables_names": "nat\nfilter\n"}
FILE = "etc/docker/daemon.json"
CONFLICT = (
    "[ERROR] agent.client.memberlist.lan: memberlist: Failed push/pull merge: "
    "Member 'other' has conflicting node ID '0a1b' with this agent's ID\n"
)


@pytest.fixture
def found(healthy, monkeypatch, capsys):
    """Give what asserts that `check` has no fault but one with this text."""
    command = in_process(healthy, monkeypatch, capsys)

    def check(text, code=1):
        report = json.loads(command("check", "--json", code=code if text else 0))
        texts = [line["text"] for line in report["links"] if line["state"] != "ok"]
        assert [text in each for each in texts] == ([True] if text else []), texts

    return check


@pytest.mark.parametrize(
    ("options", "files", "fakes", "is_flushed"),
    [
        ("", {}, {"iptables-nft": WITH_RULES}, False),
        ("", {}, {"iptables-nft": WITHOUT_RULES}, True),
        ("", {}, {"iptables": WITHOUT_RULES}, True),
        ("", {}, {"iptables-nft": f'[ "$3" = filter ] || {WITH_RULES}'}, True),
        ("", {}, {"iptables-nft": "exit 4"}, False),
        ("", {}, {}, False),
        ("", LEGACY, {"iptables-nft": WITHOUT_RULES, "iptables-legacy": WITH_RULES}, False),
        ("", LEGACY, {"iptables-nft": WITHOUT_RULES, "iptables-legacy": WITHOUT_RULES}, True),
        ("", {FILE: '{"iptables": false}'}, {"iptables-nft": WITHOUT_RULES}, False),
        ("--iptables=false", {}, {"iptables-nft": WITHOUT_RULES}, False),
        ("--config-file\0/srv/d.json", {"srv/d.json": '{"iptables": false}'}, {"iptables-nft": WITHOUT_RULES}, False),
    ],
)
def test_flushed_rules_are_reported_only_if_docker_manages_them(healthy, found, *, options, files, fakes, is_flushed):
    for path, text in {"proc/9/comm": "dockerd\n", "proc/9/cmdline": f"dockerd\0{options}\0", **files}.items():
        healthy.host.write(path, text)
    for name, body in fakes.items():
        healthy.host.fake(name, body)
    found("rules were flushed" if is_flushed else "")


@pytest.mark.parametrize("info", [engine_info("29.8.1", "nftables"), '{"BuildahVersion": "1.43.0"}'])
def test_an_engine_without_iptables_needs_none_of_its_rules(healthy, found, info):
    healthy.host.write("proc/9/comm", "dockerd\n")
    healthy.host.fake("iptables-nft", WITHOUT_RULES)
    nft = healthy.host.fakes / "nft"
    nft.write_text(
        nft.read_text().replace(
            '"--json list ruleset")', '"list tables") echo table ip docker-bridges ;; "--json list ruleset")'
        )
    )
    healthy.set_answer("info", info)
    found("")


def test_an_engine_with_nftables_needs_its_table(healthy, found):
    healthy.host.write("proc/9/comm", "dockerd\n")
    healthy.set_answer("info", engine_info("29.8.1", "nftables+firewalld"))
    found("rules were flushed")


@pytest.mark.parametrize(
    ("version", "is_server", "timeout", "is_losing"),
    [
        ("2.0.4", True, "5s", True),
        ("2.0.4+ent", True, "27s", True),
        ("2.0.4", True, "0s", False),
        ("2.0.4", True, "30s", False),
        ("2.0.4", True, "1m0s", False),
        ("2.0.4", False, "5s", False),
        ("2.0.3", True, "5s", False),
    ],
)
def test_a_server_that_loses_writes_is_reported(healthy, found, *, version, is_server, timeout, is_losing):
    config = NODE | {"Version": version, "Server": is_server}
    healthy.set_answer(*described(Config=config, DebugConfig={"RPCHandshakeTimeout": timeout}))
    found("clients lose writes" if is_losing else "")


@pytest.mark.parametrize(
    ("listed", "is_refused"),
    [({"serfHealth": "passing"}, True), ({"disk": "passing"}, True), ({"disk": "critical"}, False), ({}, False)],
    ids=["missing", "outdated", "listed", "unreadable"],
)
def test_a_check_of_the_host_is_compared_with_the_catalogue(healthy, found, listed, is_refused):
    healthy.set_answer(*described(DebugConfig={"ACLsEnabled": True}))
    healthy.set_answer("agent.checks", json.dumps({"disk": {"CheckID": "disk", "Status": "critical"}}))
    checks = [{"CheckID": ident, "Status": status} for ident, status in listed.items()]
    healthy.set_answer("health.node.host-a?stale", json.dumps(checks))
    found("ACLs keep the check disk out of the catalog" if is_refused else "")


@pytest.mark.parametrize(
    ("later", "ident", "is_twin"),
    [("", "", True), ("[INFO]  agent: (LAN) joined: number_of_nodes=1\n", "", False), ("", "ffff", False)],
    ids=["lasts", "this host has joined since", "the other has a new ID"],
)
def test_a_conflict_in_the_log_counts_only_while_it_lasts(healthy, found, later, ident, is_twin):
    healthy.set_answer("units", units().replace("Id=consul.service\n", "Id=consul.service\nInvocationID=1\n"))
    healthy.set_answer(*described(Config=NODE))
    healthy.set_answer("journal", CONFLICT + later)
    members = json.loads((healthy.data / "agent.members").read_text())
    healthy.set_answer("agent.members", json.dumps([*members, {"Name": "other", "Status": 1, "Tags": {"id": ident}}]))
    found("the node other has this host's node ID" if is_twin else "", 2)


def test_a_report_goes_by_the_host_name_in_the_ids_of_services():
    own = forget.host_name(())
    assert forget.host_name(["former:web:80", "former:dns:53:udp", "chosen:id:1", "plain"]) == "former"
    assert forget.host_name(["chosen:id:1", "chosen:id:2", f"{own}:web:80"]) == own
    assert forget.host_name(["plain"]) == own
