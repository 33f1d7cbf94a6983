"""After `cdh init` or `cdh deploy.init`, git takes a project's sources and none of its secrets."""

import pytest

from consul_docker_host.commands.deploy import deploy_init
from consul_docker_host.commands.project import init
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.project.start import ignore_secrets

pytestmark = pytest.mark.needs("git")

SECRETS = {
    *("secrets/db.env", "secrets/registry", "staging/secrets/tls.key", "gossip-keys/fleet.key", "shop/.env"),
    *("shop.env", "gossip.key", "join.token", "shop.dump", "aws/terraform.tfstate", "aws/terraform.tfstate.backup"),
}
SOURCES = {"shop/compose.yaml", "shop/settings.env", "files/etc/apt/keyrings/vendor.key"}
TASKS = {
    "init": init,
    "deploy.init": lambda: deploy_init(servers="a"),
    "deploy.init below": lambda: deploy_init(servers="a", inventory="staging/fleet.py"),
}


@pytest.fixture
def project(tmp_path, monkeypatch):
    run(["git", "init", "--quiet"], cwd=tmp_path)
    for name in SECRETS | SOURCES:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.chdir(tmp_path)
    with started_as(Invocation(command="cdh", project=tmp_path)):
        yield tmp_path


def taken_by_git(project):
    run(["git", "add", "--all"], cwd=project)
    return set(run(["git", "ls-files"], cwd=project).stdout.split()) & (SECRETS | SOURCES)


@pytest.mark.parametrize("task", TASKS)
def test_git_takes_the_sources_and_no_secret(project, task):
    TASKS[task]()
    assert taken_by_git(project) == SOURCES


@pytest.mark.parametrize("own", [b"*.log", b"\xef\xbb\xbf*.log\r\n", b"# caf\xe9\n# secrets/\n", b"/secrets/\n"])
def test_an_existing_file_keeps_its_lines_and_gets_the_patterns_once(project, own):
    path = project / ".gitignore"
    path.write_bytes(own)
    ignore_secrets(project)
    first = path.read_bytes()
    ignore_secrets(project)
    assert path.read_bytes() == first
    assert first.splitlines()[: len(own.splitlines())] == own.splitlines()
    assert taken_by_git(project) == SOURCES


def test_a_negated_pattern_stays_negated(project):
    (project / ".gitignore").write_text("!*.dump\n")
    ignore_secrets(project)
    assert taken_by_git(project) == {*SOURCES, "shop.dump"}


def test_a_file_that_git_cannot_read_is_named_and_left_alone(project, capsys):
    (project / ".gitignore").write_text("dist\n", encoding="utf-16")
    ignore_secrets(project)
    assert (project / ".gitignore").read_text(encoding="utf-16") == "dist\n"
    assert "make it a file in UTF-8, with: secrets/ " in capsys.readouterr().err


def test_a_secret_that_git_has_already_is_named_with_the_command_that_removes_it(project, capsys):
    run(["git", "add", "secrets/db.env"], cwd=project)
    ignore_secrets(project)
    run(["sh", "-c", capsys.readouterr().err.partition("run: ")[2]], cwd=project)
    assert taken_by_git(project) == SOURCES


def test_a_checkout_of_the_builder_ignores_them_without_a_change(project):
    (project / ".gitignore").write_bytes((ROOT / ".gitignore").read_bytes())
    ignore_secrets(project)
    assert (project / ".gitignore").read_bytes() == (ROOT / ".gitignore").read_bytes()
