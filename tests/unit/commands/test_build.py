"""The tasks that build, render and clean, as a user types them."""

import sys
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from tests.unit.kit import copy_checkout, inv, replace_in, snapshot


@pytest.fixture(scope="module")
def work(tmp_path_factory: pytest.TempPathFactory) -> Workspace:
    return copy_checkout(tmp_path_factory.mktemp("tasks") / "checkout")


@pytest.mark.slow
def test_rendering_shows_every_file_and_writes_no_package(work: Workspace) -> None:
    ended = inv(work, "render")
    assert ended.returncode == 0, ended.output
    lines = ended.stdout.splitlines()
    shown = {line.split()[-1] for line in lines if line.startswith("0")}
    tree = work.build / "consul-docker-host" / "tree"
    assert shown == {f"/{path}" for path in snapshot(tree)}
    assert any(line.startswith("0755") and line.endswith("/usr/bin/consul-docker-host") for line in lines)
    assert any("conffile" in line and line.endswith("/etc/dnsmasq.d/consul.conf") for line in lines)
    assert not work.dist.exists()


@pytest.mark.slow
def test_cleaning_removes_what_was_built_and_nothing_else(work: Workspace) -> None:
    before = snapshot(work.files)
    assert inv(work, "render").returncode == 0
    assert inv(work, "clean").returncode == 0
    assert not work.build.exists()
    assert not work.dist.exists()
    assert snapshot(work.files) == before
    assert inv(work, "clean").returncode == 0, "twice is no mistake"


def test_cleaning_leaves_what_was_published(work: Workspace) -> None:
    published = work.dist / "repository" / "apt" / "a.deb"
    published.parent.mkdir(parents=True)
    published.write_text("the only one")
    (work.dist / "b.deb").write_text("")
    (work.dist / "cloud-init").mkdir()
    assert inv(work, "clean").stdout == "kept dist/repository/: remove it yourself if no host uses it\n"
    assert [path.name for path in work.dist.iterdir()] == ["repository"]
    assert published.read_text() == "the only one"


@pytest.mark.slow
def test_the_working_directory_does_not_matter(work: Workspace, tmp_path: Path) -> None:
    (tmp_path / "elsewhere").mkdir()
    ended = inv(work, "render", before=f"cd '{tmp_path}/elsewhere'")
    assert ended.returncode == 0, ended.output
    assert list((tmp_path / "elsewhere").iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize("settings", ["bad.toml", "none.toml"])
def test_a_wrong_backend_wrong_settings_and_a_wrong_description_are_reported_together(
    tmp_path: Path, settings: str
) -> None:
    work = copy_checkout(tmp_path / "checkout")
    (work.root / "bad.toml").write_text("[dns]\nttl = 9\n")
    replace_in(work.packaging / "packages/consul-docker-host.toml", 'section = "net"', 'secton = "net"')
    ended = inv(work, "build", "--backend=nope", f"--settings={settings}")
    assert ended.returncode == 1
    assert "--backend nope: unknown backend\n  use auto, fpm, nfpm\n" in ended.stderr
    assert ("bad.toml:2: dns.ttl: " if settings == "bad.toml" else "--settings none.toml: no such file") in ended.stderr
    assert "packages/consul-docker-host.toml:secton: " in ended.stderr
    assert not work.dist.exists()


@pytest.mark.slow
def test_settings_may_come_from_a_pipe(work: Workspace) -> None:
    """A pipe can be read only once."""
    before = 'mkfifo pipe; printf "[dns]\\nttl = 9\\n" >pipe &'
    ended = inv(work, "build.cloud-init", "--settings=pipe", before=before)
    assert ended.returncode == 1
    assert "pipe:2: dns.ttl: " in ended.stderr


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
@pytest.mark.slow
def test_each_shell_has_its_completion(work: Workspace, shell: str) -> None:
    printed = inv(work, "setup.completion", env={"SHELL": f"/usr/bin/{shell}"})
    assert printed.stdout == (work.packaging / "completion" / shell).read_text()
    refused = inv(work, "setup.completion", "--shell=tcsh")
    assert refused.stderr == "--shell tcsh: unknown\n  use --shell bash or fish or zsh\n"


def test_bash_completes_tasks_and_their_options(work: Workspace) -> None:
    launcher = work.root / "inv"
    launcher.write_text(f'#!/bin/sh\nexec {sys.executable} "{work.root}/tasks.py" "$@"\n')
    launcher.chmod(0o755)
    script = f"""
    . {work.packaging}/completion/bash
    COMP_WORDS=({launcher} build.cl); _complete_inv {launcher} build.cl; echo "${{COMPREPLY[@]}}"
    COMP_WORDS=({launcher} build --back); _complete_inv {launcher} --back; echo "${{COMPREPLY[@]}}"
    """
    assert run(["bash", "-c", script]).stdout.splitlines() == ["build.cloud-init", "--backend"]


@pytest.mark.slow
def test_the_files_of_invoke_for_other_tasks_have_no_effect(work: Workspace, tmp_path: Path) -> None:
    (tmp_path / ".invoke.yaml").write_text("run: 3\ntasks: {executor_class: no.Such}\n")
    ended = inv(work, "render", env={"HOME": str(tmp_path), "INVOKE_RUN_DRY": "1"})
    assert ended.returncode == 0, ended.output
