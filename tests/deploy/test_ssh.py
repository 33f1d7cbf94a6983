"""Scenario: wherever `ssh HOST sudo true` succeeds the deploy works, and wherever it fails the deploy says why."""

import contextlib
import os
import pty
import select
import signal
import subprocess
import time
from typing import NamedTuple

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import scaled
from tests.deploy.ssh_setups import ASKING_SUDO, BASH, JUMP_PASSWORD, NO_KEY, PASSPHRASE, PASSWORD, SETUPS, Setup
from tests.deploy.workstation import new_workstation
from tests.support.packages import NAME

pytestmark = pytest.mark.long

WORKING = [name for name, setup in SETUPS.items() if not setup.reason]
REFUSED = [name for name, setup in SETUPS.items() if setup.reason]
SECRET = "back\\\\slash 'single' \"double\" $HOME `id` %s é\nsecond line\n"  # noqa: S105 - no secret
# The comparison never ends on this host; no earlier question of a dry run asks for the package's content.
HANGING = """cat >/usr/local/bin/dpkg-query <<'END'
#!/bin/sh
[ "$1" = --control-show ] || exec /usr/bin/dpkg-query "$@"
touch /run/asked
sleep 600
END
chmod +x /usr/local/bin/dpkg-query
"""


class Deployed(NamedTuple):
    """Each host's part of a deploy's report, what is left on the workstation, and the logins to the first host."""

    report: dict
    leftovers: list
    logins: int


@pytest.fixture(scope="module")
def workstation(lab):
    with new_workstation(lab) as ready:
        yield ready


@pytest.fixture(scope="module")
def deployed(workstation):
    """Give the result of one deploy to all set-ups."""
    workstation.start(SETUPS)
    secret = workstation.directory / "secret"
    secret.touch(mode=0o600)
    secret.write_text(SECRET)
    shared = {"cdh_secret_files": {"/etc/shop/secret": str(secret)}}
    # The operator has logged in with a key that the deploy does not have.
    workstation.ssh("-f", "-N", "-o", "ControlPersist=yes", "-i", f"{workstation.directory}/key", "open-master")
    try:
        report = workstation.report("deploy", {name: shared | each.data for name, each in SETUPS.items()}, "--waves=50")
        logins = workstation.hosts["plain-key"].output("grep -c '^Accepted' /root/sshd.log")
        yield Deployed(report, workstation.leftovers(), int(logins))
    finally:
        workstation.ssh("-O", "exit", "open-master")


@pytest.mark.parametrize("name", WORKING)
def test_where_ssh_works_the_package_and_a_secret_arrive(workstation, deployed, name):
    control = workstation.ssh(name, "sudo true", typed=SETUPS[name].typed)
    assert control.returncode == 0, control.stderr
    result, host = deployed.report[name], workstation.hosts[name]
    assert (result["state"], result["before"]) == ("ok", ""), result["reason"]
    assert result["after"] == host.output(f"dpkg-query -W -f '${{Version}}' {NAME}")
    assert host.run("cat /etc/shop/secret").stdout == SECRET
    settings = f"cat /etc/default/{NAME}"
    assert host.output(settings) == workstation.hosts["plain-key"].output(settings)


@pytest.mark.parametrize("name", REFUSED)
def test_where_ssh_refuses_the_deploy_changes_nothing_and_says_why(workstation, deployed, name):
    assert workstation.ssh(name, "sudo true").returncode != 0
    result = deployed.report[name]
    assert SETUPS[name].reason in result["reason"]
    assert SETUPS[name].remedy in result["remedy"]
    assert workstation.hosts[name].run(f"ls -d /etc/shop /var/cache/{NAME}", check=False).stdout == ""


@pytest.mark.parametrize("name", ["unknown-host-key", "strictly-unknown"])
def test_an_unknown_host_key_is_shown_with_its_fingerprint(workstation, deployed, name):
    fingerprint = run(["ssh-keygen", "-lf", f"{workstation.directory}/host.pub"]).stdout.split()[1]
    assert deployed.report[name]["reason"].endswith(f"ED25519 {fingerprint}")


def test_a_deploy_logs_in_once_and_leaves_nothing_behind(deployed):
    assert (deployed.logins, deployed.leftovers) == (1, [])


def test_a_greeting_does_not_make_a_host_differ_nor_enter_its_settings(workstation):
    workstation.start({"later": Setup()})
    host = workstation.hosts["later"]
    workstation.report("deploy", {"later": {}})
    host.run(BASH)
    host.run(f"printf '# caf\\351\\n' >>/etc/default/{NAME}")
    before = host.output_bytes(f"cat /etc/default/{NAME}").splitlines()
    result = workstation.report("deploy", {"later": {"cdh_datacenter": "other"}})["later"]
    assert (result["state"], result["before"]) == ("ok", result["after"]), result["reason"]
    after = host.output_bytes(f"cat /etc/default/{NAME}").splitlines()
    assert set(after) ^ set(before) == {b'DATACENTER="sshd"', b'DATACENTER="other"'}


