"""What containers may do with Consul's API: the settings, the administrator's files and the host's past decide it."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from host_program.consul import access, account, admin_agent, api
from host_program.consul.admin import command
from host_program.consul.api import Answer
from host_program.consul.config import agent_config, effective
from host_program.consul.rendering import layers as consul_layers
from host_program.health import checks
from host_program.health.checks.api import check
from host_program.settings import Host, load_host
from host_program.system import http, sockets
from host_program.system.output import Failure
from tests.host.conftest import FakeHost, needs_root
from tests.host.faults_existing import existing
from tests.host.healthy import HealthyHost, in_process, make_healthy

ADDRESS = "169.254.1.1"
GUARD = "usr/lib/consul-docker-host/guard"
EXISTING = "var/lib/consul-docker-host/living-consul"
CLOSED_BEFORE = "var/lib/consul-docker-host/closed-before"
NAMES_ONLY = "tcp dport != 53 drop"
SELF = {"Config": {"Server": True, "NodeName": "host-a", "Datacenter": "dc1", "Version": "1.22.7"}}
MEMBER = {"Member": {"Addr": "10.0.0.5"}}


def loaded(host: FakeHost) -> Host:
    return load_host(str(host.root))


def layers(host: FakeHost) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the settings of Consul for the level: below the administrator's files, and above them."""
    found = loaded(host)
    decided = consul_layers.decide(found, agent_config.read(found))
    return decided.below.get("access", {}), decided.above.get("access", {})


def rules(host: FakeHost) -> list[str]:
    return [line.strip() for line in host.call(GUARD, "rules").stdout.splitlines()]


def test_a_fresh_host_blocks_what_no_container_may_ask_for(host: FakeHost) -> None:
    below, above = layers(host)
    assert (below, above) == ({"http_config": {"block_endpoints": list(access.BLOCKED)}}, {})
    assert NAMES_ONLY not in rules(host)


@pytest.mark.parametrize("level", ["open", "read", "dns"])
def test_transactions_are_not_blocked(host: FakeHost, level: str) -> None:
    """Vault and Terraform store their data by them."""
    host.configure(f"CONSUL_ACCESS={level}\n")
    assert not "/v1/txn".startswith(tuple(layers(host)[1]["http_config"]["block_endpoints"]))


def test_full_restricts_nothing(host: FakeHost) -> None:
    usual = rules(host)
    host.configure("CONSUL_ACCESS=full\n")
    assert layers(host) == ({}, {})
    assert rules(host) == usual


def test_read_restricts_writing_to_the_host(host: FakeHost) -> None:
    host.configure("CONSUL_ACCESS=read\n")
    below, above = layers(host)
    assert below == {}
    assert above["http_config"]["allow_write_http_from"] == ["127.0.0.0/8", "::1/128", f"{ADDRESS}/32"]
    assert above["http_config"]["block_endpoints"] == list(access.BLOCKED)


def test_dns_lets_containers_ask_for_names_alone(host: FakeHost) -> None:
    host.configure("CONSUL_ACCESS=dns\n")
    text = rules(host)
    # The host itself is accepted before, and every bridge of containers after.
    assert (
        text.index('iifname "dummy0" accept')
        < text.index(NAMES_ONLY)
        < text.index('iifname "docker0" goto connections')
    )
    assert "udp dport != 53 drop" in text


def test_bridges_of_a_line_get_names_alone_as_well(host: FakeHost) -> None:
    host.configure("CONSUL_ACCESS=dns\nBRIDGES=lan0\n")
    text = rules(host)
    assert text.index(NAMES_ONLY) < text.index('iifname "lan0" goto connections')


def test_a_wrong_level_is_named_and_changes_nothing(host: FakeHost) -> None:
    host.configure("CONSUL_ACCESS=none\n")
    assert [str(problem) for problem in loaded(host).problems] == [
        '/etc/default/consul-docker-host:1: CONSUL_ACCESS: "none" must be full, open, keys, read or dns'
    ]
    assert layers(host)[0] != {}
    assert NAMES_ONLY not in rules(host)


