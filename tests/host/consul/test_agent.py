"""The agent as a container: how it is started, what it waits for, and that the other scripts speak of its unit."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.host.conftest import SCRIPTS, FakeHost, needs_root, render
from tests.host.inplace import calls_of, run_in_place

pytestmark = pytest.mark.slow

UNIT = "consul-docker-host-agent.service"
IMAGE = "hashicorp/consul:1.22.7"
NAME = "consul-docker-host-agent"


@pytest.fixture
def host(tmp_path: Path) -> Iterator[FakeHost]:
    (tmp_path / "fakes").mkdir()
    made = FakeHost(root=render(tmp_path / "root", '[consul]\nrun = "container"\n'), fakes=tmp_path / "fakes")
    state = made.root / "var/lib/consul-docker-host"
    numbers = '"-u consul") echo 990 ;; "-g consul") echo 991 ;; *) echo 0 ;; esac'
    made.fake("id", f'case "$*" in consul) [ -e {state}/user-made ] ;; {numbers}')
    for name in ("useradd", "chown", "sleep"):
        made.fake(name)
    made.fake("systemctl", "exit 3")
    made.fake("ip", "echo '192.0.2.1 via 10.0.0.1 dev eth0 src 10.1.2.3 uid 0'")
    yield made
    made.fail_on_unknown_questions()


def docker_runs(calls: Path) -> list[str]:
    return [line for line in calls.read_text().splitlines() if line.startswith("run ")]


def test_the_agent_has_no_right_that_it_does_not_need(host: FakeHost) -> None:
    calls = host.fake("docker")

    host.script("agent", "run")

    (line,) = docker_runs(calls)
    words = line.split()
    assert words[words.index("--name") + 1] == NAME
    for words_needed in (
        "--net=host",
        "--user 990:991",
        "--read-only",
        "--cap-drop ALL",
        "--security-opt no-new-privileges",
        "--log-driver none",
    ):
        assert f" {words_needed} " in line
    mounted = {words[at + 1] for at, word in enumerate(words) if word == "--volume"}
    root, run = host.root, host.root / "run/consul-docker-host"
    data = root / "var/lib/consul-docker-host/consul"
    folders = {f"{run}/{name}:{run}/{name}:ro" for name in ("base.d", "consul.d", "tls")} | {f"{data}:{data}"}
    assert mounted == {f"{root}/etc/consul.d:/etc/consul.d:ro", *folders}
    assert line.endswith(
        f"{IMAGE} agent -bind=10.1.2.3 -data-dir={data} -config-dir={run}/base.d -config-dir=/etc/consul.d"
        f" -config-dir={run}/consul.d"
    )
    assert data.stat().st_mode & 0o777 == 0o750
    assert (run / "base.d/host.json").exists()


@pytest.mark.parametrize("address", ["10.9.9.9", "fd00::9"])
def test_the_host_s_own_address_comes_first(host, address):
    calls = host.fake("docker")
    host.configure(f"HOST_IP={address}\n")
    host.script("agent", "run")
    assert f" -bind={address} " in docker_runs(calls)[0]


@pytest.mark.parametrize(("listed", "wanted"), [("2: eth0 inet 10.1.2.3/24", "10.1.2.3"), ("", "10.4.4.4")])
def test_the_agent_keeps_its_address_while_the_host_has_it(host, listed, wanted):
    calls = host.fake("docker")
    host.script("agent", "run")
    route = "192.0.2.1 via 10.4.4.1 dev eth1 src 10.4.4.4 uid 0"
    host.fake("ip", f'case "$*" in *route*) echo "{route}" ;; *) echo "{listed}" ;; esac')
    host.script("agent", "run")
    assert f" -bind={wanted} " in docker_runs(calls)[1]


@pytest.mark.parametrize(("lines", "wanted"), [("", "10.1.2.3"), ("HOST_IP=10.9.9.9\n", "10.9.9.9")])
def test_without_python_the_agent_has_its_last_address(host, lines, wanted):
    calls = host.fake("docker")
    host.configure(lines)
    host.script("agent", "run")
    host.replace("python3", "exit 1")
    host.script("agent", "run")
    assert f" -bind={wanted} " in docker_runs(calls)[1]


def test_the_agents_user_is_made_once(host: FakeHost) -> None:
    host.fake("docker")
    record = host.fake("useradd")
    host.script("agent", "run")
    host.script("agent", "run")
    (made,) = record.read_text().splitlines()
    assert made.startswith("--system --user-group")
    assert made.endswith(" consul")


def test_the_agent_waits_for_its_image_with_a_backoff(host: FakeHost) -> None:
    pauses = host.fake("sleep")
    calls = host.fake(
        "docker",
        'count=$(grep -c "^pull" "$0.calls")\n'
        'case $1 in image) [ "$count" -ge 3 ] ;; pull) [ "$count" -ge 3 ] ;; *) exit 0 ;; esac',
    )
    host.configure("CONSUL_IMAGE=own/consul:1.21.0\n")
    host.script("agent", "run")
    assert pauses.read_text().split() == ["2", "4"]
    assert "pull --quiet own/consul:1.21.0" in calls.read_text()
    assert " own/consul:1.21.0 agent " in docker_runs(calls)[0]


def test_an_image_is_downloaded_by_its_digest(host: FakeHost) -> None:
    """Whoever moves a tag on the registry gives hosts another program. A file with an image has no digest."""
    digest = re.findall(r"^CONSUL_IMAGE=(.*)", host.read("usr/lib/consul-docker-host/defaults"), re.MULTILINE)[0]
    name, _, content = digest.partition("@")
    calls = host.fake("docker", f"case $* in 'image inspect {name}') [ -e {host.root}/loaded ] ;; esac")
    host.script("agent", "run")
    first = calls.read_text().splitlines()
    assert first[first.index(f"pull --quiet {digest}") + 1] == f"tag hashicorp/consul@{content} {name}"
    assert f" --entrypoint consul {name} agent " in docker_runs(calls)[0]

    host.write("loaded", "")
    calls.unlink()
    host.script("agent", "run")
    assert "pull" not in calls.read_text()
    assert f" --entrypoint consul {name} agent " in docker_runs(calls)[0]


def test_a_stopped_docker_is_waited_for_and_not_asked(host: FakeHost) -> None:
    host.fake("systemctl", "case $1 in show) echo LoadState=loaded ;; esac; exit 3")
    host.fake("sleep", '[ "$(grep -c "" "$0.calls")" -lt 3 ] || kill $PPID')
    calls = host.fake("docker")
    host.script("agent", "run", code=None)
    # A stopped Docker would be started by the question.
    assert not calls.exists()


def test_settings_that_are_not_whole_start_nothing(host: FakeHost) -> None:
    calls = host.fake("docker")
    host.configure("GOSSIP_KEY_FILE=/etc/none\n")
    output = host.script("agent", "run", code=78).stderr
    assert "GOSSIP_KEY_FILE: /etc/none does not exist" in output
    assert docker_runs(calls) == []


def test_a_reload_reaches_the_container(host: FakeHost) -> None:
    calls = host.fake("docker")
    host.script("agent", "reload")
    assert calls.read_text() == f"kill --signal HUP {NAME}\n"


@needs_root
def test_an_agent_of_another_package_is_not_fought(host: FakeHost) -> None:
    host.fake("systemctl", 'case "$*" in "--quiet is-active consul.service") exit 0 ;; esac; exit 3')
    host.fake("sleep", "kill $PPID")
    calls = host.fake("docker")
    output = run_in_place(host, "/usr/lib/consul-docker-host/agent run 2>&1 || :").stdout
    assert "systemctl disable --now consul" in output
    assert not calls.exists()


@needs_root
def test_an_apply_restarts_the_container_and_no_other_agent(host: FakeHost) -> None:
    record = host.fake("systemctl", "case $1 in is-active) echo active ;; esac")
    host.fake("docker")
    change = "echo CONSUL_IMAGE=own/consul:1.21.0 >>/etc/default/consul-docker-host"
    run_in_place(host, f"consul-docker-host apply; {change}; consul-docker-host apply; consul-docker-host apply")
    restarts = calls_of(record, "try-restart")
    assert len([line for line in restarts if line.endswith(f" {UNIT}")]) == 2
    assert [line for line in restarts if line.endswith(" consul.service")] == []


def test_the_check_does_not_ask_for_a_package(host: FakeHost) -> None:
    for name in ("curl", "pidof", "docker", "getent", "bash"):
        host.replace(name, "exit 1")
    output = host.call("usr/bin/consul-docker-host", "check", code=2).stdout
    assert f"systemctl restart {UNIT}" in output
    assert "install consul" not in output


def test_the_tree_has_no_word_for_the_other_way(host: FakeHost) -> None:
    system = host.root / "usr/lib/systemd/system"
    assert UNIT in (system / "consul-docker-host.target").read_text()
    assert not (system / "consul.service.d").exists()
    assert UNIT in (system / "docker.service.d/51-consul-docker-host-agent.conf").read_text()
    assert (host.root / SCRIPTS / "agent").exists()
