"""Commands through a test host's open shell behave as with `docker exec`."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from consul_docker_host.testbed.images import execute
from consul_docker_host.testbed.lab import reboot
from consul_docker_host.testbed.shell import run_in

pytestmark = pytest.mark.only_on("debian-13")


@pytest.fixture(scope="module")
def host(lab, base):
    with lab.host(base, name="shell") as running:
        yield running


@pytest.mark.parametrize(
    "command",
    [
        pytest.param("printf out; printf error >&2; exit 3", id="no-newline"),
        pytest.param("head -c 3000000 /usr/lib/*/systemd/libsystemd-shared*; seq 99999 >&2", id="large-binary"),
        pytest.param("cat; echo \"it's {read}\"\necho '%s'", id="input-and-quotes"),
        pytest.param("echo before; kill -9 $$", id="killed"),
        pytest.param(
            "ls /proc/self/fd; grep -E '^(Cap|Sec|SigIgn|SigBlk)' /proc/self/status; env | sort", id="process"
        ),
    ],
)
def test_code_and_streams_equal_those_of_docker_exec(host, command):
    argv = ["sh", "-c", command]
    assert run_in(host.container, argv, seconds=60) == execute(host.container, argv)


def test_a_program_in_the_background_does_not_write_into_a_later_answer(host):
    assert host.output("(until [ -e /run/go ]; do sleep 0.1; done; echo late) & echo first") == "first"
    assert host.output("touch /run/go; sleep 0.5; echo second") == "second"


def test_commands_of_two_threads_run_at_the_same_time(host):
    host.run("mkfifo /run/pipe")
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(host.output, ["cat /run/pipe", "echo met >/run/pipe"])) == ["met", ""]


def test_a_host_answers_after_a_reboot(host):
    host.run("touch /run/before")
    reboot(host)
    assert not host.file("/run/before").exists