@pytest.mark.parametrize("own", ["[]", '["/v1/snapshot"]'])
def test_a_list_of_the_administrator_replaces_the_built_in_one(host: FakeHost, own: str) -> None:
    host.write("etc/consul.d/site.hcl", f"http_config {{ block_endpoints = {own} }}\n")
    assert layers(host) == ({}, {})
    host.configure("CONSUL_ACCESS=open\n")
    assert layers(host)[1]["http_config"]["block_endpoints"] == list(access.BLOCKED)


def test_a_consul_that_ran_before_keeps_its_endpoints_until_a_line_decides(host: FakeHost) -> None:
    host.write(EXISTING, "")
    assert layers(host) == ({}, {})
    host.configure("CONSUL_ACCESS=open\n")
    assert layers(host)[1]["http_config"]["block_endpoints"] == list(access.BLOCKED)


def test_what_no_container_could_reach_stays_closed_until_a_line_decides(host: FakeHost) -> None:
    host.write(EXISTING, "")
    host.write(CLOSED_BEFORE, "")
    assert access.level(loaded(host)) == access.NAMES_ONLY
    assert NAMES_ONLY in rules(host)
    host.configure("CONSUL_ACCESS=open\n")
    assert access.level(loaded(host)) == access.OPEN
    assert NAMES_ONLY not in rules(host)


@pytest.mark.parametrize(
    ("text", "is_closed"),
    [
        ("", True),
        ('client_addr = "127.0.0.1 ::1"\nports { http = 8321 }\n', True),
        ('addresses { http = "unix:///run/consul.sock" }\n', True),
        ('addresses { https = "0.0.0.0" }\nports { https = 8501 }\n', False),
        ('client_addr = "0.0.0.0"\n', False),
        ('client_addr = "{{ GetPrivateIP }}"\n', False),
        ("wrong = {\n", False),
    ],
)
def test_the_configuration_says_whether_containers_could_reach_the_api(
    host: FakeHost, text: str, *, is_closed: bool
) -> None:
    """The installation looks at open ports, and Consul may be stopped then, or have others than the usual ones."""
    host.write(EXISTING, "")
    for path, content in existing(text):
        host.write(path, content)
    host.script("render", "consul", "--now")
    assert (host.root / CLOSED_BEFORE).exists() is is_closed


def test_the_source_of_the_settings_is_the_line(host: FakeHost) -> None:
    host.configure("CONSUL_ACCESS=read\n")
    host.call("usr/lib/consul-docker-host/render", "consul", "--render")
    assert effective.settings_key("http_config.block_endpoints") == "CONSUL_ACCESS"


@pytest.fixture
def healthy(host: FakeHost) -> HealthyHost:
    return make_healthy(host)


def answer(blocked: object, **values: object) -> str:
    return json.dumps({**SELF, **MEMBER, "DebugConfig": {"HTTPBlockEndpoints": blocked, **values}})


@pytest.mark.parametrize(
    ("blocked", "acls", "taken"),
    [
        (None, False, ["read the gossip key", "take a snapshot of the cluster", "make the agent leave its cluster"]),
        (["/v1/snapshot"], False, ["read the gossip key", "make the agent leave its cluster"]),
        (["/v1/operator"], False, ["take a snapshot of the cluster", "make the agent leave its cluster"]),
        (["/v1/"], False, []),
        (list(access.BLOCKED), False, []),
        (None, True, []),
    ],
)
def test_what_a_running_agent_gives_away_is_known_by_its_own_word(
    blocked: object, acls: bool, taken: list[str]
) -> None:
    policy = {"ACLDefaultPolicy": "deny" if acls else "allow"}
    itself = json.loads(answer(blocked, ACLsEnabled=acls, ACLResolverSettings=policy))
    assert access.given_away(Answer(200, itself)) == taken
    assert access.given_away(Answer(200, {**SELF, **MEMBER})) == []


