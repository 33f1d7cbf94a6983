"""The tasks that judge: what each suite needs comes first, and one failure keeps none from running."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.settings.sources import Given
from consul_docker_host.testbed.consul_binary import VERSION
from tools.commands import test as commands
from tools.runner import cache, repeat, suites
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


def test_a_mistake_in_the_options_comes_before_anything_is_installed(done: list[Any]) -> None:
    with pytest.raises(BuildError, match=r"^--suite vmm: .*\n--retries x: "):
        commands.run_all_tests(suite="vmm", retries="x")
    assert done == []


def test_chosen_suites_alone_are_prepared_and_run(done: list[Any], tmp_path: Path) -> None:
    commands.run_all_tests(suite="unit,lint", junit=str(tmp_path), retries="1")
    assert done[0] == ("prepare", ("lint", "unit"))
    assert done[1][1:] == (
        ("lint", "unit"),
        {"lint": {"mypy": "refused"}},
        Choice(junit=tmp_path, retries=1, at_once=2),
        {},
    )


def test_a_quick_run_installs_one_host(done: list[Any]) -> None:
    commands.run_all_tests(quick=True)
    assert done[0] == ("prepare", ("lint", "unit", "package", "install"))
    (_, names, errors, choice, args) = done[2]
    assert (names, list(errors), choice.is_quick) == (("lint", "unit", "package", "install"), ["lint"], True)
    assert args["install"].startswith("tests/install/test_host.py ")


def test_every_judge_is_asked_about_both_backends_packages(done: list[Any], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    asked: list[Any] = []
    monkeypatch.setattr("consul_docker_host.testbed.tools.install", lambda needs: asked.append(needs) or Mistakes())
    monkeypatch.setattr(
        "consul_docker_host.commands.verify.run_validators",
        lambda work, _, *, builders, is_strict: asked.append((work, list(builders), is_strict)),
    )
    named = {name: type("Named", (), {"name": name, "build": None}) for name in ("nfpm", "fpm")}
    monkeypatch.setattr(
        "consul_docker_host.commands.verify.choose_backend", lambda name: type("Choice", (), {"backend": named[name]})
    )
    commands.verify(strict=True)
    assert asked == [["consul", "fpm", *asked[0][2:]], (Workspace(), ["nfpm", "fpm"], True)]
    assert set(suites.needs_of("verify")) <= set(asked[0])


def test_the_linters_are_a_step_of_their_own(done: list[Any]) -> None:
    commands.lint()
    assert done == [("prepare", ("lint",)), ("run", ("lint",), {"lint": {"mypy": "refused"}}, Choice(), {})]


@pytest.mark.slow
def test_a_case_is_repeated_on_what_was_built(done: list[Any], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repeat, "repeat", lambda _, wanted: done.append((wanted.case, wanted.times, wanted.load)))
    commands.repeat_test("tests/vm/test_boot.py", times="5", load="2")
    assert done == [("prepare", ("vm",)), ("build", "tested"), ("tests/vm/test_boot.py", 5, 2)]


def test_the_cache_is_listed_unless_it_is_to_be_pruned(monkeypatch: pytest.MonkeyPatch) -> None:
    asked: list[bool] = []
    monkeypatch.setattr(cache, "show", lambda _, *, prune: asked.append(prune))
    commands.show_cache()
    commands.show_cache(prune=True)
    assert asked == [False, True]


def test_the_options_are_judged_before_the_packages_of_the_task_are_installed() -> None:
    """`tasks.py` calls the check first: a typing mistake costs no minute."""
    with pytest.raises(BuildError, match="--suite instal: unknown suite; did you mean install"):
        commands.CHECKS["test"](suite="instal")
    body = (ROOT / "tasks.py").read_text()
    assert body.index("test.CHECKS[task](") < body.index("ensure(ENVIRONMENT")


def test_a_flavour_is_validated_and_installed_with_its_own_settings(done: list[Any], tmp_path: Path) -> None:
    (tmp_path / "my.toml").write_text("[dns]\nttl = 2\n")
    given = Given(files=(str(tmp_path / "my.toml"),))
    commands.run_all_tests(settings=given)
    assert done[1] == ("build", "tested")
    _, names, _, choice, args = done[2]
    assert (names, choice.is_flavour) == (("verify", "install", "deploy", "vm"), True)
    assert {name: value.split()[0] for name, value in args.items()} == {
        name: f"tests/{name}/test_flavour.py" for name in ("install", "deploy", "vm")
    }
    assert all((ROOT / value.split()[0]).is_file() for value in args.values())


def test_a_mistake_in_a_flavour_comes_before_the_work(done: list[Any]) -> None:
    both = r"(?s)--suite smoke: tests only the default settings; with --set dns\.ttl=9 use .*9 is out of range"
    with pytest.raises(BuildError, match=both):
        commands.run_all_tests(settings=Given(pairs=("dns.ttl=9",)), suite="smoke")
    assert done == []


@pytest.mark.parametrize(
    ("options", "names", "install"),
    [
        ({"quick": True}, ("verify", "install"), "--distro=debian-13"),
        ({"suite": "install"}, ("install",), "--long"),
        ({"all": True}, ("verify", "install", "deploy", "vm"), "--long"),
    ],
)
def test_other_options_select_from_the_tests_of_a_flavour(done, options, names, install):
    commands.run_all_tests(settings=Given(version="1.0.0"), **options)
    assert done[:2] == [("prepare", names), ("build", "tested")]
    _, ran, _, choice, args = done[-1]
    assert (ran, choice.settings) == (names, "--version 1.0.0")
    assert args["install"] == f"tests/install/test_flavour.py {install}"


def test_a_suite_that_ignores_the_settings_says_so(done, capsys):
    commands.run_all_tests(settings=Given(pairs=("package.maintainer=A <a@b.example>",)), suite="unit,verify")
    assert done[-1][1] == ("verify", "unit")
    assert "== --set 'package.maintainer=A <a@b.example>': has no effect on unit\n" in capsys.readouterr().out


def test_a_flavour_with_a_version_is_told_which_consul_the_suites_run(done, capsys):
    commands.run_all_tests(settings=Given(pairs=(f"consul.version={VERSION}",)))
    assert f"== these tests run Consul {VERSION}\n" in capsys.readouterr().out
    commands.run_all_tests(settings=Given(pairs=("consul.version=1.15",)))
    said = f"Consul {VERSION}, not 1.15 of consul.version; ./inv test.own --set consul.version=1.15 runs that one"
    assert said in capsys.readouterr().out
