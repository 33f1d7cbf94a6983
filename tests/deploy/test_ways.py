"""Scenario: a host behind another, a sudo that asks for a password, interrupted deploys, a member that others miss."""

import json
import signal
import subprocess
import sys
from collections.abc import Iterator

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import scaled
from pyinfra_deploy.clusters.lock import KEY
from tests.deploy.kit import DEPLOY_SECONDS, USER, Fleet, fleet_of, of, ready_ssh_image, trouble
from tests.support.cluster import API
from tests.support.packages import NAME

pytestmark = [pytest.mark.long, pytest.mark.sequence]

PASSWORD = "open-sesame-42"  # noqa: S105 - of a user that lives as long as this scenario
# Notes every command line that has the password, as any user of the host could.
SPY = f"""
while :; do
    for process in /proc/[0-9]*; do
        tr '\\0' ' ' <$process/cmdline 2>/dev/null | grep -F {PASSWORD} | grep -vF 'grep -F' >>/root/seen
    done
done
"""


def marked(word: str) -> dict[str, str]:
    """Return host data that change a host's settings and nothing that it does: it has no Docker."""
    return {"cdh_registrator_options": f"-tags {word}"}


@pytest.fixture(scope="module")
def fleet(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fleet]:
    """Give a server and a client."""
    image = ready_ssh_image(lab, "debian-12")
    folder = tmp_path_factory.mktemp("ways")
    with fleet_of(lab, folder, ("server", image), ("client", image)) as running:
        yield running


def test_a_host_behind_a_jump_host_is_reached(fleet: Fleet) -> None:
    """The operator's file names both; the jump host's key is known by the operator's own options."""
    client = fleet.clients[0]
    text = f"""
Host gate
  HostName {fleet.addresses["server"]}
Host inside
  HostName {fleet.addresses["client"]}
  ProxyJump root@gate
Host *
  IdentityFile {fleet.folder / "key"}
  UserKnownHostsFile {fleet.folder / "jump_hosts"}
  StrictHostKeyChecking accept-new
"""
    (fleet.folder / "config").write_text(text)
    fleet.write(client={"ssh_hostname": "inside", "ssh_config_file": str(fleet.folder / "config")})
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    arrived = client.output("journalctl --no-pager -u ssh | grep Accepted")
    assert {line.split(" from ")[1].split()[0] for line in arrived.splitlines()} == {fleet.addresses["server"]}


def test_sudo_gets_its_password_and_no_other_user_sees_it(fleet: Fleet) -> None:
    client = fleet.clients[0]
    client.run(f"echo '{USER}:{PASSWORD}' | chpasswd && echo '{USER} ALL=(ALL) ALL' >/etc/sudoers.d/{USER}")
    client.put("/root/spy", SPY)
    client.run("systemd-run --unit=spy sh /root/spy")
    own = {"ssh_user": USER, "_sudo": True, **marked("password")}
    fleet.write(client=own)
    refused = fleet.report("deploy")
    assert "sudo asks for a password" in of(refused, client)["reason"], trouble(refused)
    assert "_sudo_password" in of(refused, client)["remedy"]
    fleet.write(client=own | {"_sudo_password": PASSWORD})
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    assert "Set what differs between hosts" in of(report, client)["changed"]
    client.run("systemctl stop spy")
    assert client.run("cat /root/seen", check=False).stdout == ""


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_deploy_returns_its_lock(fleet: Fleet, number: signal.Signals) -> None:
    fleet.write(client=marked(number.name))
    argv = [sys.executable, "-m", "invoke", "deploy", f"--inventory={fleet.folder / 'fleet.py'}"]
    with subprocess.Popen(argv, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        fleet.server.wait_until(f"consul kv get {KEY}", 60, what="the lock is taken")
        process.send_signal(number)
        output, _ = process.communicate(timeout=scaled(60))
    assert process.returncode == 130, output
    assert fleet.server.run(f"consul kv get {KEY}", check=False).returncode != 0, output


def test_the_lock_of_a_killed_deploy_does_not_block_its_owner(fleet: Fleet) -> None:
    fleet.write(client=marked("killed"))
    argv = [sys.executable, "-m", "invoke", "deploy", f"--inventory={fleet.folder / 'fleet.py'}"]
    with subprocess.Popen(
        argv, cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True
    ) as process:
        fleet.server.wait_until(f"consul kv get {KEY}", 60, what="the lock is taken")
        holder = json.loads(fleet.server.output(f"consul kv get {KEY}"))
        subprocess.run(["kill", "-9", str(holder["process"])], check=True)
        process.wait(timeout=scaled(DEPLOY_SECONDS))
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    assert json.loads(fleet.server.output(f"curl -sf {API}/session/list")) == []


def test_a_client_that_the_others_do_not_reach_is_not_healthy(fleet: Fleet) -> None:
    """Its own agent sees a leader, and its own check is content."""
    client = fleet.clients[0]
    client.put("/etc/consul.d/nat.json", '{"advertise_addr": "192.0.2.99"}')
    client.run(f"{NAME} apply && systemctl restart consul")
    fleet.write({"cdh_patience": round(scaled(40))}, client=marked("nat"))
    report = fleet.report("deploy")
    assert of(report, client)["state"] == "unhealthy", trouble(report)
    assert "192.0.2.99" in of(report, client)["reason"]
