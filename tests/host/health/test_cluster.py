"""Where the check draws the line for servers, certificates and backups, and what its metrics and `status` say."""

import json
import os
import subprocess
import time

import pytest

from host_program.consul.api import Answer
from host_program.consul.restarting import outdated
from host_program.health import examination
from host_program.health.probes import join
from host_program.health.probes.servers import compare
from tests.host.faults import Fault
from tests.host.faults_cluster import (
    ALIVE,
    BACKUPS,
    FAILED,
    FAULTS,
    LEFT,
    NOW,
    described,
    membership,
    own_certificate,
    pem,
    servers,
    with_unit,
)
from tests.host.faults_consul import CLIENT
from tests.host.healthy import DATA, consul_started, in_process

HOUR = 3600


@pytest.fixture
def command(healthy, monkeypatch, capsys):
    return in_process(healthy, monkeypatch, capsys)


def arrange(healthy, *, answers=(), files=()):
    Fault(item="", state="", text="", remedy="", answers=answers, files=files).inject(healthy)


def lines(command, name, code):
    report = json.loads(command("check", "--json", code=code))
    return [(line["state"], line["text"]) for line in report["links"] if line["name"] == name]


@pytest.mark.parametrize(
    ("states", "peers", "known", "wanted"),
    [
        pytest.param((ALIVE,), 1, 1, (1, (), (), True), id="one server"),
        pytest.param((ALIVE, ALIVE), 1, 2, (1, (), (), True), id="a new server is no peer yet"),
        pytest.param((ALIVE, ALIVE, LEFT), 2, 3, (2, (), (), True), id="a server has left"),
        pytest.param((ALIVE, FAILED, LEFT), 3, 3, (1, ("host-b", "host-c"), (), True), id="two are down"),
        pytest.param((ALIVE, ALIVE), 3, 2, (2, (), ("10.0.0.7:8300",), True), id="down before this agent started"),
        pytest.param((ALIVE,), 3, 3, (3, (), (), False), id="the token reads only its own node"),
    ],
)
def test_a_peer_is_down_only_if_gossip_says_so(states, peers, known, wanted):
    members, addresses = (json.loads(text) for _, text in servers(*states, peers=peers))
    found = compare(addresses, members, Answer(200, {"Stats": {"serf_lan": {"members": str(known)}}}))
    assert (found.alive, found.failed, found.unseen, found.is_visible) == wanted


def test_a_server_that_does_not_vote_yet_is_not_needed_for_the_quorum():
    members, addresses = (json.loads(text) for _, text in servers(ALIVE, ALIVE, peers=2))
    raft = {"latest_configuration": "[{Suffrage:Voter ID:a Address:a} {Suffrage:Nonvoter ID:b Address:b}]"}
    found = compare(addresses, members, Answer(200, {"Stats": {"raft": raft}}))
    assert (found.peers, found.voters, found.quorum) == (2, 1, 1)


@pytest.mark.parametrize(("states", "state"), [((ALIVE,), "starting"), ((ALIVE, FAILED, FAILED), "broken")])
def test_a_server_that_has_just_started_waits_for_those_that_it_has_not_seen(healthy, command, states, state):
    FAULTS["two of three servers are down"].inject(healthy)
    arrange(healthy, answers=(*servers(*states), consul_started(seconds_ago=0)))
    assert [each[0] for each in lines(command, "joined", 1 + (state == "broken"))] == [state]


@pytest.mark.parametrize(("age", "state"), [(30, "starting"), (61, "broken")])
def test_a_client_without_a_leader_is_broken_after_a_minute(healthy, command, age, state):
    FAULTS["two of three servers are down"].inject(healthy)
    unit = consul_started(seconds_ago=age)
    arrange(healthy, answers=(*servers(ALIVE), described(Config={"Server": False}), unit))
    assert [each[0] for each in lines(command, "joined", 1 + (state == "broken"))] == [state]


def test_an_answer_that_comes_at_the_second_probe_is_no_fault(healthy, command, monkeypatch):
    gather, answers = examination.gather, iter(("", DATA["agent.self"]))
    monkeypatch.setattr(
        examination, "gather", lambda host: healthy.set_answer("agent.self", next(answers)) or gather(host)
    )
    assert "timed out" not in command("check")
    assert next(answers, None) is None


@pytest.mark.parametrize(("program", "item"), [("systemctl", "registrator"), ("ip", "link")])
def test_a_program_that_times_out_is_not_taken_for_another_fault(healthy, command, monkeypatch, program, item):
    def run(argv, real=subprocess.run, **options):
        if argv[0] == program:
            raise subprocess.TimeoutExpired(argv, 5)
        return real(argv, **options)

    monkeypatch.setattr(subprocess, "run", run)
    report = command("check", code=2)
    assert f"broken    {item:12} cannot be checked: {program} timed out\n" in report
    assert "restart" not in report


def test_a_peer_that_gossip_does_not_know_is_removed_by_its_address(healthy, command):
    arrange(healthy, answers=servers(ALIVE, ALIVE))
    assert "consul operator raft remove-peer -address=10.0.0.7:8300\n" in command("check", code=1)


