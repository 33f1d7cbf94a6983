"""Root's own commands of Consul: who gets root's token, and what reaches root's terminal."""

import contextlib
import os

import pytest

from host_program.consul import access, admin_agent, api
from host_program.consul.admin import command, subcommands
from host_program.consul.config import effective
from host_program.settings import load_host
from host_program.system.output import Failure
from tests.host.conftest import COMMAND, FakeHost, needs_root

NOBODY = 65534
LISTENING = """  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0101FEA9:2134 00000000:0000 0A 00000000:00000000 00:00000000 00000000 {user} 0 1
   1: 0100007F:206D 00000000:0000 0A 00000000:00000000 00:00000000 00000000 {user} 0 1
"""


def blocking(monkeypatch: pytest.MonkeyPatch, paths: tuple[str, ...]) -> None:
    """Let the agent say that it blocks these paths."""
    itself = api.Answer(200, {"DebugConfig": {"HTTPBlockEndpoints": list(paths)}})
    monkeypatch.setattr(api, "ask", lambda *_, **__: itself)
    for name in ("CONSUL_HTTP_ADDR", "CONSUL_HTTP_TOKEN", "CONSUL_HTTP_TOKEN_FILE"):
        monkeypatch.delenv(name, raising=False)


@needs_root
@pytest.mark.parametrize("verb", ["members", "catalog"])
def test_a_name_of_a_member_reaches_no_terminal_raw(host: FakeHost, verb: str) -> None:
    host.replace("consul", "printf 'evil\\033[2Jname  10.0.0.9:8301\\n'")
    command = f"{host.root / COMMAND} consul {verb}"
    assert host.run(command).stdout == "evil\x1b[2Jname  10.0.0.9:8301\n", "a file gets what Consul prints"
    shown = host.run(["script", "--quiet", "--return", "--command", command, "/dev/null"]).stdout
    assert shown.strip() == "evil [2Jname  10.0.0.9:8301"


@needs_root
def test_a_local_user_in_consuls_place_gets_no_token(host: FakeHost) -> None:
    calls = host.replace("consul", "exit 0")
    host.write("proc/net/tcp", LISTENING.format(user=NOBODY))
    output = host.call(COMMAND, "consul", "kv", "get", "a", code=1).stderr
    assert "169.254.1.1:8500 is held by a program of nobody" in output
    assert not calls.exists()
    host.write("proc/net/tcp", LISTENING.format(user=0))
    host.call(COMMAND, "consul", "kv", "get", "a")
    assert calls.read_text() == "kv get a\n"


