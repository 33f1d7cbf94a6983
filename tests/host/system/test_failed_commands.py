"""A command that has failed says nothing about the host."""

import pytest

from host_program.system import changes, docker, queries, systemd
from host_program.system.process import TIMED_OUT, Done
from tests.host.conftest import COMMAND, needs_root
from tests.host.firewall.common import BRIDGE, GUARD, attach
from tests.host.wires import make_network

FAILED = [Done(1, "", "Connection refused"), Done(TIMED_OUT, "", "")]

BROKEN_IP = 'echo "Cannot open netlink socket: Too many open files" >&2; exit 1'
REASON = "ip gives no answer (Cannot open netlink socket: Too many open files)"


@pytest.mark.parametrize(("done", "is_up"), [*((each, True) for each in FAILED), (Done(3, "inactive\n", ""), False)])
def test_a_restart_is_not_left_out_because_systemd_does_not_answer(monkeypatch, done, is_up):
    monkeypatch.setattr(queries, "run", lambda *_, **__: done)
    assert systemd.is_up("consul.service") == is_up


@pytest.mark.parametrize(("done", "running"), [*((each, None) for each in FAILED), (Done(0, "", ""), [])])
def test_the_containers_are_unknown_if_docker_does_not_list_them(monkeypatch, done, running):
    monkeypatch.setattr(docker, "may_ask", lambda: True)
    monkeypatch.setattr(docker, "run", lambda *_, **__: done)
    assert docker.describe_running() == running


@pytest.mark.parametrize(
    ("ask", "done", "is_changed"),
    [
        *((ask, each, False) for ask in (systemd.show, systemd.has_job, systemd.is_up) for each in FAILED),
        (systemd.is_enabled, Done(TIMED_OUT, "", ""), False),
        (systemd.is_active, Done(-9, "", ""), False),
        (systemd.is_active, Done(1, "", "Failed to connect to bus: No such file or directory"), False),
        (systemd.is_enabled, Done(1, "", "Failed to get unit file state for a.service: Connection timed out"), False),
        (systemd.is_active, Done(3, "", ""), True),
        (systemd.is_enabled, Done(1, "", "No such file or directory"), True),
        (systemd.is_up, Done(3, "inactive\n", ""), True),
        (systemd.show, Done(1, "", "System has not been booted with systemd as init system (PID 1)."), True),
    ],
)
def test_no_change_rests_on_a_question_that_systemd_has_not_answered(monkeypatch, ask, done, is_changed):
    monkeypatch.setattr(queries, "run", lambda *_, **__: done)
    made = []

    def planned():
        yield changes.Change("consul", "first", lambda: made.append("first"))
        ask("consul.service")
        yield changes.Change("consul", "second", lambda: made.append("second"))

    assert changes.execute(queries.if_answered(planned())) == is_changed
    assert made == (["first", "second"] if is_changed else ["first"])


@pytest.mark.parametrize("arguments", [("apply",), ("render-consul", "--now")])
def test_consul_keeps_its_address_while_ip_fails(host, arguments):
    rendered = host.root / "run/consul-docker-host/consul.d"
    host.configure("HOST_INTERFACE=eth0\n")
    host.replace("ip", 'case "$*" in *"address show"*) echo "2: eth0 inet 10.7.0.5/16" ;; esac')
    host.call(COMMAND, "apply")
    before = {path: path.read_text() for path in rendered.iterdir()}
    assert any("10.7.0.5" in text for text in before.values())
    host.replace("ip", BROKEN_IP)
    assert REASON in host.call(COMMAND, "plan").stdout
    done = host.call(COMMAND, *arguments, code=None)
    assert (done.returncode != 0, REASON in done.stderr) == (True, True)
    assert {path: path.read_text() for path in rendered.iterdir()} == before


@needs_root
def test_the_guard_keeps_its_bridges_while_ip_fails_but_is_never_left_out(host):
    with make_network() as network:
        rules = ["ip", "netns", "exec", network.host, "nft", "list", "ruleset"]
        attach(network, BRIDGE)
        guard = ["nsenter", f"--net=/run/netns/{network.host}", str(host.root / GUARD)]
        host.replace("ip", BROKEN_IP)
        host.run([*guard, "up"])
        (host.fakes / "ip").unlink()
        assert "169.254.1.1" in host.run(rules).stdout
        host.run([*guard, "heal"])
        host.replace("ip", BROKEN_IP)
        assert REASON in host.run([*guard, "heal"], check=False).stderr
        (host.fakes / "ip").unlink()
        assert BRIDGE in host.run(rules).stdout


def test_the_status_does_not_call_the_address_missing_while_ip_fails(healthy):
    healthy.host.replace("ss", "")
    healthy.host.replace("ip", BROKEN_IP)
    assert "not available: ip does not answer" in healthy.host.call(COMMAND, "status", code=None).stdout
