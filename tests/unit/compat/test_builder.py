"""The former names of the modules that render and build packages."""

from __future__ import annotations

import fcntl
import tomllib
from dataclasses import replace
from datetime import date

import pytest
import yaml

from consul_docker_host import (
    build,
    cloudinit,
    consul,
    maintscripts,
    memory,
    model,
    parsers,
    payload,
    render,
    settings,
    verify,
    workspace,
)
from consul_docker_host.backends import Choice
from consul_docker_host.changelog import Release
from consul_docker_host.checks import Finding
from consul_docker_host.errors import BuildError
from consul_docker_host.package import description, host_commands, scripts, standalone
from consul_docker_host.settings import model as today
from pyinfra_deploy.sources import host_module

DEFAULTS = workspace.ROOT / "packaging/settings.toml"
RENAMED = description.Renamed(**{"from": "etc/old", "to": "etc/new", "since": "2"})


@pytest.fixture
def work(tmp_path):
    return workspace.Workspace(own=tmp_path)


@pytest.fixture(scope="module")
def plan(tmp_path_factory):
    return build.make_plan(workspace.Workspace(own=tmp_path_factory.mktemp("plan")), None)


class Recorder:
    """A backend that writes the package's name."""

    name = "recorder"

    def build(self, plan, package_format, out):
        """Write the file."""
        out.write_text(f"{plan.name} {package_format}")


def test_constants_and_commands_of_the_host_are_read_from_the_payload(work):
    access, rules = host_module("consul.access"), host_module("firewall.rules")
    for name in ("BLOCKED", "BLOCKED_UNDER_ACLS"):
        assert standalone.blocked_endpoints(work.files, name) == list(getattr(access, name))
    assert standalone.metadata_addresses(work.files) == {"SERVICES": [*rules.SERVICES], "SERVICES6": [*rules.SERVICES6]}
    assert host_commands.read_host_commands()["commands"] == host_module("cli.commands").COMMANDS
    with pytest.raises(BuildError, match="has no tuple ABSENT"):
        standalone.host_constant(work.files, "consul/access.py", "ABSENT")
    with pytest.raises(BuildError, match="No such file"):
        host_commands.read_host_commands(work.project / "commands.py")


def test_keys_that_0_1_0_lacked_have_the_defaults_of_the_file():
    tables = tomllib.loads(DEFAULTS.read_text())
    complete = today.Settings(**tables)
    del tables["overlay"], tables["package"]["name"], tables["package"]["depends"]
    assert today.Settings(**tables | {"cloud_init": {"package_url": ""}}) == complete


def test_write_access_decides_access(tmp_path):
    (tmp_path / "own.toml").write_text('consul.write_access = "host"')
    agent = settings.load_settings(DEFAULTS, tmp_path / "own.toml").consul
    assert (agent.write_access, agent.access) == ("host", "read")
    assert model.Consul(**agent.model_dump(exclude={"access", "extra"})) == agent
    assert agent.model_copy(update={"write_access": "containers"}).access == "open"
    assert list(agent.ports.model_copy(update={"dns": 53}).faults()) == [("dns", "port 53 is already used by dnsmasq")]
    with pytest.raises(ValueError, match="must have one of"):
        model.Check()


def test_a_description_keeps_its_renames_and_core_files(work):
    files = work.project / "files"
    (files / "etc").mkdir(parents=True)
    for name in ("new", "optional"):
        (files / "etc" / name).write_text("text\n")
    ours = payload.load_package(work.packaging / "packages/consul-docker-host.toml")
    rules = (payload.FileRule(path="etc/optional", is_core=False),)
    package = ours.model_copy(update={"files": rules, "renamed": (RENAMED,)})
    chosen, sources = settings.load_settings(DEFAULTS), payload.collect_payload(package, files)
    plan = render.render_tree(chosen, package, sources, work, files=files)
    assert "mv_conffile /etc/old /etc/new 2~" in plan.scripts["deb"]["preinst"].read_text()
    assert "mv -f /etc/old.rpmsave /etc/new" in plan.scripts["rpm"]["posttrans"].read_text()
    assert plan.relations.depends[0].as_deb() == plan.relations.named(kind="depends", package_format="deb")[0]
    written = cloudinit.write_snippets(cloudinit.snippets(plan), work.dist)
    paths = [[file["path"] for file in yaml.safe_load(path.read_text())["write_files"]] for path in written]
    assert paths == [["/etc/new"], ["/etc/new", "/etc/optional"]]
    with pytest.raises(BuildError, match="/etc/new is not a file of the package"):
        render.render_tree(chosen, package, (), work)


