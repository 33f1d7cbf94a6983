"""Scenario: `check` and `services` agree with DNS and report the present, and their remedies work as printed."""

from __future__ import annotations

import json
import re
from contextlib import ExitStack

import pytest

from tests.install.init_kit import patched
from tests.support import members
from tests.support.containers import application
from tests.support.packages import ADDRESS, DIG, NAME

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(900)]

SECONDS = 60
OWN = "/etc/consul.d/own.hcl"
FAILING = 'check {\n  name = "own"\n  tcp = "localhost:1"\n  interval = "2s"\n}\n'
SERVICE = 'service {\n  name = "own"\n  port = 22\n}\n'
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
        remedy = remedy_for(client, "ACLs keep the check own out of the catalogue")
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
    remedy = remedy_for(client, "ACLs keep the service own out of the catalogue")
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
