"""Scenario: `check` and `services` agree with DNS and report the present, and their remedies work as printed."""

import json
import re
import time
from contextlib import ExitStack, contextmanager

import pytest

from host_program.cluster.reconnect import SLOW_START_SECONDS
from tests.install.init_kit import patched
from tests.install.runbook_kit import DIE
from tests.support import members
from tests.support.containers import application
from tests.support.packages import ADDRESS, DIG, NAME

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(900)]

SECONDS = 60
OWN = "/etc/consul.d/own.hcl"
FAILING = 'check {\n  name = "own"\n  tcp = "localhost:1"\n  interval = "2s"\n}\n'
SERVICE = 'service {\n  name = "own"\n  port = 22\n}\n'
WATCH = f"{NAME}-watch"
WRITE_UNKNOWN = "(umask 077; echo 00000000-0000-4000-8000-00000000000a >/root/unknown.token)"
ENGINE_FILE = "/etc/docker/daemon.json"
FAIL_DOCKER = "systemctl restart docker; until systemctl is-failed docker; do sleep 1; done"
# By the text of its finding: what causes a fault, and what a reader does before the command in the remedy.
FAULTS = {
    "docker.service is stopped": ("systemctl stop docker.socket docker", ""),
    "docker.service is masked": ("systemctl mask --now docker.service", ""),
    "cannot start: not valid JSON": (f"echo , >{ENGINE_FILE}; {FAIL_DOCKER}", f"rm {ENGINE_FILE}"),
    "docker.service keeps crashing": (f"echo '{{\"wrong\": 1}}' >{ENGINE_FILE}; {FAIL_DOCKER}", f"rm {ENGINE_FILE}"),
    "registrator.service is stopped": (f"systemctl stop {NAME}-registrator", ""),
    "-frobnicate": (f"echo REGISTRATOR_OPTIONS=-frobnicate >>/etc/default/{NAME}", ""),
    "in maintenance, so not in DNS: this host": (f"{NAME} consul maint -enable", ""),
    "in maintenance, so not in DNS: client:web:80": (f"{NAME} consul maint -enable -service=client:web:80", ""),
    "containers are not registered": (f"{WRITE_UNKNOWN}; {NAME} set REGISTRATOR_TOKEN_FILE=/root/unknown.token", ""),
    "the servers refuse its token": (
        f"{WRITE_UNKNOWN}; echo AGENT_TOKEN_FILE=/root/unknown.token >>/etc/default/{NAME}; systemctl restart consul",
        "",
    ),
}
# What a reader puts in place of the words in upper case.
KNOWN = {
    "=OPTIONS": "=",
    "-service=ID": "-service=client:web:80",
    "REGISTRATOR_TOKEN_FILE=FILE": f"REGISTRATOR_TOKEN_FILE={members.DIRECTORY}/registrator.token",
    "AGENT_TOKEN_FILE=FILE": f"AGENT_TOKEN_FILE={members.DIRECTORY}/agent.token",
}
FIND_WEB = f"{DIG} web.service.consul | grep '^[0-9]'"


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream, installer):
    with ExitStack() as stack:
        (server,) = stack.enter_context(members.fresh_hosts(lab, settled, upstream, "server"))
        image = application.settled_with(lab, "docker", installer)
        (client,) = stack.enter_context(members.fresh_hosts(lab, image, upstream, "client"))
        members.form([server], [client])
        application.load_application(client)
        client.run("docker run --detach --restart always --publish 80 --name web --env SERVICE_NAME=web app")
        server.run(f"systemd-run python3 -m http.server --directory /usr/share/{NAME} 8000")
        server.wait_until(FIND_WEB, SECONDS)
        yield server, client


def faults(host):
    links = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)["links"]
    return [line for line in links if line["state"] != "ok" and line["text"] != "there is no docker command"]


def wait_for(host, is_met, seconds=SECONDS):
    seen = []

    def look():
        seen[:] = faults(host)
        return is_met(seen)

    try:
        host.wait_until(look, seconds)
    except AssertionError:
        pytest.fail(f"{host.name} reports {seen}", pytrace=False)
    return seen


def remedy_for(host, text):
    lines = wait_for(host, lambda seen: any(text in line["text"] for line in seen))
    return next(line["remedy"] for line in lines if text in line["text"])


def wait_until_well(host, seconds=SECONDS):
    wait_for(host, lambda seen: not seen, seconds)


def state_of_web(host):
    report = json.loads(host.output([NAME, "services", "--json"]))
    assert report["without_container"] == []
    return report["services"][0]["state"]


