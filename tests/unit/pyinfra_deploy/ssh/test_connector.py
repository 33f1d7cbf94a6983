"""A command's result is its own output alone, and a host keeps its connection; here, a local shell is the host."""

import io
import os
import signal
from unittest.mock import Mock

import pytest
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import ConnectError
from pyinfra.context import host as current

from pyinfra_deploy.outcome import State
from pyinfra_deploy.remote.questions import Output, ask_script
from pyinfra_deploy.ssh import connections, openssh, paramiko_login
from pyinfra_deploy.ssh import session as sessions
from pyinfra_deploy.ssh.session import ask, session, silent
from pyinfra_deploy.ssh.shell import Shell

NOISE = "echo Welcome; echo Welcome >&2; printf 'no line break'"


@pytest.fixture
def logins(tmp_path, monkeypatch):
    """Give the ssh of each login so far; the login prints a greeting, and finds programs in the test's directory."""
    started = []

    def log_in(_name, _data):
        variables = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        started.append(openssh.Process(["sh", "-c", f"{NOISE}; exec sh"], variables, str(tmp_path / "prompts")))
        shell = Shell(started[-1])
        shell.start(60)
        return shell

    monkeypatch.setattr(openssh, "log_in", log_in)
    monkeypatch.setattr(paramiko_login, "is_needed", lambda _: False)
    monkeypatch.setattr(sessions, "no_root", lambda *_: "")
    yield started
    connections.close_all()
    assert None not in [each.process.returncode for each in started]


@pytest.fixture
def host(logins):
    with session({"web": {}}, silent) as opened:
        yield opened.inventory.hosts["web"]


def result(host, text, **arguments):
    is_ok, output = host.run_shell_command(StringCommand(text), **arguments)
    return is_ok, output.stdout_lines, output.stderr_lines


def install_sudo(directory, script):
    (directory / "sudo").write_text(f"#!/bin/sh\nshift 2\n{script}\n")
    (directory / "sudo").chmod(0o755)


@pytest.mark.parametrize("sudo", [False, True])
@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("true", (True, [], [])),
        ("echo", (True, [""], [])),
        (r"printf 'a\n\nb'; printf c >&2; exit 3", (False, ["a", "", "b"], ["c"])),
        (r"printf '%s\r\n' 'a\\b' # comment", (True, ["a\\\\b\r"], [])),
        ("cat", (True, [], [])),
    ],
)
def test_a_command_has_only_its_own_output(host, tmp_path, sudo, command, expected):
    install_sudo(tmp_path, f'{NOISE}; "$@"; code=$?; {NOISE}; exit $code')
    assert result(host, command, _sudo=sudo) == expected


@pytest.mark.parametrize("script", ["echo 'Ask the security team'", "echo 'Ask the security team' >&2; exit 1"])
def test_a_command_that_sudo_has_not_run_has_failed_with_the_words_of_sudo(host, tmp_path, script):
    install_sudo(tmp_path, script)
    assert result(host, "true", _sudo=True) == (False, [], ["Ask the security team"])


def test_input_that_a_command_leaves_unread_is_not_run(host, tmp_path):
    lines = f"touch {tmp_path}/ran\n" * 20_000
    assert result(host, "exit 1", _stdin=lines) == (False, [], [])
    assert result(host, "cat", _stdin="next") == (True, ["next"], [])
    assert not (tmp_path / "ran").exists()


def test_bytes_that_are_not_utf_8_are_written_back_as_they_were_read(host):
    _, (line,), _ = result(host, r"printf 'caf\351'")
    assert result(host, "od -An -tx1", _stdin=line)[1] == [" 63 61 66 e9 0a"]


@pytest.mark.parametrize("size", [0, 3_000_000])
def test_a_file_arrives_and_returns_unchanged(host, tmp_path, size):
    sent, returned = os.urandom(size), io.BytesIO()
    assert host.put_file(io.BytesIO(sent), f"{tmp_path}/a file")
    assert (tmp_path / "a file").read_bytes() == sent
    assert host.get_file(f"{tmp_path}/a file", returned)
    assert returned.getvalue() == sent


def test_a_failed_upload_has_its_reason(host):
    assert not host.put_file(io.BytesIO(bytes(1_000_000)), "/dev/full")
    assert "No space left on device" in sessions.complaint_of(host)


def test_the_command_after_a_timeout_gets_its_own_answer(host, logins):
    with pytest.raises(TimeoutError):
        result(host, "sleep 60; echo late", _timeout=0.1)
    assert (result(host, "echo next"), len(logins)) == ((True, ["next"], []), 2)


def asked(command, monkeypatch):
    monkeypatch.setattr(Output, "command", lambda self, program, arguments: command)  # noqa: ARG005
    answers, faults = ask({"web": {}, "db": {}}, lambda: "\n".join(ask_script("any.sh")))
    return answers, {(fault.state, fault.reason) for fault in faults}


def test_a_fact_whose_command_fails_is_unknown_and_not_empty(logins, monkeypatch):
    reason = "the state of the host is unknown: cat: Input/output error"
    assert asked("echo 'cat: Input/output error' >&2; exit 1", monkeypatch) == ({}, {(State.FAILED, reason)})


def test_a_lost_connection_has_the_last_words_of_ssh(logins, monkeypatch):
    fault = (State.UNREACHABLE, "connection lost: Connection closed by remote host")
    assert asked("echo half; echo 'Connection closed by remote host' >&2; kill 0", monkeypatch) == ({}, {fault})


@pytest.mark.parametrize(("number", "count"), [(0, 1), (signal.SIGKILL, 2), (signal.SIGSTOP, 2)])
def test_a_second_question_logs_in_again_only_if_the_connection_is_dead(logins, monkeypatch, number, count):
    if number == signal.SIGSTOP:
        monkeypatch.setattr(connections, "ANSWER_SECONDS", 0.1)
        monkeypatch.setattr(openssh, "END_SECONDS", 0.1)
    ask({"web": {}}, lambda *_: "first", silent)
    logins[0].signal(number)
    answers, _ = ask({"web": {}}, lambda: result(current, "echo second"), silent)
    assert (answers, len(logins)) == ({"web": (True, ["second"], [])}, count)


def test_an_early_login_runs_beside_another_hosts_question_and_is_not_repeated(logins):
    sessions.begin_logins({"web": {}, "db": {}})
    ask({"web": {}}, lambda *_: None, silent)
    assert len(logins) == 2
    answers, _ = ask({"db": {}}, lambda: result(current, "echo here"), silent)
    assert (answers, len(logins)) == ({"db": (True, ["here"], [])}, 2)


def test_an_early_login_that_fails_is_the_fault_of_the_first_question(logins, monkeypatch):
    log_in = Mock(side_effect=ConnectError("no route"))
    monkeypatch.setattr(openssh, "log_in", log_in)
    sessions.begin_logins({"web": {}})
    _, (fault,) = ask({"web": {}}, lambda *_: None, silent)
    assert (fault.state, fault.reason, log_in.call_count) == (State.UNREACHABLE, "no route", 1)
