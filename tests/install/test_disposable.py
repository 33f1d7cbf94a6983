"""Scenario: disposable clients die and are replaced, hosts leave, and the secrets are rotated meanwhile."""

import json
import time
from contextlib import ExitStack, contextmanager

import pytest

from consul_docker_host.testbed.speed import is_within
from tests.install.init_kit import processes
from tests.install.runbook_kit import API, DIE, Hosts, run
from tests.support.members import DIRECTORY, SECONDS, findings, form, fresh_hosts, join, token
from tests.support.packages import DIG, NAME

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

STORE, UNIT = "/root/store", f"{NAME}-join.service"
ALIVE, LEFT, FAILED = 1, 3, 4
PROMISED_SECONDS = 15 * 60
# It writes the seconds until neither the list of members nor the catalogue has the node.
WATCH = f"""
began=$(date +%s)
while {{ curl -sf {API}/agent/members && curl -sf {API}/catalog/nodes || echo "\\"$1\\""; }} | grep -qF "\\"$1\\""; do
    sleep 5
done
echo $(($(date +%s) - began)) >/root/$1.seconds
"""
# Consul's start waits while the file exists.
HOLD = "[Service]\nTimeoutStartSec=10min\nExecStartPre=/bin/sh -c 'while [ -e /etc/hold ]; do sleep 0.5; done'\n"


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream):
    with fresh_hosts(lab, settled, upstream, "server", "second", "permanent", "killed", "stopped") as made:
        yield Hosts(made)


@pytest.fixture
def launch(lab, settled, upstream):
    """Give a function whose block has a host of a group, which is killed at the block's end."""

    @contextmanager
    def launched(name, stored, prepare=lambda _: None):
        with fresh_hosts(lab, settled, upstream, name) as (host,):
            host.put(STORE, stored, mode=0o600)
            prepare(host)
            run(host, f"set DISPOSABLE=yes JOIN_TOKEN_COMMAND='cat {STORE}'")
            yield host

    return launched


def members(server):
    return {each["Name"]: each for each in json.loads(server.output(f"curl -sf {API}/agent/members"))}


def wait_for(server, name, status):
    server.wait_until(lambda: members(server).get(name, {}).get("Status") == status, 60, what=f"{name} is {status}")


def assert_joins(server, host, seconds=SECONDS):
    has_ended = f"[ -d {DIRECTORY} ] && [ $(systemctl show --value -p ActiveState {UNIT}) = inactive ]"
    host.wait_until(has_ended, seconds)
    assert host.file(f"{DIRECTORY}/agent.token").text == server.file(f"{DIRECTORY}/agent.token").text
    server.wait_until(f"[ $({DIG} {host.name}.node.consul) = {host.address()} ]", 30)


def test_the_key_marks_a_running_client_and_changes_nothing_on_a_server(hosts):
    server, second, permanent, killed, stopped = hosts
    run(second, "set DISPOSABLE=yes")
    form([server, second], [permanent, killed, stopped])
    before = processes(server)
    for host in (server, killed, stopped):
        run(host, "set DISPOSABLE=yes")
    server.wait_until(lambda: run(server, "status").stdout.count("alive  client, disposable") == 2, 60)
    assert {name for name, each in members(server).items() if each["Tags"].get("rc_tm") == "10m1s"} == {
        *("killed", "stopped")
    }
    assert processes(server) == before


def test_a_disposable_host_that_was_forgotten_rejoins(hosts):
    server, *_, killed, _ = hosts
    killed.run(DIE)
    wait_for(server, "killed", FAILED)
    run(server, "consul force-leave -prune killed")
    wait_for(server, "killed", None)
    killed.run("systemctl start consul", seconds=SECONDS)
    wait_for(server, "killed", ALIVE)


def test_only_a_permanent_client_that_is_shut_down_blocks_a_rotation(hosts):
    server, _, permanent, killed, stopped = hosts
    server.put("/root/watch.sh", WATCH)
    for host, end in ((killed, DIE), (stopped, "systemctl stop consul")):
        server.run(f"systemd-run sh /root/watch.sh {host.name}")
        host.run(end)
    permanent.run("systemctl stop consul")
    assert "nothing is changed: permanent; start them" in run(server, "rotate", check=False).stderr
    assert [members(server)[name]["Status"] for name in ("permanent", "stopped", "killed")] == [LEFT, LEFT, FAILED]
    assert " 0 failed, " in run(server, "status").stdout
    permanent.run("systemctl start consul", seconds=SECONDS)
    wait_for(server, "permanent", ALIVE)


