"""Scenario: a server and a client miss rotations, a setting is wrong, and a server is cut off, in this order."""

import json
import re
import time
from ipaddress import ip_address

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.lab import power_on, shut_down
from consul_docker_host.testbed.speed import scaled
from host_program.system.systemd import STARTING_SECONDS
from tests.deploy.kit import USER, fleet_of, ready_ssh_image
from tests.support.packages import NAME

pytestmark = [pytest.mark.long, pytest.mark.sequence, pytest.mark.timeout(900)]

MISSED = "has missed a rotation of the cluster's secrets"
CUT = "nft add table inet cut; nft add chain inet cut in '{ type filter hook input priority -10; }'"


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    image = ready_ssh_image(lab, "debian-13")
    images = ((name, image) for name in ("server-a", "server-b", "server-c", "client"))
    with fleet_of(lab, tmp_path_factory.mktemp("missed"), *images) as running:
        running.write({"cdh_join": []}).unlink()
        *servers, client = running.addresses.values()
        running.inv(
            "deploy.init", f"--servers={','.join(servers)}", f"--clients={client}", f"--user={USER}", check=True
        )
        add_line(running, 'servers[1]["cdh_install_missing"] = clients[1]["cdh_install_missing"] = False')
        task(running, "deploy")
        yield running


def add_line(fleet, line):
    with (fleet.folder / "fleet.py").open("a") as inventory:
        inventory.write(f"{line}\n")


def task(fleet, *words, code=0):
    done = fleet.inv(*words)
    print(f"$ cdh {' '.join(words)}\n{done.output}")
    assert done.returncode == code, done.output
    return done.stdout


def check(host):
    return json.loads(host.run(f"{NAME} check --json", check=False).stdout)["links"]


def await_line(host, item, text):
    """Wait until an item of the check has the text, and return its line."""
    found = []

    def has_line():
        found[:] = (line for line in check(host) if line["name"] == item and text in line["text"])
        return bool(found)

    try:
        host.wait_until(has_line, 120, what=f"{item}: {text}")
    finally:
        print(host.name, host.run(f"{NAME} check", check=False).stdout)
    return found[0]


def switch_off(fleet):
    for host in fleet.hosts[2:]:
        shut_down(host)
    await_line(fleet.server, "servers", "down: server-c")


def switch_on(fleet):
    # Docker gives a container the lowest free address.
    for host in sorted(fleet.hosts[2:], key=lambda each: ip_address(fleet.addresses[each.name])):
        power_on(host)
    # For so long, a server that does not know its token is taken for starting.
    time.sleep(STARTING_SECONDS)


def diagnose_and_repair(fleet, sign):
    """Assert that the hosts and the tasks name the rotation, and type the commands that the deploy prints."""
    for host, option in zip(fleet.hosts[2:], (" --server", ""), strict=True):
        line = await_line(host, "consul", sign)
        assert MISSED in line["text"]
        assert line["remedy"] == f"on a server: {NAME} token{option} | ssh HOST {NAME} join -"
        assert not re.search("recover|polic|force-leave", " ".join(each["remedy"] for each in check(host)))
    for host in fleet.hosts[:2]:
        assert MISSED not in json.dumps(check(host))
    for words in (["deploy.status"], ["deploy", "--dry"], ["deploy"]):
        output = task(fleet, *words, code=1)
        assert "\n== " not in output
        commands = re.findall(r"present secrets; run: (.*)", output)
        assert (output.count(MISSED), len(commands), "rollback" in output) == (2, 2, False)
    for command in commands:
        run(["sh", "-c", command], timeout=scaled(240))
    await_line(fleet.server, "servers", "3 of 3 alive")
    task(fleet, "deploy")


def test_hosts_that_were_off_during_two_rotations_get_a_command_that_repairs_them(fleet):
    switch_off(fleet)
    task(fleet, "deploy.rotate", "--force")
    task(fleet, "deploy.rotate", "--force")
    switch_on(fleet)
    diagnose_and_repair(fleet, "the servers refuse its token")