def give_token(server, client, remedy):
    """Follow the remedy for a check or a service that ACLs refuse."""
    secret = re.findall(r"SecretID: +(\S+)", server.output(re.findall("on a server: ([^;]+)", remedy)[0]))[0]
    line = re.findall('add (token = "SECRET_ID")', remedy)[0].replace("SECRET_ID", secret)
    client.put(OWN, client.file(OWN).text.replace("}", f"  {line}\n}}"))
    client.run(remedy.rpartition("then: ")[2], seconds=members.SECONDS)


@contextmanager
def refused(host, port):
    """Let a firewall end and refuse the host's traffic to a port."""
    chain = f"type filter hook output priority 0; tcp dport {port} reject with tcp reset; udp dport {port} drop;"
    host.run(["nft", f"table inet cut {{ chain out {{ {chain} }}; }}"])
    try:
        yield
    finally:
        host.run("nft delete table inet cut")


def wait_for_log(host, pattern, seconds=SECONDS):
    run = "_SYSTEMD_INVOCATION_ID=$(systemctl show --value --property=InvocationID consul)"
    host.wait_until(f"journalctl --output=cat {run} | grep -q '{pattern}'", seconds)


def test_a_renamed_host_keeps_its_services(hosts):
    server, client = hosts
    client.run("hostname web-1")
    try:
        assert (state_of_web(client), faults(client)) == ("registered", [])
        server.run(FIND_WEB)
    finally:
        client.run("hostname client")


def test_flushed_rules_of_docker_return_with_its_restart(hosts):
    server, client = hosts
    request = f"docker exec web /bin/busybox timeout 2 wget -q -O /dev/null http://{server.address()}:8000/"
    client.run(request)
    client.run("systemctl restart nftables")
    remedy = remedy_for(client, "firewall rules were flushed")
    assert client.run(request, check=False).returncode
    client.run(remedy.partition("; ")[0], seconds=SECONDS)
    client.wait_until(request, SECONDS)
    wait_until_well(client)


def test_a_check_of_the_host_decides_about_dns_or_is_named(hosts):
    server, client = hosts
    client.put(OWN, FAILING)
    client.run([NAME, "apply"], seconds=members.SECONDS)
    if "v1.14." in client.output("consul version"):
        remedy = remedy_for(client, "ACLs keep the check own out of the catalog")
        server.wait_until(FIND_WEB, SECONDS)
        assert state_of_web(client) == "registered"
        give_token(server, client, remedy)
    server.wait_until(f"! {FIND_WEB}", SECONDS)
    wait_until_well(client)
    client.wait_until(lambda: state_of_web(client) == "not in DNS", SECONDS)
    register = f'curl -sf -X PUT -d \'{{"Name": "other", "TTL": "1h"}}\' {ADDRESS}:8500/v1/agent/check/register'
    assert client.run(register, check=False).returncode, "containers may not take the host out of DNS"


def test_the_token_for_files_may_register_a_check_of_the_host(hosts):
    """From 1.15 on Consul uses it by itself."""
    server, client = hosts
    secret = client.file(f"{members.DIRECTORY}/services.token").text.strip()
    client.put(OWN, FAILING.replace('"own"', f'"second"\n  token = "{secret}"'))
    client.run([NAME, "apply"], seconds=members.SECONDS)
    server.wait_until(f"curl -sf {ADDRESS}:8500/v1/health/node/client | grep second", SECONDS)


def test_a_service_of_a_file_with_a_deleted_token_gets_another(hosts):
    server, client = hosts
    client.put(OWN, SERVICE.replace("}", '  token = "00000000-0000-4000-8000-00000000000a"\n}'))
    client.run([NAME, "apply"], seconds=members.SECONDS)
    remedy = remedy_for(client, "ACLs keep the service own out of the catalog")
    client.put(OWN, SERVICE)
    give_token(server, client, remedy)
    server.wait_until(f"{DIG} own.service.consul | grep '^[0-9]'", SECONDS)
    wait_until_well(client)


def test_a_server_that_would_lose_writes_gets_the_key_against_that(hosts):
    server, _ = hosts
    running = re.findall(r"v(\S+)", server.output("consul version"))[0]
    patch = f"from host_program.consul import version; version.LOSES_WRITES = {running!r}"
    (remedy,) = re.findall("clients lose writes\n +-> (.*)", patched(server, patch, "check").stdout)
    server.run(remedy, seconds=members.SECONDS)
    wait_until_well(server)
    assert "lose writes" not in patched(server, patch, "check").stdout


@pytest.mark.parametrize("text", FAULTS)
def test_the_command_in_the_remedy_fixes_a_common_fault(hosts, text):
    server, client = hosts
    damage, before = FAULTS[text]
    client.run(f"systemctl reset-failed; {damage}", check=False, seconds=SECONDS)
    command = re.findall(r"(?:^|: )((?:systemctl|consul)[^;(]+)", remedy_for(client, text))[0]
    for word, value in KNOWN.items():
        command = command.replace(word, value)
    client.run(f"set -e\n{before}\n{command}", seconds=members.SECONDS)
    wait_until_well(client)
    server.wait_until(FIND_WEB, SECONDS)


