"""Root's own commands of Consul: who gets root's token, and what reaches root's terminal."""

from __future__ import annotations

import contextlib
import os

import pytest

from host_program import agent_api, effective, root_agent
from host_program.output import Failure
from host_program.settings import load_host
from tests.host.conftest import COMMAND, FakeHost, needs_root

NOBODY = 65534
LISTENING = """  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0101FEA9:2134 00000000:0000 0A 00000000:00000000 00:00000000 00000000 {user} 0 1
   1: 0100007F:206D 00000000:0000 0A 00000000:00000000 00:00000000 00000000 {user} 0 1
"""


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
    answer = agent_api.Answer(200, {"Member": {"Addr": "127.0.0.1", "Port": 8301}})
    monkeypatch.setattr(agent_api, "ask", lambda *_, **__: answer)
    host.write("proc/net/tcp", LISTENING.format(user=NOBODY))
    found = load_host(str(host.root))
    with pytest.raises(Failure, match="Consul does not run on this host"):
        root_agent.place_of(found, effective.read(found))
    host.write("proc/net/tcp", LISTENING.format(user=0))
    assert root_agent.place_of(found, effective.read(found)) == ("127.0.0.1", "127.0.0.1:8301")
    # One that ran before the package may have any user.
    host.write("proc/net/tcp", LISTENING.format(user=NOBODY))
    host.write("var/lib/consul-docker-host/living-consul", "")
    assert root_agent.place_of(found, effective.read(found)) == ("127.0.0.1", "127.0.0.1:8301")


@pytest.mark.parametrize(("action", "method"), [("-install", "POST"), ("-use", "PUT"), ("-remove", "DELETE")])
def test_a_gossip_key_in_a_file_is_in_no_list_of_processes(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch, action: str, method: str
) -> None:
    """Everybody reads the arguments of every process, and the agent for the command needs seconds to join."""
    path = host.write("root/new.key", "bmV3LWtleQ==\n")
    calls = host.replace("consul", "exit 0")
    monkeypatch.setenv("PATH", f"{host.fakes}:/usr/bin:/bin")
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    agent = root_agent.RootAgent("/run/socket", ("consul",), dict(os.environ))
    monkeypatch.setattr(root_agent, "running", lambda _: contextlib.nullcontext(agent))
    sent: list[tuple[str, bytes]] = []

    def answer(_host: object, _path: str, *, method: str, content: bytes, **_: object) -> tuple[int, bytes]:
        sent.append((method, content))
        return (200, b"[]") if b"bad" not in content else (500, b"no such key")

    monkeypatch.setattr(agent_api, "fetch", answer)
    found = load_host(str(host.root))
    assert root_agent.main(found, ["keyring", action, f"@{path}"]) == 0
    assert sent[-1] == (method, b'{"Key": "bmV3LWtleQ=="}')
    assert not calls.exists()
    path.write_text("bad")
    with pytest.raises(Failure, match=r"refused the key in .*new\.key: no such key"):
        root_agent.main(found, ["keyring", action, f"@{path}"])
    # A key itself goes to Consul's command, as before.
    root_agent.main(found, ["keyring", action, "b2xk"])
    assert calls.read_text() == f"keyring {action} b2xk\n"