@pytest.mark.parametrize(
    ("name", "key", "value"),
    [("cdh_host_interface", "HOST_INTERFACE", "eth1"), ("cdh_host_ip", "HOST_IP", "192.0.2.9")],
)
def test_an_address_that_the_host_lacks_is_named_by_both_keys(fleet, name, key, value):
    (client,) = fleet.clients
    add_line(fleet, f"clients[1][{name!r}] = {value!r}")
    output = task(fleet, "deploy", code=1)
    assert f"the inventory sets {key} by {name}" in output
    for text in (output, client.run(f"{NAME} apply", check=False).output, await_line(client, "consul", key)["text"]):
        assert f"{key}={value}" in text
        assert f"has {client.address()} on eth0" in text
    client.run("systemctl stop consul")
    assert f"{key}={value}" in client.run(f"{NAME} apply", check=False).output
    assert await_line(client, "consul", f"{key}={value}")["state"] == "broken"
    add_line(fleet, f"del clients[1][{name!r}]")
    task(fleet, "deploy")


def test_hosts_that_return_before_a_rotation_is_finished_lack_only_the_gossip_key(fleet):
    switch_off(fleet)
    fleet.server.run(f"{NAME} rotate --force", seconds=180)
    switch_on(fleet)
    diagnose_and_repair(fleet, "another gossip key")
    task(fleet, "deploy.rotate")


def test_running_hosts_that_a_forced_finish_has_left_out_lack_only_the_tokens(fleet):
    fleet.server.run(f"{NAME} rotate", seconds=180)
    fleet.hosts[1].put("/root/token", fleet.server.output(f"{NAME} token --server"), mode=0o600)
    fleet.hosts[1].run(f"{NAME} join /root/token", seconds=180)
    fleet.server.run(f"{NAME} rotate --finish --force", seconds=180)
    diagnose_and_repair(fleet, "the servers refuse its token")


def test_a_server_that_is_started_again_is_never_told_of_a_rotation(fleet):
    server, reports = fleet.hosts[2], []

    def is_well():
        reports.append(check(server))
        return all(line["state"] == "ok" for line in reports[-1] if line["name"] in {"consul", "api", "dns"})

    # The leader's pause before its next try is up to 10 s after such an absence, so one start may miss the gap.
    for seconds in (40, 43, 46):
        server.run(f"systemctl stop consul; sleep {seconds}; systemctl start consul", seconds=120)
        server.wait_until(is_well, 60, what="the server works")
    assert MISSED not in json.dumps(reports)


def test_a_server_that_is_cut_off_does_not_advise_recover_while_the_others_have_a_leader(fleet):
    server = fleet.hosts[2]
    server.run(f"{CUT}; nft add rule inet cut in meta l4proto '{{ tcp, udp }}' th dport '{{ 8300, 8301 }}' drop")
    try:
        server.run("systemctl restart consul", seconds=120, check=False)
        line = await_line(server, "joined", "answers and has one")
        assert line["remedy"].startswith("open TCP port 8300")
        assert "recover" not in json.dumps(check(server))
        assert "has a leader, so there is nothing" in server.run(f"{NAME} recover --yes", check=False).output
        server.run("nft add rule inet cut in meta l4proto '{ tcp, udp }' th sport '{ 8300, 8301 }' drop")
        line = await_line(server, "joined", "no quorum")
        assert line["remedy"].startswith(f"first run {NAME} check on the other servers: if one has a leader")
    finally:
        server.run("nft delete table inet cut")
    await_line(server, "joined", "leader 10.")
    await_line(fleet.server, "servers", "3 of 3 alive")


def test_a_directory_that_the_host_lacks_is_a_warning_with_both_keys(fleet):
    add_line(fleet, 'clients[1]["cdh_metrics_file"] = "/var/lib/absent/consul.prom"')
    output = task(fleet, "deploy")
    assert "METRICS_FILE=/var/lib/absent/consul.prom: this host has no directory /var/lib/absent" in output
    assert "the inventory sets METRICS_FILE by cdh_metrics_file" in output
