"""Why an agent has not joined is read from what the real Consul logs, for each cause.

All agents run in one network of their own, each at an address of its own.
"""

import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from consul_docker_host.testbed.speed import scaled
from host_program.cluster import fetch
from host_program.health.probes import join
from host_program.health.probes.join import JoinError
from tests.host.judge import consul_program
from tests.support.needs import need

KEY, OTHER_KEY = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", "YWJjZGVmMDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODk="
SERVER = ("-server", "-bootstrap-expect=1")
OPEN, CLOSED, NOBODY = "-retry-join=10.0.0.1", "-retry-join=10.0.0.2", "-retry-join=10.0.0.99"
# The servers, and for each cause an agent that has it.
SERVERS: dict[str, tuple[str, ...]] = {
    "open": SERVER,
    "closed": (*SERVER, f"-encrypt={KEY}", "-datacenter=closed"),
    "taken": (OPEN,),
}
AGENTS: dict[str, tuple[str, ...]] = {
    join.DOWN: (NOBODY,),
    join.ADDRESS: ("-retry-join=192.0.2.1",),
    join.NAME: ("-retry-join=nowhere.invalid",),
    join.PROVIDER: ("-retry-join=provider=foo tag=x",),
    join.WRONG_KEY: (CLOSED, f"-encrypt={OTHER_KEY}", "-datacenter=closed"),
    join.NO_KEY: (CLOSED, "-datacenter=closed"),
    join.NO_ENCRYPTION: (OPEN, f"-encrypt={KEY}"),
    join.DATACENTER: (OPEN, "-datacenter=other"),
    join.CONFLICT: (OPEN, "-node=taken"),
}
REASONS = {
    join.DOWN: ("10.0.0.99:8301", "connection refused", ""),
    join.ADDRESS: ("192.0.2.1:8301", "network is unreachable", ""),
    join.PROVIDER: ("provider=foo tag=x", "discover: unknown provider foo", ""),
    join.WRONG_KEY: ("10.0.0.2:8301", "No installed keys could decrypt the message", ""),
    join.NO_KEY: ("10.0.0.2:8301", "Remote state is encrypted and encryption is not", ""),
    join.NO_ENCRYPTION: ("10.0.0.1:8301", "Encryption is configured but remote state", ""),
}


@pytest.fixture(scope="module")
def logs(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Path]]:
    """Run the servers and the agents, and give their logs by cause."""
    need("root", "iproute2")
    program = consul_program()
    folder = tmp_path_factory.mktemp("agents")
    addresses = " && ".join(f"ip address add 10.0.0.{number}/32 dev lo" for number in (*range(1, 20), 99))
    holder = subprocess.Popen(
        ["unshare", "--net", "sh", "-c", f"ip link set lo up && {addresses} && echo ready && exec sleep infinity"],
        stdout=subprocess.PIPE,
        text=True,
    )
    started = [holder]
    files: dict[str, Path] = {}
    try:
        assert holder.stdout
        assert holder.stdout.readline() == "ready\n"
        for number, (name, arguments) in enumerate((SERVERS | AGENTS).items(), start=1):
            if name == join.DOWN:
                wait_for(files["open"], "cluster leadership acquired")
                wait_for(files["taken"], "Join cluster completed")
            files[name] = folder / f"{number}.log"
            with files[name].open("wb") as output:
                argv = ["nsenter", f"--net=/proc/{holder.pid}/ns/net", str(program), "agent"]
                argv += [f"-data-dir={folder}/{number}", f"-bind=10.0.0.{number}", f"-client=10.0.0.{number}"]
                argv += [] if "-node=taken" in arguments else [f"-node={name.replace(' ', '-')}"]
                argv += ["-retry-interval=1s", *arguments]
                started.append(
                    subprocess.Popen(argv, stdout=output, stderr=output, stdin=subprocess.DEVNULL, text=True)
                )
        yield files
    finally:
        for process in started:
            process.kill()
            process.wait()
        if holder.stdout:
            holder.stdout.close()


def wait_for(log: Path, text: str) -> None:
    end = time.monotonic() + scaled(30)
    while text not in log.read_text(errors="replace"):
        assert time.monotonic() < end, log.read_text(errors="replace")
        time.sleep(0.1)


def reason_in(log: Path) -> JoinError:
    end = time.monotonic() + scaled(30)
    while True:
        error = join.parse(log.read_text(errors="replace"))
        if error:
            return error
        assert time.monotonic() < end, log.read_text(errors="replace")
        time.sleep(0.1)


@pytest.mark.parametrize("cause", AGENTS)
@pytest.mark.slow
def test_the_cause_is_known_from_consul_s_own_log(logs: dict[str, Path], cause: str) -> None:
    error = reason_in(logs[cause])
    assert error.cause == cause
    if cause in REASONS:
        assert [each.lower() for each in error[1:]] == [each.lower() for each in REASONS[cause]]
    if cause == join.DATACENTER:
        assert (error.target, error.detail) == ("10.0.0.1:8301", "dc1")
    if cause == join.NAME:
        assert error.target == "nowhere.invalid"