def test_the_check_names_what_containers_can_take_and_the_line_that_closes_it(
    healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    run = in_process(healthy, monkeypatch, capsys)
    healthy.set_answer("agent.self", answer([]))
    report = json.loads(run("check", "--json", code=1))
    (found,) = [item for item in report["links"] if item["name"] == "api"]
    assert found["state"] == "warn"
    assert "containers can read the gossip key" in found["text"]
    assert "consul-docker-host set CONSUL_ACCESS=open" in found["remedy"]


WITH_TOKEN = http.Request("GET", "/", {"X-Consul-Token": "secret"})


@pytest.fixture
def listener() -> Iterator[tuple[str, int]]:
    """Give the address of a program that listens as this user."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield "127.0.0.1", server.getsockname()[1]


def test_the_user_of_a_listening_program_is_known(listener: tuple[str, int]) -> None:
    assert sockets.owner(listener) == os.geteuid()
    assert sockets.owner(("127.0.0.2", listener[1])) is None
    with socket.create_server(("0.0.0.0", 0)) as server:  # noqa: S104 - the test is about that
        assert sockets.owner(("127.0.0.1", server.getsockname()[1])) == os.geteuid()


def test_a_token_is_not_sent_to_another_users_program(listener: tuple[str, int]) -> None:
    with pytest.raises(PermissionError):
        http.exchange(listener, WITH_TOKEN, 1.0, users=frozenset({os.geteuid() + 1}))


# A local user's program, which listens where Consul has its socket, and prints what it gets.
WAIT = """
import socket, sys
with socket.socket(socket.AF_UNIX) as server:
    server.bind(sys.argv[1])
    server.listen()
    print("ready", flush=True)
    print(server.accept()[0].recv(100).decode(), flush=True)
"""


@pytest.fixture
def shared() -> Iterator[Path]:
    """Give a directory in which everybody may write."""
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o1777)
        yield Path(name)


@needs_root
def test_a_token_follows_no_socket_that_takes_the_place_of_another(
    shared: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Consul may have its socket in /tmp, where a user may open one while Consul is stopped, and replace it at once."""
    place, roots = shared / "http.sock", shared / "root.sock"
    connect = http.connect

    def connect_late(*arguments: Any) -> socket.socket:
        link = connect(*arguments)
        place.unlink()
        place.symlink_to(roots)
        return link

    monkeypatch.setattr(http, "connect", connect_late)
    argv = ["setpriv", "--reuid=65534", "--clear-groups", sys.executable, "-c", WAIT, str(place)]
    with socket.socket(socket.AF_UNIX) as server, subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as user:
        server.bind(str(roots))
        assert user.stdout is not None
        assert user.stdout.readline() == "ready\n"
        with contextlib.suppress(OSError):
            http.exchange(str(place), WITH_TOKEN, 1.0, users=frozenset({0}))
        assert user.stdout.read().strip() == ""


# A local user's program, which takes one connection at a port and leaves the port to others.
TAKE = """
import socket
server = socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1], flush=True)
link, _ = server.accept()
server.close()
print("closed", flush=True)
print(link.recv(100).decode(), flush=True)
"""


@needs_root
def test_a_token_goes_to_nobody_who_has_left_the_port_to_consul(monkeypatch: pytest.MonkeyPatch) -> None:
    """Consul is started every two seconds until it gets its port, and then seemed to have the connection."""
    argv = ["setpriv", "--reuid=65534", "--clear-groups", sys.executable, "-c", TAKE]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as user, contextlib.ExitStack() as stack:
        assert user.stdout is not None
        place = ("127.0.0.1", int(user.stdout.readline()))
        connect = http.connect

        def connect_late(*arguments: Any) -> socket.socket:
            link = connect(*arguments)
            assert user.stdout is not None
            assert user.stdout.readline() == "closed\n"
            stack.enter_context(socket.create_server(place))
            return link

        monkeypatch.setattr(http, "connect", connect_late)
        with contextlib.suppress(OSError):
            http.exchange(place, WITH_TOKEN, 1.0, users=frozenset({0}))
        assert user.stdout.read().strip() == ""


def serve_one(server: socket.socket) -> None:
    """Answer one question."""
    link, _ = server.accept()
    with link:
        link.recv(1000)
        link.sendall(b"HTTP/1.0 200 OK\r\n\r\n")


@pytest.mark.parametrize("address", ["0.0.0.0", "::"])  # noqa: S104 - the test is about that
def test_whoever_has_taken_a_connection_gets_the_token(address: str) -> None:
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.create_server((address, 0), family=family, dualstack_ipv6=":" in address) as server:
        place = ("127.0.0.1", server.getsockname()[1])
        answering = threading.Timer(0.2, serve_one, (server,))
        answering.start()
        answer = http.exchange(place, WITH_TOKEN, 5.0, users=frozenset({os.geteuid()}))
        answering.join()
        assert answer == (200, b"")


@pytest.mark.parametrize("is_secret", [True, False])
def test_a_secret_goes_to_consul_alone_also_without_a_token(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch, listener: tuple[str, int], *, is_secret: bool
) -> None:
    """A deploy sends a new gossip key to clusters without ACLs as well."""
    monkeypatch.setattr(account, "trusted", lambda _: frozenset({os.geteuid() + 1}))
    monkeypatch.setattr(socket.socket, "sendall", lambda _, data: sent.append(data))
    sent: list[bytes] = []
    known = loaded(host)._replace(root="")
    content = api.Secret(b"new-key") if is_secret else b"new-key"
    api.fetch(known, "x", token="", content=content, at=listener, seconds=0.2)
    assert sent[-1:] == ([] if is_secret else [b"new-key"])


@pytest.mark.needs("root")
def test_a_stranger_at_our_address_is_named(host: FakeHost) -> None:
    table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n"
    row = "   0: 0101FEA9:2134 00000000:0000 0A 00000000:00000000 00:00000000 00000000 65534 0 1 1\n"
    host.write("proc/net/tcp", table + row)
    assert account.stranger(loaded(host)) == "nobody"
    host.write("proc/net/tcp", table + row.replace("65534", "    0"))
    assert account.stranger(loaded(host)) == ""
    host.write("proc/net/tcp", table)
    assert account.stranger(loaded(host)) == ""


def test_the_agent_for_root_shares_the_cluster_and_nothing_else(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    host.write(
        "etc/consul.d/site.json",
        json.dumps(
            {
                "datacenter": "eu-1",
                "server": True,
                "bootstrap_expect": 3,
                "encrypt": "c2VjcmV0",
                "tls": {"defaults": {"ca_file": "/etc/ca.pem"}, "internal_rpc": {"verify_server_hostname": True}},
                "client_addr": "0.0.0.0",  # noqa: S104 - nothing is bound
                "services": [{"name": "web", "port": 80}],
                "data_dir": "/opt/consul",
                "recursors": ["192.0.2.1"],
            }
        ),
    )
    found = loaded(host)
    monkeypatch.setattr(admin_agent, "gossip_addresses", lambda *_: ("127.0.0.1", "127.0.0.1:8301"))
    made = admin_agent.configuration(found, "/run/x")
    assert (made["datacenter"], made["encrypt"], made["server"]) == ("eu-1", "c2VjcmV0", False)
    assert made["tls"]["internal_rpc"] == {"verify_server_hostname": True}
    assert made["addresses"] == {"http": "unix:///run/x/http.sock"}
    assert made["unix_sockets"] == {"mode": "0600"}
    assert {key for key in made if key in {"services", "recursors", "bootstrap_expect", "http_config"}} == set()
    # A keyring that was changed since the start overrides the configuration.
    host.write("opt/consul/serf/local.keyring", '["bmV3", "c2VjcmV0"]')
    assert admin_agent.configuration(found, "/run/x")["encrypt"] == "bmV3"


def test_a_command_without_arguments_is_a_usage_error(host: FakeHost) -> None:
    done = host.call("usr/bin/consul-docker-host", "consul", code=3)
    assert done.stderr == "consul-docker-host: consul takes a command of Consul, such as: consul keyring -list\n"


def test_the_item_of_the_api_is_the_one_that_says_it() -> None:
    assert checks.CHECKS["api"] is check


def test_a_first_join_is_told_the_setting_that_also_holds_after_a_boot(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The second agent reaches the cluster through this host's, which is in none."""
    monkeypatch.setattr(api, "ask", lambda *_, **__: Answer(200, ""))
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with pytest.raises(Failure, match=r"set RETRY_JOIN='10\.0\.0\.9 10\.0\.0\.10' in /etc/default/consul-docker-host"):
        command.run_refused(loaded(host), ["join", "-token-file=/x", "10.0.0.9", "10.0.0.10"])