def test_a_client_and_a_server_that_have_left_block_nothing(hosts):
    server, second, permanent, *_ = hosts
    permanent.wait_until(f"curl -sf {API}/status/leader | grep :", 60)
    for host in (second, permanent):
        assert "may still list" not in run(host, "leave").output
    assert "Give the new" not in run(server, "rotate").stdout
    run(server, "rotate --finish")
    server.wait_until(lambda: {"second", "permanent"}.isdisjoint(members(server)), 60)
    assert {"second", "permanent"}.isdisjoint(server.output("consul catalog nodes").split())
    assert findings(server) == []


def test_a_host_that_has_left_is_protected_again_after_a_join(hosts):
    server, _, permanent, *_ = hosts
    join(permanent, token(server))
    permanent.run(DIE)
    assert "nothing is changed: permanent; start them" in run(server, "rotate", check=False).stderr
    assert "force-leave -prune NODE" in run(permanent, "leave").stderr
    run(server, "consul force-leave -prune permanent")


def test_a_group_is_rotated_by_replacing_its_hosts(hosts, launch):
    server, *_ = hosts
    retired = token(server, "--ttl=never")
    with ExitStack() as old, ExitStack() as new:
        assert_joins(server, old.enter_context(launch("web-1", retired)))
        with launch("web-2", retired) as dying:
            assert_joins(server, dying)
            address = dying.address()
        assert members(server)["web-2"]["Status"] == ALIVE
        said = run(server, "rotate").stdout
        assert "These disposable hosts have the old secrets: web-1\n" in said
        assert "ssh" not in said

        heir = new.enter_context(launch("web-2", retired))
        assert heir.address() == address
        heir.wait_until(f"journalctl -u {UNIT} | grep 'replaced by a rotation'", 60)
        heir.put(STORE, token(server, "--ttl=never"), mode=0o600)
        began = time.monotonic()
        assert_joins(server, heir)
        print(f"joined {time.monotonic() - began:.0f} s after the new token was stored")
        assert is_within(time.monotonic() - began, 90)

        assert "still run with them: web-1; store a new" in run(server, "rotate --finish", check=False).stderr
        old.close()
        assert members(server)["web-1"]["Status"] == ALIVE
        assert "disposable" not in run(server, "rotate --finish").stdout
        assert (findings(server), findings(heir)) == ([], [])


def test_a_host_that_has_fetched_the_secrets_just_before_a_rotation_takes_the_next_token(hosts, launch):
    server, *_ = hosts

    def hold(host):
        host.run("mkdir -p /etc/systemd/system/consul.service.d")
        host.put("/etc/systemd/system/consul.service.d/hold.conf", HOLD)
        host.run("systemctl daemon-reload")

    with launch("web-3", "", hold) as late:
        late.run("touch /etc/hold")
        late.put(STORE, token(server), mode=0o600)
        late.wait_until(f"[ -d {DIRECTORY} ]", 90)
        run(server, "rotate")
        late.put(STORE, token(server), mode=0o600)
        late.run("rm /etc/hold")
        began = time.monotonic()
        assert_joins(server, late, 2 * SECONDS)
        print(f"joined {time.monotonic() - began:.0f} s after the new token was stored")
        run(server, "rotate --finish")


@pytest.mark.timeout(PROMISED_SECONDS + SECONDS)
def test_gone_hosts_are_forgotten_in_time_and_need_a_token_after_a_rotation(hosts):
    server, *_, killed, stopped = hosts
    for host in (killed, stopped):
        server.wait_until(f"[ -s /root/{host.name}.seconds ]", PROMISED_SECONDS)
        seconds = int(server.file(f"/root/{host.name}.seconds").text)
        print(f"{host.name} was forgotten after {seconds} s")
        assert 600 <= seconds <= PROMISED_SECONDS
    stopped.run("systemctl --no-block start consul")
    stopped.wait_until("journalctl -u consul | grep 'AutoEncrypt.*ACL not found'", 60)
    assert "stopped" not in members(server)
    join(stopped, token(server))
    wait_for(server, "stopped", ALIVE)
