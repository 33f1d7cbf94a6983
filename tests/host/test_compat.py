"""Scripts that import the modules of a released host program by their names go on working."""

from __future__ import annotations

import importlib
import sys
from unittest.mock import Mock

import pytest

from consul_docker_host.core.run import run
from host_program import compat, state
from host_program.compat.names import LEFT, VALUES
from host_program.consul import api
from host_program.consul.config import agent_config, effective
from host_program.consul.restarting import restart_checks, rolling_restart
from host_program.system.output import Failure
from tests.host.cluster.member_kit import new_host, write
from tests.host.conftest import REPOSITORY, SCRIPTS


@pytest.mark.needs("history")
@pytest.mark.parametrize("commit", ["b12270f", "a5ff597"])
def test_every_module_of_a_release_can_be_imported(commit) -> None:
    """Without the history, tests/package/test_python_names.py imports them by the records of tests/released."""
    listed = run(["git", "ls-tree", "-r", "--name-only", f"{commit}:files/{SCRIPTS}/host_program"], cwd=REPOSITORY)
    names = [path.removesuffix(".py").removesuffix("__init__").replace("/", ".") for path in listed.stdout.split()]
    assert len(names) > 80
    for name in names:
        assert importlib.import_module(f"host_program.{name}".rstrip("."))


@pytest.mark.parametrize("former", ["agent_api", "facts.drops", "links.guard", "registrar.contract"])
def test_a_former_name_is_the_same_module(former: str) -> None:
    module = importlib.import_module(f"host_program.{former}")
    assert module is importlib.import_module(module.__name__)
    assert module.__name__ != f"host_program.{former}"


def test_an_unknown_module_is_not_found() -> None:
    assert compat.find("host_program.nothing") is None
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("host_program.registrar.nothing")


def old(name):
    return importlib.import_module(f"host_program.{name}")


