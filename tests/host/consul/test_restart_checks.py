"""Consul is restarted by the package manager only if that takes nothing away; Consul itself judges what it would read.

What the agent answers is read from the host's folder of data; `consul validate` is the real one.
"""

import json
import os
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from host_program import restarts, state
from host_program.consul import api
from host_program.consul.config import agent_config, effective, endpoints
from host_program.consul.restarting import outdated, restart_checks
from host_program.consul.restarting.restart_checks import Verdict
from host_program.settings import FILE, Host, load_host
from host_program.state import CONSUL_RESTART
from host_program.system import sockets
from host_program.system.output import Failure
from tests.host.conftest import FakeHost
from tests.host.healthy import HealthyHost, in_process, units
from tests.host.judge import consul_program
from tests.host.layouts import UNIT, unit

BELOW, ABOVE = (f"-config-dir={layer}" for layer in agent_config.LAYERS)
CLIENT = '{"Config": {"Server": false, "NodeName": "a", "Datacenter": "dc1"}, "Member": {"Addr": "10.0.0.5"}}'
SERVER = CLIENT.replace("false", "true")
PEERS = '["10.0.0.1:8300", "[2001:db8::2]:8300"]'
SITE = "etc/consul.d/site.hcl"
LOST = ["10.0.0.1", "2001:db8::2"]


@pytest.fixture
def consul() -> Path:
    return consul_program()


def mistake_of(host: FakeHost, command: str, site: str) -> str:
    """Return why Consul could not start with this command and file."""
    for path in (host.root / "etc/consul.d").glob("*"):
        path.unlink()
    host.write(SITE, site)
    host.write(UNIT, unit(command))
    for layer in agent_config.LAYERS:
        (host.root / layer.lstrip("/")).mkdir(parents=True, exist_ok=True)
    known = load_host(str(host.root))
    return restart_checks.find_mistake(known, agent_config.read(known))


# Each file is valid only with what the command sets.
NEEDED = {
    "-server": ("bootstrap_expect = 3", "requires 'server = true'"),
    "-server=true -bootstrap-expect 1": ("bootstrap_expect = 3", "requires 'server = true'"),
    "-bind=127.0.0.1": ('bind_addr = "{{ GetInterfaceIP \\"none\\" }}"', "bind_addr"),
    "-hcl server=true -hcl=ports{server=8399}": ("bootstrap_expect = 3", "requires 'server = true'"),
}


def test_a_data_directory_of_the_command_is_validated(host: FakeHost, consul: Path) -> None:
    site, command = 'advertise_addr = "10.0.0.5"\n', f"{consul} agent -config-dir=/etc/consul.d"
    assert mistake_of(host, command, site) == "data_dir cannot be empty"
    assert mistake_of(host, f"{command} -data-dir=/opt/consul", site) == ""


@pytest.mark.parametrize("flags", NEEDED)
def test_what_the_command_sets_is_validated_with_its_files(host: FakeHost, consul: Path, flags: str) -> None:
    site, refusal = NEEDED[flags]
    site = f'{site}\nadvertise_addr = "10.0.0.5"\ndata_dir = "/opt/consul"\n'
    common = f"{consul} agent -config-dir=/etc/consul.d -node=a"
    assert refusal in mistake_of(host, common, site)
    assert mistake_of(host, f"{common} {flags}", site) == ""


def test_what_the_command_sets_wrongly_is_found(host: FakeHost, consul: Path) -> None:
    site = 'bind_addr = "127.0.0.1"\ndata_dir = "/opt/consul"\n'
    command = f"{consul} agent -config-dir=/etc/consul.d -bootstrap-expect=3"
    assert "requires 'server = true'" in mistake_of(host, command, site)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pause", "mistake"),
    [("exec sleep 5.5", ""), ("exec sleep 30", "consul validate did not end within 6 s")],
)
def test_a_slow_machine_s_validation_is_awaited(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch, pause: str, mistake: str
) -> None:
    """An emulated machine needs ten times as long as a real one."""
    host.replace("consul", pause)
    monkeypatch.setenv("PATH", f"{host.fakes}:{os.environ['PATH']}")
    if mistake:
        monkeypatch.setattr(restart_checks, "VALIDATION_SECONDS", 6.0)
    assert mistake_of(host, "consul agent -config-dir=/etc/consul.d", "") == mistake


