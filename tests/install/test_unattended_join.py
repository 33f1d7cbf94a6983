"""Scenario: hosts join by JOIN_TOKEN_FILE and JOIN_TOKEN_COMMAND. The tests follow each other on the same hosts."""

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings.host_keys import host_values, settings_text
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import temporary_image
from consul_docker_host.testbed.lab import reboot
from tests.support.members import DIRECTORY, SECONDS, findings, init, token, voters
from tests.support.packages import ADDRESS, DIG, NAME

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

UNIT = f"{NAME}-join.service"
SETTINGS = f"/etc/default/{NAME}"
FILE = "/etc/join.token"
# Docker has mounted /etc/hostname, so it cannot be removed.
SEAL = (ROOT / "packaging/images/seal.sh").read_text().replace(" /etc/hostname", "")
# Like a cloud's tool, it needs the network, and writes below HOME.
COMMAND = """echo "it's a try" >>"$HOME/tries"; curl -fsS 'http://127.0.0.1:8200/token'"""
STORE = "systemd-run --unit=store python3 -m http.server --bind 127.0.0.1 --directory /root/store 8200"


@pytest.fixture(scope="module")
def boot(lab, settled, upstream):
    """Give a function that boots a host from a sealed image, whose settings name a token file."""

    def bake(container):
        root = Host(container=container, name="image")
        root.put(SETTINGS, f"JOIN_TOKEN_FILE={FILE}\n")
        root.run(SEAL)

    with temporary_image(lab.client, settled, "unattended", bake) as image:
        yield lambda name, files=None: lab.host(image, name=name, resolv_conf=upstream.resolv_conf, files=files)


@pytest.fixture(scope="module")
def first(boot):
    with boot("first") as host:
        yield host


@pytest.fixture(scope="module")
def second(boot, first):
    pairs = [f"JOIN_TOKEN_COMMAND={COMMAND}", f"RETRY_JOIN={first.address()}"]
    with boot("second", {SETTINGS: settings_text(host_values(pairs, ADDRESS)).encode()}) as host:
        yield host


def state(host):
    return host.output(f"systemctl show --value -p ActiveState {UNIT}")


def journal(host):
    return host.output(f"journalctl -o cat -u {UNIT}")


def assert_joins(host):
    host.wait_until(lambda: host.file(DIRECTORY).exists and state(host) == "inactive", SECONDS, what="it has joined")
    assert findings(host) == []
    assert host.failed_units() == ""
    assert "CDH1-" not in host.output("journalctl -o cat")


def test_a_host_boots_without_its_token_and_says_why_it_waits(first):
    first.wait_until(lambda: f"JOIN_TOKEN_FILE: {FILE} cannot be read" in journal(first), 60)
    first.wait_until("systemctl is-active multi-user.target", 60)
    assert state(first) == "active"
    first.wait_until(lambda: any("configured join token" in each["text"] for each in findings(first)), 60)
    assert "ordering cycle" not in first.output("journalctl -o cat")


def test_a_waiting_host_joins_no_unencrypted_agent_and_logs_a_reason_once(first, second):
    second.wait_until("[ $(wc -l </root/tries) -ge 3 ]", 60)
    assert journal(second).count("JOIN_TOKEN_COMMAND: exited with 7") == 1
    assert [line.split()[0] for line in second.output(f"{NAME} consul members").splitlines()[1:]] == ["second"]


def test_init_ends_the_wait_and_a_server_joins_when_the_store_answers(first, second):
    init(first)
    second.run("mkdir /root/store")
    second.put("/root/store/token", token(first, "--server"), mode=0o600)
    second.run(STORE)
    assert_joins(second)
    second.wait_until(lambda: voters(second) == {"first", "second"}, 60)
    second.wait_until(f"systemctl is-active {NAME}-upkeep.timer", 20)
    first.wait_until(lambda: state(first) == "inactive", 60)


def test_a_token_file_joins_at_the_first_boot_and_no_later_boot_needs_it(boot, first):
    with boot("client", {FILE: token(first).encode()}) as client:
        assert_joins(client)
        client.run(["rm", FILE])
        reboot(client)
        client.wait_until(f"{DIG} first.node.consul | grep -qxF {first.address()}", 90)
        assert client.output(f"systemctl show --value -p ExecMainPID {UNIT}") == "0"


def test_set_starts_the_wait_a_removal_ends_it_and_a_late_file_joins(boot, first, installer):
    with boot("late", {SETTINGS: b""}) as late:
        assert state(late) == "inactive"
        late.run([NAME, "set", f"JOIN_TOKEN_FILE={FILE}"], seconds=SECONDS)
        late.wait_until(lambda: "cannot be read" in journal(late), 60)
        installer.remove(late)
        assert state(late) == "inactive"
        if installer.family is Family.RPM:
            late.run(["mv", f"{SETTINGS}.rpmsave", SETTINGS])
        installer.install(late)
        late.wait_until(lambda: state(late) == "active", 60)
        late.put(FILE, token(first), mode=0o600)
        assert_joins(late)


def test_sealing_refuses_a_token_and_a_directory_with_backups_and_removes_a_membership(second):
    second.run([NAME, "set", "JOIN_TOKEN_FILE=/srv/token", "BACKUP_DIR=/srv"], seconds=SECONDS)
    second.run("systemctl stop 'consul*'; mv /root/store/token /srv/; rm -f /srv/*.tar.gz")
    assert "/srv/token contains a join token" in second.run(SEAL, check=False).stderr
    second.run("rm /srv/token; touch /srv/a.tar.gz")
    assert "/srv/a.tar.gz is a backup" in second.run(SEAL, check=False).stderr
    second.run("rm /srv/a.tar.gz")
    second.run(SEAL)
    assert not second.file(DIRECTORY).exists
