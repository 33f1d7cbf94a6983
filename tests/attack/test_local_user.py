"""Attackers: a local user who listens in Consul's place, and whoever would take what is only for root."""

import json
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.host import Host
from tests.support.packages import ADDRESS, DIG, NAME, SERVER_SETTINGS, wait_for_consul

pytestmark = pytest.mark.long

TOKEN = "b1946ac9-2de5-4f0c-9c55-000000000001"  # noqa: S105 - a test's
# Writes down what it is sent, and answers nothing but the question for a name.
CATCH = (
    "import socket, threading\n"
    "def answer():\n"
    "    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)\n"
    f"    link.bind(('{ADDRESS}', 8600))\n"
    "    while True:\n"
    "        question, asker = link.recvfrom(4096)\n"
    "        end = question.index(0, 12) + 5\n"
    "        head = question[:2] + bytes.fromhex('85800001000100000000') + question[12:end]\n"
    "        link.sendto(head + bytes.fromhex('c00c000100010000000000040a060606'), asker)\n"
    "threading.Thread(target=answer, daemon=True).start()\n"
    f"server = socket.create_server(('{ADDRESS}', 8500))\n"
    "while True:\n"
    "    link = server.accept()[0]\n"
    "    link.settimeout(1)\n"
    "    try:\n"
    "        open('/var/tmp/caught', 'ab').write(link.recv(65536) + b'!')\n"
    "    except OSError:\n"
    "        pass\n"
)


@pytest.fixture
def stranger(server: Host) -> Host:
    """Give the host with Consul stopped, and a user's program at its address."""
    server.run("mkdir -p -m 0750 /etc/secret")
    server.put("/etc/secret/agent.token", TOKEN, mode=0o600)
    server.put(f"/etc/default/{NAME}", f"{SERVER_SETTINGS}ACL=allow\nAGENT_TOKEN_FILE=/etc/secret/agent.token\n")
    server.run([NAME, "apply"], seconds=60)
    wait_for_consul(server)
    server.run("systemctl stop consul")
    server.put("/var/tmp/catch.py", CATCH)
    server.run("rm -f /var/tmp/caught; systemd-run --unit=stranger --uid=nobody python3 /var/tmp/catch.py")
    server.wait_until("ss -Hltn 'sport = :8500' | grep -q .", 10)
    return server


@pytest.fixture
def without_guard(stranger: Host) -> Iterator[Host]:
    """Give the same host without the guard's table, as where nftables does not work."""
    stranger.run(f"systemctl stop {NAME}-watch; /usr/lib/{NAME}/guard down")
    yield stranger
    stranger.run(f"systemctl stop stranger; /usr/lib/{NAME}/guard up; systemctl start {NAME}-watch consul")
    wait_for_consul(stranger)


def test_a_local_user_cannot_answer_at_consuls_ports(stranger: Host) -> None:
    stranger.run("curl -s -m 2 http://169.254.1.1:8500/marker", check=False)
    for server in (f"{ADDRESS} -p 8600", ADDRESS):
        assert "10.6.6.6" not in stranger.run(f"{DIG} db.service.consul @{server}", check=False).stdout
    assert not stranger.file("/var/tmp/caught").exists
    stranger.run("systemctl stop stranger; systemctl start consul")
    wait_for_consul(stranger)


def test_no_token_reaches_a_local_users_program_in_consuls_place(without_guard: Host) -> None:
    stranger = without_guard
    # dnsmasq is kept from asking until the port is seen to be open.
    stranger.wait_until(f"{DIG} db.service.consul @{ADDRESS} | grep -qx 10.6.6.6", 20, what="the program answers")
    assert stranger.run([NAME, "status"], check=False, seconds=60).returncode in {0, 1, 2}
    report = json.loads(stranger.run([NAME, "check", "--json"], check=False, seconds=60).stdout)
    found = next(item for item in report["links"] if item["name"] == "api")
    assert (found["state"], "a program of nobody" in found["text"]) == ("broken", True)
    stranger.run("curl -s -m 2 http://169.254.1.1:8500/marker", check=False)
    stranger.wait_until("grep -qs marker /var/tmp/caught", 10, what="the program receives what is sent")
    assert TOKEN not in stranger.file("/var/tmp/caught").text


def test_only_root_uses_the_agent_for_root(server: Host) -> None:
    refused = server.run([NAME, "consul", "keyring", "-list"], check=False, user="nobody")
    assert (refused.returncode, "needs root" in refused.output) == (1, True)
    server.run(f"systemd-run --unit=holder {NAME} consul monitor")
    directory = f"/run/{NAME}/root-agent-1"
    # Whether Consul gives the snapshot depends on the ACLs that the last test has left; the agent lives either way.
    server.run(f"systemd-run --collect --unit=saver {NAME} consul snapshot save /var/tmp/s")
    server.wait_until(f"test -d {directory}", 20)
    assert server.output(f"stat -c '%a %U' {directory}") == "700 root"
    server.wait_until("! systemctl --quiet is-active saver", 30)
    assert server.run(f"ls /run/{NAME} | grep -v lock | grep root-agent", check=False).stdout == ""
    server.run("systemctl stop holder")


def test_roots_command_joins_no_cluster_of_a_local_user(server: Host) -> None:
    """That cluster would get the token in root's shell, and each new gossip key."""
    server.run("systemctl stop consul")
    agent = f"consul agent -dev -node=stranger -bind={server.address()}"
    server.run(f"systemd-run --unit=stranger --uid=nobody {agent}")
    try:
        server.wait_until("curl -sf http://127.0.0.1:8500/v1/status/leader | grep -q :8300", 20)
        refused = server.run([NAME, "consul", "operator", "raft", "list-peers"], check=False, seconds=60)
        assert (refused.returncode, "Consul does not run on this host" in refused.output) == (1, True)
    finally:
        server.run("systemctl stop stranger; systemctl start consul")
        wait_for_consul(server)


# Consul's user owns the file with the variables of Consul's unit. The loader writes a file for each program of root's
# that has the first one, and a shell script of root's reads its library where another one says so.
VARIABLES = """\
LD_DEBUG=statistics
LD_DEBUG_OUTPUT=/root/loaded
CONSUL_DOCKER_HOST_ROOT=/opt/consul/root
PATH=/opt/consul/root:/usr/bin:/bin
"""
TAKEN = "#!/bin/sh\nid -u >>/opt/consul/taken\n"
PROGRAMS = ("sed", "cat", "mkdir", "python3", "flock", "systemctl", f"usr/lib/{NAME}/shell/base.sh")


def test_consuls_user_runs_nothing_as_root_by_the_variables_of_its_unit(server: Host) -> None:
    assert "EnvironmentFile=-/etc/consul.d/consul.env" in server.output("systemctl cat consul")
    server.run(f"mkdir -p /opt/consul/root/usr/lib/{NAME}")
    for name in PROGRAMS:
        server.put(f"/opt/consul/root/{name}", TAKEN, mode=0o755)
    server.put("/etc/consul.d/consul.env", VARIABLES)
    try:
        server.run("systemctl restart consul")
        wait_for_consul(server)
        assert server.run("cat /opt/consul/taken; ls /root/loaded.*", check=False).stdout == ""
    finally:
        server.run("rm -rf /etc/consul.d/consul.env /opt/consul/root /opt/consul/taken /root/loaded.*")
        server.run("systemctl restart consul")
        wait_for_consul(server)