def test_what_the_command_sets_is_private_while_it_is_validated(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    record = host.replace("consul", f'for file; do ls -l "$file" >>{host.root}/seen 2>/dev/null; done; exit 0')
    monkeypatch.setenv("PATH", f"{host.fakes}:{os.environ['PATH']}")
    assert mistake_of(host, "consul agent -config-dir=/etc/consul.d -encrypt=c2VjcmV0 -hcl=encrypt=1", "") == ""
    assert "c2VjcmV0" not in record.read_text()
    seen = [line for line in host.read("seen").splitlines() if "/flags-" in line]
    assert [line.split()[0].rstrip(".+") for line in seen] == ["-rw-------"] * 2
    assert not list((host.root / "run/consul-docker-host").glob("flags-*")), "nothing of it is left"


def be_existing(healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a Consul with valid files run since before the package, which does not listen at our address."""
    monkeypatch.setattr(restart_checks, "is_served", lambda *_: False)
    healthy.host.write(state.EXISTING_CONSUL.lstrip("/"), "")
    healthy.host.replace("consul", "exit 0")


@pytest.fixture
def answering(
    healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Callable[..., Host]:
    """Give what makes a host whose Consul runs with these answers, files and command."""
    in_process(healthy, monkeypatch, capsys)
    for path in (healthy.host.root / "etc/consul.d").glob("*"):
        path.unlink()

    def make(itself: str, site: str = "", *, peers: str = PEERS, flags: str = "", more: tuple[str, ...] = ()) -> Host:
        healthy.set_answer("agent.self", itself)
        healthy.set_answer("status.peers", peers)
        healthy.host.write(SITE, site)
        healthy.host.write(UNIT, unit(f"consul agent {BELOW} -config-dir=/etc/consul.d {ABOVE} {flags}", *more))
        drop_in = "etc/systemd/system/consul.service.d/50-consul-docker-host.conf"
        healthy.host.write(drop_in, "[Service]\n")
        return load_host(str(healthy.host.root))

    return make


def loss_of(host: Host) -> list[str]:
    return restart_checks.find_lost_servers(host, effective.read(host).config)


@pytest.mark.parametrize("site", ["", "server = false\nleave_on_terminate = true\n", 'retry_join_wan = ["10.0.0.9"]\n'])
def test_a_client_that_was_joined_by_hand_is_not_taken_from_its_cluster(
    answering: Callable[..., Host], site: str
) -> None:
    assert loss_of(answering(CLIENT, site)) == LOST


@pytest.mark.parametrize(
    ("site", "flags"),
    [
        ('retry_join = ["10.0.0.1"]', ""),
        ('start_join = ["10.0.0.1"]', ""),
        ("rejoin_after_leave = true", ""),
        ("", "-rejoin"),
        ("", "-join=10.0.0.1"),
        ("", "-retry-join 10.0.0.1"),
        ('auto_config {\n  enabled = true\n  server_addresses = ["10.0.0.1"]\n}', ""),
    ],
)
def test_a_client_that_finds_its_cluster_again_is_restarted(
    answering: Callable[..., Host], site: str, flags: str
) -> None:
    assert loss_of(answering(CLIENT, site, flags=flags)) == []


def test_a_line_of_the_settings_file_lets_a_client_find_its_cluster(
    healthy: HealthyHost, answering: Callable[..., Host]
) -> None:
    healthy.host.write("run/consul-docker-host/consul.d/join.json", '{"retry_join": ["10.0.0.1"]}')
    host = answering(CLIENT)
    assert loss_of(host) == []
    # After the removal of the package that line has no effect any more.
    assert restart_checks.find_lost_servers(host, agent_config.read(host)) == LOST


def test_no_command_is_made_of_what_is_no_address(answering: Callable[..., Host]) -> None:
    """While Consul is away, a local user may answer in its place, and people copy the command."""
    assert loss_of(answering(CLIENT, peers='["$(id):8300", "10.0.0.1:8300", "10.0.0.9;id"]')) == ["10.0.0.1"]


def test_a_client_that_has_not_joined_has_nothing_to_lose(answering: Callable[..., Host]) -> None:
    assert loss_of(answering(CLIENT, peers="")) == []
    assert loss_of(answering(CLIENT, peers="[]")) == []


@pytest.mark.parametrize(
    ("site", "more", "is_lost"),
    [
        ("", (), False),
        ("", ("KillSignal=SIGINT",), False),
        ("leave_on_terminate = true\n", (), True),
        ("skip_leave_on_interrupt = false\n", ("KillSignal=SIGINT",), True),
        ("skip_leave_on_interrupt = false\n", (), False),
        ("", ("ExecStop=/usr/bin/consul leave",), True),
        ('retry_join = ["10.0.0.1"]\n', ("ExecStop=/usr/bin/consul leave",), False),
    ],
)
def test_a_server_that_leaves_when_it_stops_is_not_taken_from_its_cluster(
    answering: Callable[..., Host], site: str, more: tuple[str, ...], is_lost: bool
) -> None:
    peers = '["10.0.0.5:8300", "10.0.0.1:8300"]'
    found = loss_of(answering(SERVER, site, peers=peers, more=more))
    assert found == (["10.0.0.1"] if is_lost else [])
    assert loss_of(answering(SERVER, site, peers='["10.0.0.5:8300"]', more=more)) == [], "it is its own cluster"


def test_the_package_manager_and_an_apply_leave_such_a_client_alone(
    answering: Callable[..., Host], healthy: HealthyHost
) -> None:
    healthy.host.write(state.EXISTING_CONSUL.lstrip("/"), "")
    healthy.host.write("run/consul-docker-host/consul.started", "")
    healthy.host.replace("consul", "exit 0")
    host = answering(CLIENT)
    verdict, output = restart_checks.decide(host)
    assert verdict is Verdict.LEFT_ALONE
    how = f"set RETRY_JOIN='10.0.0.1 2001:db8::2' in {FILE}, then: consul-docker-host apply"
    assert f"would not find it again; {how}" in output
    with pytest.raises(Failure, match="consul is not restarted: it joined its cluster by hand"):
        restart_checks.require_safe(host, agent_config.read(host))


@pytest.mark.parametrize(
    ("site", "reason"),
    [
        ('retry_join = ["10.0.0.1"]', "its API does not answer"),
        ("ports { http = -1 }", "its API has no HTTP port, and its configuration does not name its cluster"),
        ('ports { http = -1 }\nretry_join = ["10.0.0.1"]', ""),
    ],
)
def test_an_existing_consul_that_says_nothing_is_not_restarted_by_the_package_manager(
    answering: Callable[..., Host], healthy: HealthyHost, site: str, reason: str
) -> None:
    """It may hang, and nobody knows whether it would find its cluster again."""
    healthy.host.write(state.EXISTING_CONSUL.lstrip("/"), "")
    healthy.host.write("run/consul-docker-host/consul.started", "")
    healthy.host.replace("consul", "exit 0")
    host = answering("", site, peers="")
    verdict, output = restart_checks.decide(host)
    assert verdict is (Verdict.LEFT_ALONE if reason else Verdict.RESTART)
    assert (f"runs as before: {reason}; consul-docker-host apply restarts it at once" in output) is bool(reason), output


@pytest.mark.parametrize(
    ("flags", "site", "is_left"),
    [
        ("-client=127.0.0.1", "", True),
        ("-client 127.0.0.1 -dns-port=8600", 'addresses { dns = "169.254.1.1" }', False),
        ("-client=0.0.0.0", "", False),
        ("-client={{GetPrivateIP}}", "", False),
        ("", 'client_addr = "127.0.0.1"', False),
    ],
)
def test_a_consul_that_would_not_listen_at_our_address_is_not_restarted_for_it(
    answering: Callable[..., Host],
    healthy: HealthyHost,
    monkeypatch: pytest.MonkeyPatch,
    flags: str,
    site: str,
    is_left: bool,
) -> None:
    """A flag overrides every file."""
    be_existing(healthy, monkeypatch)
    # Of the administrator's addresses and ours the rendering makes one list.
    healthy.host.write(f"{agent_config.ABOVE.lstrip('/')}/host.json", '{"client_addr": "127.0.0.1 169.254.1.1"}')
    host = answering(CLIENT, f'retry_join = ["10.0.0.1"]\n{site}', flags=flags)
    verdict, output = restart_checks.decide(host)
    assert (verdict is Verdict.LEFT_ALONE) is is_left, output
    if is_left:
        assert 'it would not listen at 169.254.1.1: -client "127.0.0.1" in consul.service; add' in output


@pytest.mark.parametrize(("flags", "is_left"), [("-dev", True), ("-dev=false", False)])
def test_an_agent_that_keeps_its_data_in_memory_is_left_to_its_administrator(
    answering: Callable[..., Host],
    healthy: HealthyHost,
    monkeypatch: pytest.MonkeyPatch,
    flags: str,
    is_left: bool,
) -> None:
    be_existing(healthy, monkeypatch)
    host = answering(SERVER, peers='["10.0.0.5:8300"]', flags=flags)
    verdict, output = restart_checks.decide(host)
    assert (verdict is Verdict.LEFT_ALONE) is is_left
    how = "to let it listen at 169.254.1.1 nevertheless: systemctl restart consul.service"
    assert (how in output) is is_left
    assert (how in restart_checks.why_left_alone(host, agent_config.read(host))) is is_left


@pytest.mark.parametrize(
    ("age", "more", "is_left"),
    [
        (3600, "", False),
        (8 * 24 * 3600, "", True),
        (8 * 24 * 3600, 'server_rejoin_age_max = "300h30m"', False),
        (25 * 3600, 'server_rejoin_age_max = "24h"', True),
        (8 * 24 * 3600, "server = false", False),
    ],
)
def test_a_server_that_seems_to_have_been_away_is_not_restarted(
    answering: Callable[..., Host],
    healthy: HealthyHost,
    monkeypatch: pytest.MonkeyPatch,
    age: int,
    more: str,
    is_left: bool,
) -> None:
    """The machine slept for days, or its clock was set: until its next note of the time a server would not start."""
    be_existing(healthy, monkeypatch)
    healthy.host.write("srv/consul/server_metadata.json", json.dumps({"last_seen_unix": int(time.time()) - age}))
    site = more if "server =" in more else f"server = true\n{more}"
    host = answering(SERVER, f'data_dir = "/srv/consul"\n{site}\n', peers='["10.0.0.5:8300"]')
    verdict, output = restart_checks.decide(host)
    assert (verdict is Verdict.LEFT_ALONE) is is_left, output
    assert ("by /srv/consul/server_metadata.json it was away" in output) is is_left
    if is_left:
        with pytest.raises(Failure, match=r"in an hour: consul-docker-host apply$"):
            restart_checks.require_safe(host, agent_config.read(host))


def test_the_warning_about_a_restart_ends_with_any_start_of_consul(healthy, monkeypatch, capsys):
    command = in_process(healthy, monkeypatch, capsys)
    note = (CONSUL_RESTART[1:], "consul is not restarted: its API does not answer; apply restarts it at once\n")
    healthy.host.write(*note)
    assert "consul is not restarted" in command("check", code=1)
    host = load_host(str(healthy.host.root))
    restarts.record(host, restarts.consul(host))
    assert "consul is not restarted" not in command("check")
    # A unit whose command is not changed runs none of our scripts.
    healthy.host.write(*note)
    time.sleep(0.05)
    healthy.set_answer("units", units().replace("=1000000", f"={time.monotonic_ns() // 1000}", 1))
    assert "consul is not restarted" not in command("check")


@pytest.mark.parametrize(
    ("api", "names", "key"),
    [
        ({"127.0.0.1"}, {"127.0.0.1"}, "client_addr"),
        (set(), {"127.0.0.1"}, "client_addr"),
        ({"127.0.0.1"}, {"::"}, "addresses.http"),
        (set(), {"::"}, ""),
        ({"::"}, {"::"}, ""),
    ],
)
def test_nobody_is_asked_to_add_the_address_to_a_wildcard(host, monkeypatch, api, names, key):
    """Consul would bind the address twice, and exit."""
    monkeypatch.setattr(sockets, "addresses", lambda _, port: api if port == 8500 else names)
    assert endpoints.invitation(load_host(str(host.root))).partition(" to its ")[2].partition(",")[0] == key


@pytest.mark.parametrize(("peers", "verdict"), [(PEERS, Verdict.LEFT_ALONE), ('["10.0.0.5:8300"]', Verdict.RESTART)])
def test_an_upgrade_promises_no_restart_whose_lock_is_denied(answering, healthy, monkeypatch, peers, verdict):
    healthy.host.replace("consul", "exit 0")
    host, ask = answering(SERVER, peers=peers), api.ask
    denied = api.Answer(403, None)
    monkeypatch.setattr(
        api, "ask", lambda host, path, **more: denied if "operator" in path else ask(host, path, **more)
    )
    decision = restart_checks.decide(host)
    assert decision.verdict is verdict
    assert ("set MANAGEMENT_TOKEN_FILE=FILE" in decision.text) is (verdict is Verdict.LEFT_ALONE)


def test_an_agent_is_not_restarted_into_an_address_that_the_host_has_lost(answering, monkeypatch):
    host = answering(CLIENT, 'bind_addr = "10.0.0.5"')
    monkeypatch.setattr(outdated, "other_address", lambda _: "10.0.0.5")
    with pytest.raises(Failure, match=r'bind_addr = "10.0.0.5" in /etc/consul.d/.*: consul-docker-host set HOST_IP='):
        restart_checks.require_safe(host, agent_config.read(host))


def test_a_client_is_not_restarted_while_its_servers_are_unknown(
    answering: Callable[..., Host], healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    be_existing(healthy, monkeypatch)
    host = answering(CLIENT)
    monkeypatch.setattr(api, "exchange", lambda *_, **__: (429, b"too many concurrent connections"))
    verdict, output = restart_checks.decide(host)
    assert (verdict, "too many concurrent connections" in output) == (Verdict.LEFT_ALONE, True)
    with pytest.raises(Failure, match="too many concurrent connections"):
        restart_checks.require_safe(host, agent_config.read(host))
