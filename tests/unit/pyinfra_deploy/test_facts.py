"""The one call that reads a host: observe.sh runs on this machine, and its document becomes a state."""

import subprocess
from types import SimpleNamespace

import pytest

from pyinfra_deploy import facts
from pyinfra_deploy.inventory.data import with_defaults
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.questions import UnknownAnswerError
from tests.unit.kit import fake_program, path_with


@pytest.fixture
def host(tmp_path, monkeypatch):
    """Give a host without the package, whose settings are a file of the test."""

    def ask_script(name, *arguments):
        made.calls.append([each.partition(" ")[0] for each in arguments])
        environment = {"PATH": path_with(tmp_path / "bin"), "CONSUL_DOCKER_HOST_ROOT": str(tmp_path)}
        command = made.before + script.command(name, *arguments)
        output = subprocess.run(["/bin/sh", "-c", command], env=environment, capture_output=True, check=False).stdout
        return output.decode(errors="surrogateescape").removesuffix("\n").split("\n") if output else []

    made = SimpleNamespace(connector_data={}, state=SimpleNamespace(is_executing=False), calls=[], before="")
    monkeypatch.setattr(facts, "host", made)
    monkeypatch.setattr(facts, "host_data", lambda: with_defaults({"cdh_manager": "deb"}))
    monkeypatch.setattr(facts, "ask_script", ask_script)
    monkeypatch.setattr(facts, "SETTINGS_FILE", str(tmp_path / "settings"))
    fake_program(tmp_path / "bin", "dpkg-query", "exit 1")
    fake_program(tmp_path / "bin", "consul-docker-host", """printf '{\n  "links": []\n}\n'; exit 1""")
    return made


@pytest.mark.parametrize("content", [b'A="x\\n\\"\n\n\tB=\\', b"\n# \xe9 \xc3\xa9 \x1b[2J \x0c", b'", "signs": "x'])
def test_any_text_of_a_file_arrives_unchanged(host, tmp_path, content):
    (tmp_path / "settings").write_bytes(content + b"\n")
    state = facts.observe()
    assert (state.settings.encode(errors="surrogateescape"), state.signs) == (content, ())
    assert len(host.calls) == 1


def test_a_host_is_read_again_only_for_a_further_extra_or_after_a_change(host):
    assert facts.observe().package == facts.Installed(family="deb", version="")
    assert facts.observe("check").check == {"links": []}
    assert facts.observe("check") == facts.observe()
    assert host.calls[1:] == [["check"]]
    facts.forget_state()
    facts.observe()
    host.state.is_executing = True
    facts.observe()
    assert host.calls[2:] == [host.calls[0]] * 2


def test_a_host_whose_python_is_broken_has_no_agent_and_no_servers(host, tmp_path):
    fake_program(tmp_path / "bin", "python3", "exit 127")
    (tmp_path / "usr/lib/consul-docker-host").mkdir(parents=True)
    (tmp_path / "usr/lib/consul-docker-host/__main__.py").touch()
    state = facts.observe("agent", "peers", "unapplied")
    assert (state.agent, state.peers, state.has_applied(())) == ({}, frozenset(), False)
    assert len(host.calls) == 1


def test_a_part_that_fails_is_not_taken_for_an_empty_one(host, tmp_path):
    (tmp_path / "settings").write_text("ROLE=server\n")
    fake_program(tmp_path / "bin", "cat", "exit 1")
    with pytest.raises(UnknownAnswerError, match="its answer is missing or incomplete"):
        facts.observe()
    assert len(host.calls) == 1


def test_a_greeting_that_pyinfras_own_connector_lets_through_is_named(host):
    host.before = "echo Welcome; "
    with pytest.raises(UnknownAnswerError, match=r'has printed "Welcome" before its answer.*bashrc'):
        facts.observe()
