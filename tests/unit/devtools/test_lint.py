"""The linters: each is asked, and they see every script."""

from __future__ import annotations

import shutil
import tomllib
from collections.abc import Sequence
from pathlib import Path

import pytest

from consul_docker_host.core.run import Result
from consul_docker_host.core.workspace import ROOT, Workspace, cache_path
from consul_docker_host.testbed.golang import actionlint_program
from devtools import lint
from tests.unit.kit import walk


@pytest.fixture(scope="session")
def actionlint() -> Path:
    """Return the program of actionlint in the user's own cache, which no single test has."""
    return actionlint_program()


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Return the commands of the linters, of which `ruff format` alone complains."""
    commands: list[str] = []

    def ask(argv: Sequence[str], _: Workspace) -> Result:
        commands.append(" ".join(argv))
        is_wrong = argv[1] == "format"
        return Result(argv=tuple(argv), returncode=int(is_wrong), stdout="would reformat\n" * is_wrong, stderr="")

    monkeypatch.setattr(lint, "actionlint_program", lambda: Path("actionlint"))
    monkeypatch.setattr(lint, "shell_scripts", lambda _: [ROOT / "inv"])
    monkeypatch.setattr(lint, "ask", ask)
    monkeypatch.setattr(lint, "ask_shellcheck", lambda scripts, work: ask(["shellcheck", *scripts], work))
    return commands


def test_every_linter_is_asked_and_each_complaint_is_returned(
    asked: list[str], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(lint, "style_faults", lambda _: ["1: too wide"])
    complaints = lint.lint(Workspace())
    assert complaints == {
        "mypy": "",
        "shellcheck": "",
        "ruff check": "",
        "ruff format": "would reformat",
        "import-linter": "",
        "codespell": "",
        "zizmor": "",
        "actionlint": "",
        "vendor.github-workflows": "",
        "vendor.gitlab-ci": "",
        "vendor.dependabot": "",
        "vendor.github-issue-forms": "",
        "vendor.github-issue-config": "",
        "shfmt": "inv:1: too wide",
    }
    text = "\n".join(asked)
    assert all(name in text for name in ("ruff check", "ruff format --check", "mypy", "shellcheck", "zizmor"))
    assert capsys.readouterr().out.splitlines()[-2:] == ["would reformat", "inv:1: too wide"]


def test_a_linter_that_is_left_out_is_not_built_run_or_reported(asked, monkeypatch, capsys):
    everything, without = set(lint.lint(Workspace())), {"actionlint", "mypy", "shellcheck", "shfmt"}
    asked.clear()
    capsys.readouterr()
    monkeypatch.setattr(lint, "actionlint_program", lambda: pytest.fail("actionlint is built"))
    assert set(lint.lint(Workspace(), without=without)) == everything - without
    assert len(asked) == len(everything - without)
    heading = capsys.readouterr().out.splitlines()[0]
    assert heading == "== lint: ruff check, ruff format, import-linter, codespell, zizmor, check-jsonschema"


@pytest.mark.parametrize(
    ("module", "imported", "linter", "fault"),
    [
        ("core/new.py", "consul_docker_host.fleet.waves", "import-linter", "only lower layers BROKEN"),
        ("new.py", "os", "import-linter", "only lower layers BROKEN"),
        ("core/errors.py", "consul_docker_host.core.run", "import-linter", "no import cycles BROKEN"),
        ("image/new.py", "consul_docker_host.settings.load", "import-linter", "load settings BROKEN"),
        ("core/new.py", "tests.support.speed", "ruff check", "`tests` is banned"),
    ],
)
def test_a_violation_of_the_import_rules_is_found(work, module, imported, linter, fault):
    (work.packaging / "consul_docker_host" / module).write_text(f"def late():\n    import {imported}\n")
    assert fault in lint.complaint_of(lint.ask(lint.commands(work, without={"actionlint"})[linter], work))


def test_the_linters_remember_in_the_user_s_cache_and_not_in_the_checkout(asked: list[str]) -> None:
    """A fresh clone of a pipeline starts warm; another lock has other versions of them."""
    lint.lint(Workspace())
    remembering = [command for command in asked if "mypy" in command or "ruff" in command]
    assert len(remembering) == 3
    assert all(f"--cache-dir {cache_path()}/" in command for command in remembering)


@pytest.mark.slow
@pytest.mark.parametrize("reader", ["ruff", "mypy"])
def test_ruff_reads_every_module_and_mypy_all_but_the_tests(reader: str) -> None:
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    paths = lint.LINTED if reader == "ruff" else settings["tool"]["mypy"]["files"]
    modules = [path for path in walk(ROOT) if path.suffix == ".py" and is_ours(path)]
    assert len(modules) > 300
    unread = [path for path in modules if not any(path.is_relative_to(ROOT / name) for name in paths)]
    assert unread == [path for path in modules if reader == "mypy" and path.is_relative_to(ROOT / "tests")]


def is_ours(path: Path) -> bool:
    """Return whether a file is part of the project, and not an environment or an output."""
    top = path.relative_to(ROOT).parts[0]
    return not top.startswith(".") and top not in {"build", "dist"}


def test_the_scripts_to_be_linted_are_found_by_their_first_line() -> None:
    found = {str(path.relative_to(ROOT)) for path in lint.shell_scripts(Workspace())}
    assert {"inv", "files/usr/bin/consul-docker-host", "packaging/scripts/deb/postinst"} <= found
    assert not [name for name in found if Path(name).suffix == ".py"]


def test_the_style_is_asked_of_every_script_but_those_of_the_tests() -> None:
    found = [str(path.relative_to(ROOT)) for path in lint.shell_scripts(Workspace())]
    assert not [script for script in found if not script.startswith((*lint.STYLED, "tests/"))]


def test_without_git_the_same_scripts_are_found(tmp_path: Path) -> None:
    with_git = {str(path.relative_to(ROOT)) for path in lint.shell_scripts(Workspace())}
    for name in ("files", "packaging", "pyinfra_deploy", "inv", ".ci", ".gitignore"):
        source = ROOT / name
        (shutil.copytree if source.is_dir() else shutil.copy)(source, tmp_path / name)
    (tmp_path / "dist").mkdir()
    (tmp_path / "dist" / "script").write_text("#!/bin/sh\n")
    (tmp_path / ".venv").mkdir()
    (tmp_path / ".venv" / "script").write_text("#!/bin/sh\n")
    found = {str(path.relative_to(tmp_path)) for path in lint.shell_scripts(Workspace(root=tmp_path))}
    assert found == {name for name in with_git if not name.startswith("tests/")}


# A title is anybody's text, and a misspelt key is ignored by GitHub.
UNSAFE = """
on: pull_request_target
permissions: {}
jobs:
  greet:
    runs-on: ubuntu-24.04
    steps:
      - run: echo "${{ github.event.pull_request.title }}"
"""


@pytest.mark.parametrize(
    ("linter", "text", "fault"),
    [
        ("zizmor", UNSAFE, "template-injection"),
        ("vendor.github-workflows", UNSAFE.replace("runs-on", "run-on"), "run-on"),
    ],
)
def test_a_fault_of_a_workflow_is_found(tmp_path: Path, linter: str, text: str, fault: str) -> None:
    assert fault in check_workflow(tmp_path, linter, text, without={"actionlint"})


@pytest.mark.needs("actionlint")
def test_actionlint_finds_an_unknown_runner(tmp_path, monkeypatch, actionlint):
    monkeypatch.setattr(lint, "actionlint_program", lambda: actionlint)
    assert "ubunto-" in check_workflow(tmp_path, "actionlint", UNSAFE.replace("ubuntu-", "ubunto-"))


def check_workflow(tmp_path, linter, text, without=()):
    path = tmp_path / ".github/workflows/greet.yml"
    path.parent.mkdir(parents=True)
    path.write_text(text, encoding="utf-8")
    work = Workspace(root=tmp_path)
    return lint.complaint_of(lint.ask(lint.workflow_commands(work, without=without)[linter], work))