def test_fragments_are_read_if_they_exist(tmp_path):
    given = dict.fromkeys(("pre", "posttrans"), tmp_path / "script")
    given["pre"].write_text("#!/bin/sh\nset -e\nlast\n")
    made = scripts.with_renames("rpm", given, [RENAMED], tmp_path / "out", fragments=tmp_path / "absent")
    assert "[ ! -e /etc/old ]" in made["pre"].read_text()
    for name in ("rpm-pre", "rpm-posttrans"):
        (tmp_path / name).write_text(f"# header\n\n{name}\n")
    made = scripts.with_renames("rpm", given, [RENAMED], tmp_path / "out", fragments=tmp_path)
    assert made["pre"].read_text() == f"#!/bin/sh\nset -e\n\n{scripts.values_of(RENAMED, 0)}rpm-pre\nlast\n"
    with pytest.raises(BuildError, match=r"scripts\.deb\.postinst: is needed"):
        maintscripts.with_renames("deb", {}, [RENAMED], tmp_path)


def test_a_build_is_remembered(work, monkeypatch):
    monkeypatch.setattr("consul_docker_host.verify.PARSERS", ())
    monkeypatch.setattr("consul_docker_host.backends.NfpmBackend", Recorder)
    key = memory.build_key(work, backend="nfpm", targets=("deb",), settings=None)
    build.build(work, backend="nfpm", targets=("deb",), settings=None, key=key)
    assert memory.is_current(work, memory.last_build(work), key)
    built = memory.Built(key="other", lines=("line",), outputs={}, outside={})
    memory.remember(work, built)
    assert memory.last_build(work) == built


def test_artefacts_and_packages_are_made_from_a_plan(plan, work, monkeypatch):
    choice = Choice(backend=Recorder(), reason="")
    monkeypatch.setattr("consul_docker_host.verify.PARSERS", ())
    (made,) = build.make_artefacts([plan], choice, ("rpm",), str(work.project))
    assert (build.kind(made.name), (work.project / made.name).read_text()) == ("rpm", "consul-docker-host rpm")
    monkeypatch.setattr("consul_docker_host.backends.choose_backend", lambda _: choice)
    monkeypatch.setattr(verify.packages, "check_package", lambda _, path: path.parent.name + path.suffix)
    assert list(verify.packages(work, plan)) == ["nfpm.deb", "nfpm.rpm", "fpm.deb", "fpm.rpm"]
    with pytest.raises(BuildError, match="lets users other than root write"):
        build.refuse_faults(replace(plan, entries=(replace(plan.entries[0], mode=0o666),)))


def test_a_parser_needs_no_trial(plan):
    finding = Finding(path="etc/file", line=1, reason="wrong")
    answer = parsers.Parser(name="own", program="false", prefixes=(), ask=lambda *_: iter([finding])).judge(plan)
    assert (answer.verdict, answer.findings) == (parsers.Verdict.refused, (finding,))


def test_consul_is_packaged_with_the_default_settings(work):
    release = Release(version="1.14.11", day=date(2023, 10, 31), notes=("Note.",))
    plan = build.make_consul_plan(work, b"program", b"", release, architecture="arm64")
    assert (plan.architecture, (plan.tree / "usr/bin/consul").read_bytes()) == ("arm64", b"program")
    archive = str(work.project / "consul_1.14.11_linux_amd64.zip")
    with pytest.raises(BuildError, match="SHA256SUMS: no such file"):
        consul.build_packages(work, version="1.14.11", archive=archive, key=__file__, backend="nfpm")


def test_a_held_lock_is_reported_once(tmp_path):
    reports = []
    with (tmp_path / "lock").open("w") as first, (tmp_path / "lock").open("w") as second:
        workspace.wait_for_lock(first, fcntl.LOCK_EX, "held")
        with pytest.raises(BuildError, match="held"):
            workspace.wait_for_lock(second, fcntl.LOCK_EX, "held", seconds=0.08, busy=lambda: reports.append(1))
    assert reports == [1]
