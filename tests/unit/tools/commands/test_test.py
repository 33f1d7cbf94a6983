"""The tasks that judge: what each suite needs comes first, and one failure keeps none from running."""

from collections.abc import Mapping
from typing import Any

import pytest

from consul_docker_host.backends import Backend
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.workspace import Workspace
from tools.commands import test as commands
from tools.runner import suites
from tools.runner.choices import Choice


@pytest.fixture
def done(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """Return what a task does, step by step."""
    found: list[Any] = []

    def run_suites(
        names: tuple[str, ...],
        *,
        steps: Mapping[str, suites.Step],
        choice: Choice,
        args: Mapping[str, str] | None,
    ):
        errors = {name: steps[name]() for name in names if name in steps}
        found.append(("run", names, errors, choice, dict(args or {})))
        return []

    def install_tools(needs, **_):
        found.append(("prepare", tuple(needs)))
        return Mistakes()

    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    monkeypatch.setattr(suites, "install_tools", install_tools)
    monkeypatch.setattr(suites, "run_suites", run_suites)
    monkeypatch.setattr(commands, "build_into", lambda work, *_, **__: found.append(("build", work.dist.name)))
    monkeypatch.setattr("tools.lint.lint", lambda _, **__: {"mypy": "refused"})
    monkeypatch.setattr(commands, "verify", lambda **_: None)
    return found


def test_a_suite_that_takes_packages_is_run_on_what_was_built(done: list[Any]) -> None:
    commands.run_vm_tests(long=True, keep=True, args="-x")
    choice = Choice(is_long=True, is_kept=True)
    assert done == [("prepare", ("vm",)), ("build", "tested"), ("run", ("vm",), {}, choice, {"vm": "-x"})]


def test_a_suite_that_takes_none_builds_nothing(done: list[Any]) -> None:
    commands.run_unit_tests()
    assert done == [("prepare", ("unit",)), ("run", ("unit",), {}, Choice(), {"unit": ""})]


def test_a_distribution_and_a_case_are_checked_before_anything_is_installed(done: list[Any]) -> None:
    with pytest.raises(BuildError, match="--distro debian-99"):
        commands.run_install_tests(distro="debian-99")
    assert done == []


def test_all_tests_run_even_where_lint_and_verify_fail(
    done: list[Any], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def refuse(**_: object) -> None:
        raise BuildError("lintian: refused")

    monkeypatch.setattr(commands, "verify", refuse)
    commands.run_all_tests(all=True)
    errors = {"lint": {"mypy": "refused"}, "verify": {"verify": "lintian: refused"}}
    assert done == [
        ("prepare", suites.EVERYTHING),
        ("build", "tested"),
        ("run", suites.EVERYTHING, errors, Choice(at_once=2), {}),
    ]
    assert "lintian: refused" in capsys.readouterr().out


@pytest.mark.parametrize(("option", "value"), [("suite", "vmm"), ("shard", "5/4"), ("shard", "0/4"), ("shard", "2")])
def test_a_mistake_in_the_options_comes_before_anything_is_installed(done: list[Any], option: str, value: str) -> None:
    with pytest.raises(BuildError, match=f"^--{option} {value}: "):
        commands.run_all_tests(**{option: value})
    assert done == []


def test_chosen_suites_alone_are_prepared_and_run(done: list[Any]) -> None:
    commands.run_all_tests(suite="unit,lint")
    assert done[0] == ("prepare", ("lint", "unit"))
    assert done[1][1:] == (
        ("lint", "unit"),
        {"lint": {"mypy": "refused"}},
        Choice(at_once=2),
        {},
    )


def test_every_judge_is_asked_about_both_backends_packages(done: list[Any], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    asked: list[Any] = []
    monkeypatch.setattr("consul_docker_host.testbed.tools.install", lambda needs: asked.append(needs) or Mistakes())
    monkeypatch.setattr(
        "consul_docker_host.commands.build.run_validators",
        lambda work, _, *, builders, is_strict: asked.append((work, list(builders), is_strict)),
    )
    monkeypatch.setattr("consul_docker_host.commands.build.choose_backend", lambda name: Backend(name=name, reason=""))
    commands.verify(strict=True)
    assert asked == [["consul", "fpm", *asked[0][2:]], (Workspace(), ["nfpm", "fpm"], True)]
    assert set(suites.needs_of("verify")) <= set(asked[0])


def test_the_linters_are_a_step_of_their_own(done: list[Any]) -> None:
    commands.lint()
    assert done == [("prepare", ("lint",)), ("run", ("lint",), {"lint": {"mypy": "refused"}}, Choice(), {})]