@pytest.mark.needs("root")
def test_the_agent_joins_none_of_a_local_user(host: FakeHost, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its cluster would get root's token, or a new gossip key."""
    answer = api.Answer(200, {"Member": {"Addr": "127.0.0.1", "Port": 8301}})
    monkeypatch.setattr(api, "ask", lambda *_, **__: answer)
    host.write("proc/net/tcp", LISTENING.format(user=NOBODY))
    found = load_host(str(host.root))
    with pytest.raises(Failure, match="Consul does not run on this host"):
        admin_agent.gossip_addresses(found, effective.read(found))
    host.write("proc/net/tcp", LISTENING.format(user=0))
    assert admin_agent.gossip_addresses(found, effective.read(found)) == ("127.0.0.1", "127.0.0.1:8301")
    # One that ran before the package may have any user.
    host.write("proc/net/tcp", LISTENING.format(user=NOBODY))
    host.write("var/lib/consul-docker-host/living-consul", "")
    assert admin_agent.gossip_addresses(found, effective.read(found)) == ("127.0.0.1", "127.0.0.1:8301")


@pytest.mark.parametrize(("action", "method"), [("-install", "POST"), ("-use", "PUT"), ("-remove", "DELETE")])
def test_a_gossip_key_in_a_file_is_in_no_list_of_processes(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch, action: str, method: str
) -> None:
    """Everybody reads the arguments of every process, and the agent for the command needs seconds to join."""
    path = host.write("root/new.key", "bmV3LWtleQ==\n")
    calls = host.replace("consul", "exit 0")
    monkeypatch.setenv("PATH", f"{host.fakes}:/usr/bin:/bin")
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    blocking(monkeypatch, access.BLOCKED)
    agent = admin_agent.RootAgent("/run/socket", ("consul",), dict(os.environ))
    monkeypatch.setattr(admin_agent, "running", lambda _: contextlib.nullcontext(agent))
    sent: list[tuple[str, bytes]] = []

    def answer(_host: object, _path: str, *, method: str, content: bytes, **_: object) -> tuple[int, bytes]:
        sent.append((method, content))
        return (200, b"[]") if b"bad" not in content else (500, b"no such key")

    monkeypatch.setattr(api, "fetch", answer)
    found = load_host(str(host.root))
    assert command.main(found, ["keyring", action, f"@{path}"]) == 0
    assert sent[-1] == (method, b'{"Key": "bmV3LWtleQ=="}')
    assert not calls.exists()
    path.write_text("bad")
    with pytest.raises(Failure, match=r"refused the key in .*new\.key: no such key"):
        command.main(found, ["keyring", action, f"@{path}"])
    # A key itself goes to Consul's command, as before.
    command.main(found, ["keyring", action, "b2xk"])
    assert calls.read_text() == f"keyring {action} b2xk\n"


ORDINARY = (
    *("acl token list", "operator raft list-peers", "operator autopilot state", "peering list", "reload"),
    *("snapshot inspect x", "snapshot save -h", "leave -help", "kv get snapshot", "version"),
    *("snapshot save -http-addr=192.0.2.1:8500 x", "leave -http-addr 127.0.0.1:18500"),
)
FOR_ROOT = (
    *("snapshot save x", "keyring -list", "config list -kind x", "intention list", "connect ca get-config"),
    *("operator autopilot get-config", "operator raft remove-peer", "peering read -name x", "force-leave x"),
    *("services export -name x", "snapshot save -http-addr=localhost:8500 x"),
)


@pytest.mark.parametrize(
    ("blocked", "second"),
    [(access.BLOCKED, (*FOR_ROOT, "acl bootstrap")), (access.BLOCKED_UNDER_ACLS, ("acl bootstrap",)), ((), ())],
    ids=["no ACLs", "ACLs", "full"],
)
def test_only_a_blocked_command_gets_a_second_agent(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch, blocked: tuple[str, ...], second: tuple[str, ...]
) -> None:
    blocking(monkeypatch, blocked)
    host.replace("consul", 'echo "${CONSUL_HTTP_ADDR:-}" >"$0.asked"; exit 7')
    monkeypatch.setenv("PATH", f"{host.fakes}:/usr/bin:/bin")
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    agent = admin_agent.RootAgent("/none", ("consul",), {**os.environ, "CONSUL_HTTP_ADDR": "second"})
    monkeypatch.setattr(admin_agent, "running", lambda _: contextlib.nullcontext(agent))
    found, asked = load_host(str(host.root)), {}
    for line in (*ORDINARY, *FOR_ROOT, "acl bootstrap"):
        assert command.main(found, line.split()) == 7, line
        asked[line] = (host.fakes / "consul.asked").read_text().strip()
    assert {line for line in asked if asked[line] == "second"} == set(second)
    assert (host.fakes / "consul.calls").read_text().splitlines() == list(asked)
    # Any user may run what is not blocked.
    monkeypatch.setattr(os, "geteuid", lambda: NOBODY)
    assert command.main(found, ["operator", "raft", "list-peers"]) == 7
    for line in second:
        with pytest.raises(Failure, match="needs root"):
            command.main(found, line.split())


@pytest.mark.parametrize("line", ["connect proxy -service x", "join -wan 10.0.0.9", "force-leave -wan x.dc2"])
def test_what_no_second_agent_can_do_names_the_setting(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch, line: str
) -> None:
    blocking(monkeypatch, access.BLOCKED)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with pytest.raises(Failure, match="set CONSUL_ACCESS=full in /etc/default/consul-docker-host"):
        command.main(load_host(str(host.root)), line.split())


def test_the_command_reaches_an_agent_at_its_socket(host: FakeHost, monkeypatch: pytest.MonkeyPatch) -> None:
    blocking(monkeypatch, ())
    monkeypatch.setattr(api, "find", lambda _: "/run/consul/http.sock")
    host.replace("consul", 'echo "$CONSUL_HTTP_ADDR" >"$0.asked"')
    monkeypatch.setenv("PATH", f"{host.fakes}:/usr/bin:/bin")
    assert command.main(load_host(str(host.root)), ["keyring", "-list"]) == 0
    assert (host.fakes / "consul.asked").read_text() == "unix:///run/consul/http.sock\n"


def test_tokens_have_the_order_of_consuls_command(host: FakeHost, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CONSUL_HTTP_TOKEN", "variable")
    assert subcommands.token(["leave"]) == "variable"
    monkeypatch.setenv("CONSUL_HTTP_TOKEN_FILE", str(host.write("a", "file of variable\n")))
    assert subcommands.token(["leave"]) == "file of variable"
    assert subcommands.token(["leave", "--token", "option"]) == "option"
    assert subcommands.token(["leave", f"-token-file={host.write('b', 'file')}", "-token=option"]) == "file"