def test_a_client_that_got_its_certificate_has_no_reason_to_wait():
    log = dict(FAULTS["a client of init starts while there is no leader"].answers)["journal"]
    assert join.parse_unsigned(f"{log}[INFO]  agent.auto_config: automatically upgraded to TLS\n") is None


def test_a_replaced_program_is_a_warning(command, monkeypatch):
    monkeypatch.setattr(outdated, "is_replaced", lambda _: True)
    assert lines(command, "consul", 1) == [("warn", "still runs version 1.22.7, although its program was replaced")]


@pytest.mark.parametrize(
    ("files", "code"),
    [
        pytest.param(own_certificate(pem(days=30.5)), 0, id="more than 30 days"),
        pytest.param(own_certificate(pem(days=1, lifetime=3)), 0, id="short-lived"),
        pytest.param(own_certificate(pem(days=-1, lifetime=3)), 2, id="short-lived and expired"),
        pytest.param(own_certificate(pem(days=300) + pem(days=9)), 1, id="an intermediate"),
        pytest.param(membership("client", ca=pem(days=-1) + pem(days=300)), 0, id="an old and a new CA"),
        pytest.param(membership("client", ca=pem(days=1, lifetime=3)), 1, id="a short-lived CA_FILE"),
        pytest.param((("etc/consul.d/a.hcl", 'ca_path = "/ca"'), ("ca/a.pem", pem(days=9))), 1, id="ca_path"),
    ],
)
def test_which_certificate_decides(healthy, command, files, code):
    arrange(healthy, files=files)
    assert [each[0] for each in lines(command, "certificates", code)] == [("ok", "warn", "broken")[code]]


@pytest.mark.parametrize(
    ("hours", "timer_hours", "state", "text"),
    [
        (25, 48, "ok", "the newest in /var/backups/consul is 25 h old"),
        (27, 48, "warn", "the newest in /var/backups/consul is 27 h old"),
        (500, 0.9, "ok", "the newest in /var/backups/consul is 500 h old; the next one is due"),
        (None, 0.9, "ok", "there is none in /var/backups/consul; the next one is due"),
        (None, 1.1, "warn", "there is none in /var/backups/consul"),
    ],
)
def test_a_backup_is_old_only_if_the_timer_had_time(healthy, command, monkeypatch, hours, timer_hours, state, text):
    # This machine may have booted a moment ago.
    monotonic = time.monotonic
    monkeypatch.setattr(time, "monotonic", lambda: monotonic() + 48 * HOUR)
    timer = with_unit("backup.timer", "active waiting", age=timer_hours * HOUR)
    arrange(healthy, answers=(timer,), files=(*BACKUPS, ("var/backups/consul/new.tar.gz.part", "")))
    if hours:
        os.utime(healthy.host.write("var/backups/consul/a.tar.gz", ""), (0, NOW - hours * HOUR))
    assert lines(command, "backup", int(state == "warn")) == [(state, text)]


def test_a_client_makes_no_backups(healthy, command):
    arrange(healthy, answers=(("agent.self", CLIENT),), files=BACKUPS)
    assert lines(command, "backup", 0) == []


def test_the_timers_command_writes_the_metrics_whatever_the_check_finds(healthy, command):
    assert command("metrics") == ""
    assert not list(healthy.host.fakes.glob("*.calls"))
    stats = described(Stats={"raft": {"latest_configuration": f"[{'{Suffrage:Voter ID:a} ' * 3}]"}})
    arrange(healthy, answers=(*servers(ALIVE, ALIVE, FAILED), stats), files=own_certificate(pem(end=1_700_000_000)))
    os.utime(healthy.host.write("backups/a.tar.gz", ""), (0, NOW))
    healthy.host.configure("METRICS_FILE=/a.prom\nBACKUP_DIR=/backups\n")
    assert command("metrics") == ""
    samples = (line.split() for line in healthy.host.read("a.prom").splitlines() if line[0] != "#")
    found = {name.removeprefix("consul_docker_host_"): float(value) for name, value in samples if "_link" not in name}
    assert NOW <= found.pop("check_timestamp_seconds") <= time.time()
    assert found == {
        "state": 2,
        "has_leader": 1,
        "raft_peers": 3,
        "raft_voters": 3,
        "servers_alive": 2,
        'certificate_expiry_timestamp_seconds{certificate="tls.defaults.cert_file"}': 1_700_000_000,
        "backup_last_success_timestamp_seconds": NOW,
        "drained": 0,
        'maintenance{by="drain"}': 0,
        'maintenance{by="other"}': 0,
    }
    healthy.host.configure("METRICS_FILE=/none/a.prom\n")
    command("metrics", code=1)


@pytest.mark.parametrize(
    "name", ["the host's address has changed", "two of three servers are down", "the last backup has failed"]
)
def test_status_shows_a_fault_of_the_cluster_with_its_remedy(healthy, command, name):
    fault = FAULTS[name]
    fault.inject(healthy)
    line, remedy = command("status").partition(f"\n{fault.item:12} {fault.state}: ")[2].splitlines()[:2]
    assert (fault.text in line, fault.remedy in remedy) == (True, True)


def test_an_ip_that_fails_is_not_taken_for_a_changed_address(healthy, command):
    fault = FAULTS["the host's address has changed"]
    fault.inject(healthy)
    healthy.set_answer("addresses", "")
    assert fault.text not in command("status")