@pytest.fixture
def plain(rendered, tmp_path, monkeypatch):
    """Give a host without programs, whose agent does not answer."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(api, "fetch", lambda *_, **__: (0, b""))
    return new_host(rendered, tmp_path / "root")


def test_every_lost_name_is_found_in_its_module() -> None:
    for former, names in (*LEFT.items(), *VALUES.items()):
        assert not set(names) & set(vars(old(former))), "a name of today hides it"
        assert all(hasattr(old(former), name) for name in names)
    assert {"Api", "remove"} <= set(old("consul.quorum").__all__)


def test_a_command_does_not_load_it(rendered) -> None:
    argv = [sys.executable, "-ISB", "-v", str(rendered / SCRIPTS), "--help"]
    loaded = run(argv, env={"CONSUL_DOCKER_HOST_ROOT": str(rendered)}).stderr
    assert "host_program.settings" in loaded
    assert "host_program.compat" not in loaded


def test_names_of_the_second_release(plain) -> None:
    assert old("cli").usage(old("commands").Command("", usage="KEY")) == "KEY"
    ours = {"Name": "consul-docker-host-servers"}
    assert old("cluster.acl").find_server_secrets([{"Name": "other"}, ours]) == ours
    lines = ("x Consul v1.13.9", "x Consul v1.14.0", "")
    assert [old("consul.version").is_at_least(line, (1, 14)) for line in lines] == [False, True, True]
    assert old("consul.quorum").Api(plain, "/socket", "token").send("PUT", "x") == (0, "")
    assert not state.DAEMON_JSON_EMPTY.exists(plain)
    line = old("health.checks").Line(link="dns", finding=None)
    assert (line, line.link, line._replace(link="api").item) == (("dns", None), "dns", "api")


def test_named_tuples_take_their_former_fields(plain) -> None:
    fields = [value for name, value in plain.built_in._asdict().items() if name != "cache_size"][:14]
    assert old("settings").BuiltIn(*fields) == old("settings").BuiltIn(*plain.built_in) == plain.built_in
    resolver = old("facts.names").Resolver("it is not changed, because X", True, bypass="10.0.0.1")
    assert (resolver.is_finding, resolver.bypass, resolver.decision.reason) == (True, "10.0.0.1", "X")
    assert old("facts").Facts(*range(18)).consul_name == 17
    assert old("facts.ports").Holder(at="::", program="", process=0, unit="").address == "::"
    for facts in (
        old("plan").Facts(plain, *[""] * 15, {"a": "b"}),
        old("plan").Facts(plain, *[""] * 15, limits={"a": "b"}),
    ):
        assert facts.limits == facts.blockers == {"a": "b"}
    plan = old("plan").Plan((), (old("plan").Item("dns", "text"),), ())
    assert old("plan").as_text(plan)[-3:] == ["  dns         text  (not yet)", "", f"To go on: {plan.next}"]


def test_the_former_parser(plain) -> None:
    settings, keys = old("settings"), plain.built_in.keys

    def parse(line):
        return settings.parse_line(line, 3, keys, lambda server: settings.fault_of_server(server, plain.root, "::2"))

    assert (parse("# x"), parse('ROLE="server"')) == (None, ("ROLE", "server"))
    assert parse("HOST_IP=x") == (f"{settings.FILE}:3", "HOST_IP", '"x" is not an IP address')
    assert "is dnsmasq itself" in parse("UPSTREAMS=127.0.0.1#53").reason
    assert settings.parse_line("A=b").value == "b"


def test_a_rendering_returns_its_former_codes(plain, capsys) -> None:
    config = old("consul_config")
    assert config.main(plain, ["--render"]) == config.DONE
    assert "agent.json" in capsys.readouterr().out
    for key, flags in (("AGENT_TOKEN_FILE", (True, False)), ("GOSSIP_KEY_FILE", (False, True))):
        host = write(plain, old("settings").FILE, f"{key}=/none\n")
        rendering = config.Rendering(host)
        rendering.render()
        assert (rendering.is_complete, rendering.has_tokens) == flags
        assert (config.main(host, ["--now"]), config.main(host, [])) == (config.KEPT, config.DONE)
        assert not config.are_usable(host, key)
    assert config.tls_settings(folder="/x")["tls"]["defaults"]["ca_file"] == "/x/ca.pem"


def test_state_files_are_written_at_once(plain, monkeypatch) -> None:
    write(plain, "/token", "secret\n")
    write(plain, "/etc/consul.d/dns.hcl", 'domain = "site"\n')
    write(plain, state.EXISTING_CONSUL, "")
    host = write(plain, old("settings").FILE, "REGISTRATOR_TOKEN_FILE=/token\n")
    assert old("scripts").hand_over_registrator_token(host, []) == 0
    assert state.REGISTRATOR_TOKEN.read(host) == "CONSUL_HTTP_TOKEN=secret\n"
    old("consul_names").write_servers(host, agent_config.read(host))
    assert "server=/site/" in state.CONSUL_SERVERS.read(host)
    old("access").note_closed(host, effective.read(host))
    assert old("access").level(host) == "dns"
    assert old("access").settings(host, has_own_list=True) == {}
    monkeypatch.setattr(api, "fetch", lambda *_, **__: (200, b'{"Member": {"Addr": "10.0.0.7"}}'))
    old("consul_layers").note_address(host)
    assert state.EXISTING_CONSUL.read(host) == "10.0.0.7\n"


def test_a_restart_returns_its_former_codes(plain, monkeypatch) -> None:
    restart = old("restart_consul")
    write(plain, state.CONSUL_RESTART, "")
    for verdict, code in zip(restart_checks.Verdict, (0, 10, 11), strict=True):
        monkeypatch.setattr(restart_checks, "decide", Mock(return_value=(verdict, "why")))
        assert restart.main(plain, ["--decide"]) == code
        assert state.CONSUL_RESTART.read(plain) == ("why\n" if code == 11 else "")
    monkeypatch.setattr(rolling_restart, "restart_when_safe", Mock(side_effect=Failure("no leader")))
    assert restart.main(plain, ["--take-turn"]) == 0
    assert "no leader" in state.CONSUL_RESTART.read(plain)
    assert restart.reads_ours(plain)
    monkeypatch.setattr(restart_checks, "reads_ours", lambda _: False)
    assert restart.main(plain, ["--validate"]) == 11
    with pytest.raises(Failure, match="the agent does not answer"):
        old("root_agent").leave(plain)