def test_many_hosts_behind_one_jump_host_are_all_reached(workstation):
    workstation.start({"inside": Setup(sshd="MaxStartups 100", config=SETUPS["jump-host"].config)})
    report = workstation.report("deploy", {f"inside.{number}": {} for number in range(24)}, "--dry")
    assert [each["reason"] for each in report.values() if each["state"] != "planned"] == []


def on_a_terminal(workstation, argv, answers):
    """Run a deploy, type an answer whenever it shows that answer's prompt, and return all that it has shown."""
    ours, its = pty.openpty()
    shown, answered = "", 0
    argv = ["setsid", "--ctty", "--wait", *argv]
    with subprocess.Popen(argv, cwd=ROOT, env=workstation.environment(), stdin=its, stdout=its, stderr=its) as process:
        os.close(its)
        with contextlib.suppress(OSError):
            while select.select([ours], [], [], scaled(60))[0]:
                shown += os.read(ours, 65536).decode(errors="replace")
                for prompt, answer in answers.items():
                    if prompt in shown[answered:]:
                        lines = workstation.processes().values()
                        assert not [line for line in lines if any(each in line for each in answers.values())]
                        os.write(ours, f"{answer}\n".encode())
                        answered = len(shown)
        os.close(ours)
    assert process.returncode == 0, shown
    return shown


def test_each_password_and_passphrase_is_typed_once_and_goes_to_its_own_hosts(workstation):
    gate = workstation.hosts["gate"].address()
    workstation.append("hosts", f"Host asking-gate\nHostName {gate}\nPubkeyAuthentication no\n")
    setups = {
        "typed": Setup(script=ASKING_SUDO, config=f"{NO_KEY}\nProxyJump asking-gate"),
        "locked": Setup(config=SETUPS["passphrase"].config),
    }
    workstation.start(setups)
    answers = {
        f"ops@{gate}'s password:": JUMP_PASSWORD,
        f"ops@{workstation.hosts['typed'].address()}'s password:": PASSWORD,
        "Enter passphrase for key": PASSPHRASE,
        "sudo password for the hosts:": PASSWORD,
    }
    hosts = {f"{name}.{number}": {} for name in setups for number in range(3)}
    shown = on_a_terminal(workstation, workstation.command("deploy", hosts, "--dry"), answers)
    assert [shown.count(prompt) for prompt in answers] == [1, 1, 1, 1], shown
    assert not [answer for answer in answers.values() if answer in shown]
    assert workstation.hosts["typed"].run("grep Failed /root/sshd.log; ls /tmp").stdout == ""


def test_the_operators_own_askpass_answers_once_without_a_terminal(workstation):
    workstation.start({"asking": Setup(config=NO_KEY)})
    (workstation.directory / "asked").write_text("")
    report = workstation.report("deploy", {"asking.1": {}, "asking.2": {}}, "--dry", **workstation.askpass(PASSWORD))
    assert [each["state"] for each in report.values()] == ["planned", "planned"]
    assert len((workstation.directory / "asked").read_text().splitlines()) == 1


@contextlib.contextmanager
def hanging_deploy(workstation, name):
    """Give the process of a deploy that waits for an answer of a host behind the jump host."""
    workstation.start({name: Setup(script=HANGING, config=SETUPS["jump-host"].config)})
    argv = workstation.command("deploy", {name: {}}, "--dry")
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "start_new_session": True}
    with subprocess.Popen(argv, cwd=ROOT, env=workstation.environment(), **options) as process:
        try:
            workstation.hosts[name].wait_until("test -e /run/asked", 60)
            yield process
        finally:
            for number in workstation.processes():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(number, signal.SIGKILL)


def test_nothing_is_left_after_ctrl_c(workstation):
    with hanging_deploy(workstation, "interrupted") as process:
        os.killpg(process.pid, signal.SIGINT)
        output, _ = process.communicate(timeout=scaled(60))
        assert (process.returncode, workstation.leftovers()) == (130, []), output
        assert "Traceback" not in output


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_nothing_is_left_a_minute_after_a_kill(workstation, kill):
    with hanging_deploy(workstation, f"after-{kill.__name__}") as process:
        assert len([line for line in workstation.leftovers() if line.startswith("ssh ")]) == 2
        kill(process.pid, signal.SIGKILL)
        deadline = time.monotonic() + 60
        while workstation.leftovers() and time.monotonic() < deadline:
            time.sleep(0.2)
        assert workstation.leftovers() == []


def test_a_host_that_freezes_behind_a_jump_host_is_reported_with_the_reason_of_ssh(workstation):
    with hanging_deploy(workstation, "frozen") as process:
        workstation.hosts["frozen"].container.pause()
        output, _ = process.communicate(timeout=scaled(60))
        assert "connection lost: Timeout, server" in output