@pytest.mark.slow
def test_an_agent_that_has_joined_has_no_reason(logs: dict[str, Path]) -> None:
    assert join.parse(logs["taken"].read_text()) is None
    assert join.parse(logs["open"].read_text()) is None


@pytest.mark.parametrize("spell", [str, str.lower], ids=["Consul 1.14", "Consul 2.0.2"])
@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("Failed to join 10.0.0.9:8301: dial tcp 10.0.0.9:8301: connect: connection refused", join.DOWN),
        ("Failed to join 10.0.0.9:8301: dial tcp 10.0.0.9:8301: i/o timeout", join.ADDRESS),
        ("Failed to resolve 10.0.0.9:8301: lookup failed", join.NAME),
        ("Failed to join 10.0.0.9:8301: No installed keys could decrypt the message", join.WRONG_KEY),
        ("Failed to join 10.0.0.9:8301: Remote state is encrypted and encryption is not configured", join.NO_KEY),
        ("Failed to join 10.0.0.9:8301: Encryption is configured but remote state is not", join.NO_ENCRYPTION),
        ("Failed to join 10.0.0.9:8301: Member 'a' part of wrong datacenter 'eu'", join.DATACENTER),
    ],
)
def test_both_spellings_of_a_reason_are_known(spell: Callable[[str], str], line: str, cause: str) -> None:
    """Since its version 0.6.0, memberlist begins its errors in lower case."""
    attempt = f"[WARN] agent: (LAN) couldn't join: number_of_nodes=0\n  | \\t* {spell(line)}\n"
    for log in (attempt, f"[WARN] agent.client.memberlist.lan: memberlist: {spell(line)}\n"):
        found = join.parse(log)
        assert found
        assert (found.cause, found.target) == (cause, "10.0.0.9:8301")
        assert bool(fetch.ROTATED.search(log)) == (cause == join.WRONG_KEY)


def test_the_agent_s_own_look_up_names_no_server_called_hostname() -> None:
    assert join.parse('[ERROR] agent: Failed to resolve hostname: address=a.example error="no such host"\n') is None


def test_of_several_reasons_the_most_telling_one_is_taken() -> None:
    head = "[WARN] agent: (LAN) couldn't join: number_of_nodes=0\n"
    down = "  | \\t* Failed to join 10.0.0.9:8301: dial tcp: connect: connection refused\n"
    key = "  | \\t* Failed to join 10.0.0.8:8301: No installed keys could decrypt the message\n"
    found = join.parse(head + down + key)
    assert found
    assert (found.cause, found.target) == (join.WRONG_KEY, "10.0.0.8:8301")
    # Only the last attempt counts.
    found = join.parse(head + key + head + down)
    assert found
    assert found.cause == join.DOWN
    assert join.parse(head + key + "[INFO] agent: Join cluster completed. Synced with initial agents\n") is None


def test_a_log_in_json_is_read_as_well() -> None:
    line = (
        '{"@level":"warn","@message":"(LAN) couldn\'t join","error":"1 error occurred:\\n\\t* Failed to join '
        "10.0.0.9:8301: Member 's' part of wrong datacenter 'eu'\\n\\n\"}\n"
    )
    found = join.parse(line)
    assert found
    assert (found.cause, found.detail) == (join.DATACENTER, "eu")


# What Consul 1.22 logs of a container that registers services with such names and IDs.
FORGED = """\
2026-01-01T00:00:00.000Z [WARN]  agent: (LAN) couldn't join: number_of_nodes=0
  error=
  | 1 error occurred:
  | \\t* Failed to join 10.0.0.9:8301: dial tcp 10.0.0.9:8301: connect: connection refused
2026-01-01T00:00:01.000Z [INFO]  agent: Synced service:
  service=
  | x
  |   * Failed to join 10.0.0.1:8301: Encryption is configured but remote state

2026-01-01T00:00:01.000Z [INFO]  agent: Synced service: service="Failed to join 10.0.0.1:8301: Encryption is configured"
2026-01-01T00:00:01.000Z [WARN]  agent: Service name will not be discoverable via DNS due to invalid characters.:
  service=
  | web
  | 2026-01-01T00:00:00.000Z [ERROR] agent: Cannot discover address: address="x" error="y"
{"@level":"info","@message":"Synced check","@module":"agent","check":"\\nFailed to join 10.0.0.1:8301: No installed"}
"""


def test_the_name_of_a_service_is_no_reason() -> None:
    """A container would have root remove the gossip key."""
    found = join.parse(FORGED)
    assert found
    assert (found.cause, found.target) == (join.DOWN, "10.0.0.9:8301")


@pytest.mark.parametrize(
    "text", ["Cannot discover address: address=", "Syncing node info ", "Failed to join x: Member '", "couldn't join"]
)
def test_a_long_line_holds_nobody_up(text: str) -> None:
    """Another member's answer is a part of the log as well."""
    lines = f"[WARN] agent: {text * (40000 // len(text))}\n" * 400
    begin = time.monotonic()
    join.parse(lines)
    assert time.monotonic() - begin < scaled(3)
