"""`set` and `unset` validate everything first, write the settings file, and apply it."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from host_program.cli import main
from host_program.settings import load_host
from tests.host.conftest import COMMAND, SCRIPTS
from tests.host.consul.test_secret_files import KEY, TOKEN

FILE = "etc/default/consul-docker-host"


@pytest.fixture
def command(host, monkeypatch, capsys):
    """Give a function that runs the command in this process, and returns its exit code and its messages."""
    monkeypatch.setenv("CONSUL_DOCKER_HOST_ROOT", str(host.root))
    monkeypatch.setattr("os.execv", lambda *_: pytest.fail("apply has run"))
    return lambda *words: (main(list(words)), capsys.readouterr().err)


def test_the_file_is_written_and_then_applied(host):
    host.put(f"{SCRIPTS}/apply", f'#!/bin/sh\necho "$#"; grep ^[A-Z] {FILE}; exit 7\n', mode=0o755)
    (host.root / FILE).chmod(0o640)
    template = host.read(FILE)

    done = host.call(COMMAND, "set", "role=Server", "RETRY_JOIN=10.0.0.1,10.0.0.2", "OPEN_GOSSIP=yes", code=7)

    assert done.stdout == '0\nRETRY_JOIN="10.0.0.1 10.0.0.2"\nROLE=server\nOPEN_GOSSIP=yes\n'
    assert "\n#ROLE=\nROLE=server\n" in host.read(FILE)
    assert (host.root / FILE).stat().st_mode & 0o777 == 0o640
    host.call(COMMAND, "unset", "ROLE", "retry_join", "OPEN_GOSSIP", "ACL", code=7)
    assert host.read(FILE) == template


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (["set"], "required: [--no-apply] KEY=VALUE..."),
        (["set", "--now", "ROLE=server"], 'set: does not take "--now"'),
        (["set", "ROLE=server", "ACL=on", "HOST_IP=x"], 'must be off, allow or deny\nconsul-docker-host: HOST_IP: "x"'),
        (["set", "RETRY-JOIN=a"], "did you mean RETRY_JOIN?"),
        (["set", "RETRY_JOIN=a", "b"], '"b" is not KEY=VALUE; put a value with spaces in quotes'),
        (["set", "RETRY_JOIN=a", "RETRY_JOIN=b"], "RETRY_JOIN is given twice"),
        (["set", "NODE_NAME=a\nACL=off"], "cannot be printed"),
        (["set", "CA_FILE=/a\\"], "cannot hold these quotes or backslashes"),
        (["set", "GOSSIP_KEY_FILE=/none"], "GOSSIP_KEY_FILE: /none does not exist"),
        (["set", "CA_FILE=/none"], "go together"),
        (["set", f"GOSSIP_KEY_FILE={KEY}"], "must be an absolute path"),
        (["set", f"GOSSIP_KEY_FILE=/{KEY[1:]}"], "must be the path of a file, not the key itself"),
        (["set", KEY, TOKEN, f"ACL={TOKEN}"], "an argument is not KEY=VALUE"),
        (["unset", "ROLE=server"], "unset takes keys without values"),
        (["unset", "ROLLE"], "did you mean ROLE?"),
    ],
)
def test_a_mistake_changes_nothing_and_shows_no_secret(host, command, words, reason):
    before = host.read(FILE)
    code, output = command(*words)
    assert (code, host.read(FILE)) == (3, before)
    assert reason in output
    assert KEY[1:-1] not in output
    assert TOKEN not in output


def test_without_apply_the_settings_file_and_a_secret_may_be_missing(host, command):
    (host.root / FILE).unlink()
    assert command("set", "--no-apply", "GOSSIP_KEY_FILE=/later") == (0, "")
    assert "#GOSSIP_KEY_FILE=\nGOSSIP_KEY_FILE=/later\n" in host.read(FILE)


def test_a_wrong_line_is_replaced_or_removed(host, command):
    host.configure("ACL=on\nRetry-Joins=a\n")
    assert command("set", "ACL=deny", "--no-apply") == command("unset", "--no-apply", "RETRY-JOINS") == (0, "")
    assert host.read(FILE) == "ACL=deny\n"


def test_a_protection_in_the_middle_of_a_line_is_not_dropped(host, command):
    host.configure("RETRY_JOIN=10.0.0.1ACL=deny\n")
    code, output = command("set", "RETRY_JOIN=a")
    assert (code, host.read(FILE)) == (1, "RETRY_JOIN=10.0.0.1ACL=deny\n")
    assert ":1: this line also has ACL=" in output


def test_a_password_makes_the_file_private(host, command):
    code, output = command("set", "--no-apply", "RETRY_JOIN=provider=os password=hunter2", "OPEN_GOSSIP=yes")
    assert (code, (host.root / FILE).stat().st_mode & 0o777, "hunter2" in output) == (0, 0o600, False)


def test_of_several_commands_at_once_none_is_lost(host):
    pairs = {"DISPOSABLE": "yes", "ACL": "deny", "NODE_NAME": "a", "DATACENTER": "b", "BRIDGES": "c"}
    with ThreadPoolExecutor(len(pairs)) as pool:
        list(pool.map(lambda key: host.call(COMMAND, "set", "--no-apply", f"{key}={pairs[key]}"), pairs))
    assert load_host(str(host.root)).values.items() >= pairs.items()
