"""What a user gives: files in rising order, single keys, standard input, the version of a tag."""

import io
import os
import threading
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.sources import Given, tables_of

GIT = ["git", "-c", "user.name=x", "-c", "user.email=x@x.example", "-c", "commit.gpgsign=false"]


def loaded(given: Given) -> Settings:
    return project_settings(Workspace(), *given.sources)


def refusal(given: Given) -> str:
    with pytest.raises(BuildError) as caught:
        loaded(given)
    return str(caught.value)


def test_the_last_file_wins_and_single_keys_win_over_files(tmp_path: Path) -> None:
    company, site = tmp_path / "company.toml", tmp_path / "site.toml"
    company.write_text('[consul]\ndatacenter = "all"\ndomain = "corp"\n[dns]\nttl = 0\n')
    site.write_text('[consul]\ndatacenter = "eu-1"\n')
    settings = loaded(Given(files=(str(company), str(site)), pairs=("dns.ttl=2",), version="1.4.0"))
    assert (settings.consul.datacenter, settings.consul.domain, settings.dns.ttl) == ("eu-1", "corp", 2)
    assert settings.package.version == "1.4.0"


def test_each_mistake_names_its_own_source(tmp_path: Path) -> None:
    company, site = tmp_path / "company.toml", tmp_path / "site.toml"
    company.write_text("[dns]\nttl = 9\n[consul.ports]\nhttp = 53\n")
    site.write_text('\n[consul]\nrole = "boss"\n[dns]\nttl = 8\n')
    told = refusal(Given(files=(str(company), str(site)), pairs=("consul.datacenter=EU 1", "dns.upstreams=nowhere")))
    assert [line.partition(": ")[::2][0] for line in told.splitlines()[:-1]] == [
        *(f"{company}:4", f"{site}:3", f"{site}:5", "--set", "--set"),
    ]
    assert "--set: consul.datacenter: 'EU 1' is not a datacenter name" in told


@pytest.mark.parametrize(
    ("pair", "value"),
    [
        ("consul.datacenter=eu-1", "eu-1"),
        ('consul.datacenter="eu-1"', "eu-1"),
        ("consul.datacenter=1", "1"),
        ("package.version=1.4", "1.4"),
        ("dns.ttl=2", 2),
        ("guard.enabled=false", False),
        ("dns.upstreams=192.0.2.1", ["192.0.2.1"]),
        ('dns.upstreams=["192.0.2.1", "192.0.2.2"]', ["192.0.2.1", "192.0.2.2"]),
        ("consul.retry_join=provider=aws tag_key=consul tag_value=server",
         ["provider=aws tag_key=consul tag_value=server"]),
        ("consul.ports.http= 18500 ", 18500),
        ("consul.node_name=", ""),
        ("no.such.key=x", "x"),
    ],
)  # fmt: skip
def test_a_single_key_needs_no_quotes(pair: str, value: Any) -> None:
    tables: Any = tables_of([pair])
    for part in pair.partition("=")[0].split("."):
        tables = tables[part]
    assert tables == value


def test_a_key_without_a_value_or_a_name_is_refused() -> None:
    told = refusal(Given(pairs=("consul.datacenter", "=x", "dns.=1")))
    assert told.splitlines()[::2] == [
        "--set consul.datacenter: has no =",
        "--set =x: has no key",
        "--set dns.=1: has no key",
    ]
    assert "did you mean" in refusal(Given(pairs=("dns.tll=1",)))


def test_files_that_cannot_be_read_are_reported_together(tmp_path: Path) -> None:
    told = refusal(Given(files=(str(tmp_path), "none.toml"), pairs=("x",)))
    assert [line.partition(": ")[0] for line in told.splitlines() if not line.startswith(" ")] == [
        *(f"--settings {tmp_path}", "--settings none.toml", "--set x"),
    ]


@pytest.mark.parametrize("given", [{"files": ("none.toml",)}, {"pairs": ("x",)}, {"pairs": ("dns.ttl=9",)}])
def test_a_project_is_pointed_to_the_command_that_explains_the_keys(tmp_path, given):
    assert refusal(Given(**given)).endswith("packaging/settings.toml explains every key")
    with started_as(Invocation(command="cdh", project=tmp_path)):
        assert refusal(Given(**given)).endswith("; `cdh settings` explains every key")


def test_standard_input_and_pipes_are_read_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stdin", SimpleNamespace(buffer=io.BytesIO(b"[dns]\nttl = 2\n")))
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    threading.Thread(target=pipe.write_text, args=('[consul]\ndomain = "corp"\n',), daemon=True).start()
    given = Given(files=("-", str(pipe)))
    assert (loaded(given).dns.ttl, loaded(given).consul.domain) == (2, "corp")


def test_a_mistake_in_standard_input_has_its_line(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stdin", SimpleNamespace(buffer=io.BytesIO(b"[dns]\r\nttl = 9\r\n")))
    assert refusal(Given(files=("-",))).startswith("standard input:2: dns.ttl: 9 is out of range")


def test_the_options_are_named_as_they_were_typed() -> None:
    assert Given().summary == "the defaults"
    given = Given(files=("a.toml",), pairs=("dns.ttl=1",), version="git")
    assert given.summary == "--settings a.toml --set dns.ttl=1 --version git"


@pytest.mark.parametrize(
    ("commands", "version"),
    [
        ("tag v1.4.0", "1.4.0"),
        ("tag 2.0", "2.0"),
        ("tag v1.4.0-rc1", "=1.4.0-rc1"),
        ("tag v1.4.0-beta.1; commit", "=1.4.0-beta.1+1.g"),
        ("tag v1.4.0; commit", "1.4.0+1.g"),
        ("tag v1.4.0; change", "1.4.0+dirty"),
        ("", "No names found"),
        ("tag nightly", "No names found"),
    ],
)
@pytest.mark.needs("git")
def test_a_tag_gives_the_version(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, commands: str, version: str) -> None:
    run([*GIT, "init", "-q"], cwd=tmp_path)
    (tmp_path / "packaging").mkdir()
    (tmp_path / "packaging/settings.toml").write_text((ROOT / "packaging/settings.toml").read_text())
    run([*GIT, "add", "."], cwd=tmp_path)
    run([*GIT, "commit", "-qm", "x"], cwd=tmp_path)
    for command in filter(None, commands.split("; ")):
        if command == "change":
            (tmp_path / "packaging/settings.toml").write_text("")
        else:
            run([*GIT, *command.split(), *(["--allow-empty", "-qm", "x"] if command == "commit" else [])], cwd=tmp_path)
    monkeypatch.setattr("consul_docker_host.settings.sources.Workspace", lambda: Workspace(root=tmp_path))
    monkeypatch.setattr("consul_docker_host.settings.sources.tables_of", lambda pairs: {"": pairs})
    try:
        (source,) = Given(version="git").sources
        text = source.tables[""][0]
    except BuildError as error:
        text = str(error)
    assert version in text