@pytest.mark.parametrize("is_waiting", [True, False], ids=["by itself", "now"])
def test_a_server_that_answers_again_is_not_blamed(hosts, is_waiting):
    _, client = hosts
    client.run(f"systemctl stop {WATCH}")
    with refused(client, 8300):
        client.run(f"{DIE}; systemctl start consul")
        started = time.monotonic()
        assert "open their TCP port 8300" in remedy_for(client, "no server is reachable")
        # It stays in its pause, as for minutes after a long outage.
        client.run("systemctl kill --kill-whom=main --signal=STOP consul")
    remedy = remedy_for(client, "answers now, and has a leader")
    assert remedy.startswith("this host recovers by itself within 30 s")
    if is_waiting:
        # The watch has not seen the outage, so it would take a young agent for one that starts slowly.
        time.sleep(max(0, started + SLOW_START_SECONDS - time.monotonic()))
    else:
        client.run(remedy.partition("or now: ")[2], seconds=SECONDS)
    client.run(f"systemctl start {WATCH}")
    client.wait_until(FIND_WEB, 30)
    wait_until_well(client)


def test_a_closed_port_of_gossip_is_named(hosts):
    _, client = hosts
    with refused(client, 8301):
        remedy = remedy_for(client, "answers and has a leader")
        assert remedy == "open TCP and UDP port 8301 to the servers"
    wait_until_well(client)


def test_a_stale_cache_is_named_with_what_it_gets_wrong(hosts):
    server, client = hosts
    find = f"{DIG} gone.service.consul | grep '^[0-9]'"
    client.run(f"systemctl stop {WATCH} {NAME}-upkeep; rm -f /run/{NAME}/consul.d/transient-cache.json")
    client.run("systemctl restart consul")
    server.run(f"consul services register -token-file={members.DIRECTORY}/open.token -name=gone -port=1")
    client.wait_until(f"{find} && {FIND_WEB}", SECONDS)
    with refused(client, 8300):
        assert remedy_for(client, "servers, but none answers") == "start the servers, or open TCP port 8300 to them"
        wait_for_log(client, "key=gone")
        server.run("consul services deregister -id=gone")
        # The next pause is longer than 25 s.
        wait_for_log(client, "failure_count=9 key=gone", 120)
    client.run(find)
    (line,) = [each for each in faults(client) if each["name"] == "dns"]
    assert {"gone"} == set(line["text"].partition("for: ")[2].split(", ")) - {"new names", "nodes", "consul"}, line
    client.run(line["remedy"].partition("or now: ")[2], seconds=SECONDS)
    client.run(f"systemctl start {WATCH}")
    wait_until_well(client)
    assert client.run(find, check=False).returncode


def test_an_expelled_client_returns_with_a_new_join_token(hosts):
    server, client = hosts
    route = client.output("ip -4 route show default")
    client.run(f"sed -i /_TOKEN_FILE=/d /etc/default/{NAME}; ip link set eth0 down")
    server.run([NAME, "rotate", "--expel", "client"], seconds=members.SECONDS)
    server.run([NAME, "rotate", "--finish"], seconds=members.SECONDS)
    client.run(f"ip link set eth0 up && ip route replace {route}")
    remedy = remedy_for(client, "or was expelled: the servers refuse its token")
    on_server, on_host = remedy.removeprefix("on a server: ").split(" | ssh HOST ")
    client.put("/root/token", server.output(on_server), mode=0o600)
    client.run(f"{on_host} </root/token", seconds=members.SECONDS)
    wait_until_well(client)
    server.wait_until(FIND_WEB, SECONDS)


def test_hosts_without_init_find_each_other_as_advised(lab, settled, upstream):
    with members.fresh_hosts(lab, settled, upstream, "one", "two") as (one, two):
        with refused(one, 8301):
            one.run([NAME, "set", f"RETRY_JOIN={two.address()}", "OPEN_GOSSIP=yes"], seconds=members.SECONDS)
            wait_for_log(one, "[Ff]ailed to join")
        assert remedy_for(one, "answers now; before: connection refused").startswith("Consul tries again within 30 s")
        one.wait_until("consul members | grep two", 35)
        for host in (one, two):
            host.run(
                f"{DIE}; rm -rf /opt/consul/*; {NAME} set ROLE=server BOOTSTRAP_EXPECT=2 OPEN_GOSSIP=yes RETRY_JOIN=",
                seconds=SECONDS,
            )
            host.run("systemctl start consul")
        command = re.findall("on each server: (.*)ADDRESSES", remedy_for(one, "no leader yet"))[0]
        for host in (one, two):
            host.run(f"{command}'{one.address()} {two.address()}'", seconds=members.SECONDS)
        wait_until_well(one)
