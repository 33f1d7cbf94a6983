"""Every judge is asked, each must be silent, and all that they say is told at once."""

import dataclasses
from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.backends import choose_backend
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import Result
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.plan import Plan
from consul_docker_host.settings.load import project_settings
from consul_docker_host.verify import packages
from tests.unit.kit import fake_program, path_with

pytestmark = pytest.mark.slow

BUILDERS = {name: choose_backend(name).build for name in ("nfpm",)}


def result(code: int, said: str = "") -> Result:
    return Result(argv=("x",), returncode=code, stdout=said, stderr="")


@pytest.fixture
def _no_packages(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave the packages and scripts out: tests/package judges them, and `./inv verify`."""
    monkeypatch.setattr(packages, "packages", lambda *_: iter([result(0)]))
    monkeypatch.setattr(packages, "shellcheck", lambda _: iter([result(0)]))


@pytest.fixture
def with_consul(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_program(tmp_path / "bin", "consul", "")
    monkeypatch.setenv("PATH", path_with(tmp_path / "bin"))


@pytest.mark.needs("systemd", "dnsmasq-base", "nftables")
@pytest.mark.usefixtures("_no_packages", "with_consul")
def test_a_valid_tree_passes_every_validator(work: Workspace, capsys: pytest.CaptureFixture[str]) -> None:
    packages.verify(work, project_settings(work), builders=BUILDERS)
    assert [line.partition(": ")[2] for line in capsys.readouterr().out.splitlines()] == ["accepted"] * 6


@pytest.mark.usefixtures("_no_packages")
def test_a_judge_that_is_missing_is_a_fault_here(
    work: Workspace, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("consul_docker_host.core.run.SYSTEM_PATH", str(tmp_path))
    with pytest.raises(BuildError) as caught:
        packages.verify(work, project_settings(work), builders=BUILDERS)
    assert "systemd-analyze: not installed" in str(caught.value)
    assert "dnsmasq: not installed" in str(caught.value)
    assert "setup.system" in caught.value.hint


@pytest.mark.usefixtures("with_consul")
def test_a_user_without_the_validators_is_told_which_were_not_asked(
    work: Workspace, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    asked: list[object] = []

    def only_those_here(_work: Workspace, _plan: Plan, _builders: object, missing: list[str]) -> Iterator[Result]:
        asked.append(list(missing))
        yield result(0)

    monkeypatch.setattr(packages, "packages", only_those_here)
    monkeypatch.setattr(packages, "shellcheck", lambda _: iter([result(0)]))
    monkeypatch.setattr(packages, "find_program", lambda _: None)
    packages.verify(work, project_settings(work), builders=BUILDERS, is_strict=False)
    assert asked == [["lintian", "rpmlint"]]
    assert "not installed, so not asked: lintian, rpmlint; --strict installs them" in capsys.readouterr().out


@pytest.mark.needs("systemd", "dnsmasq-base", "nftables")
@pytest.mark.usefixtures("with_consul")
def test_all_validators_run_before_their_faults_are_reported(work: Workspace, monkeypatch: pytest.MonkeyPatch) -> None:
    def judged(*_: object) -> Iterator[Result]:
        yield result(2, "E: one\n")
        yield result(0, "fine")
        yield result(1, "W: two\n")

    monkeypatch.setattr(packages, "packages", judged)
    monkeypatch.setattr(packages, "shellcheck", lambda _: iter([result(1, "SC1000")]))
    with pytest.raises(BuildError) as caught:
        packages.verify(work, project_settings(work), builders=BUILDERS)
    assert caught.value.message == "SC1000\nE: one\nW: two"


@pytest.mark.usefixtures("with_consul")
def test_every_validator_runs_on_a_faulty_tree(work: Workspace, monkeypatch: pytest.MonkeyPatch) -> None:
    def failing(*_: object) -> Iterator[Result]:
        yield result(2, "E: one\n")
        raise BuildError("nfpm: cannot write")

    (work.files / "etc/consul.d/agent.json.j2").write_text("{\n")
    monkeypatch.setattr(packages, "packages", failing)
    monkeypatch.setattr(packages, "shellcheck", lambda _: iter([result(1, "SC1000")]))
    with pytest.raises(BuildError) as caught:
        packages.verify(work, project_settings(work), builders=BUILDERS)
    lines = caught.value.message.splitlines()
    assert lines[0].startswith("/etc/consul.d/agent.json:")
    assert lines[-3:] == ["SC1000", "E: one", "nfpm: cannot write"]


def test_shellcheck_sees_the_scripts_their_parts_and_those_of_the_package_manager(
    plan: Plan, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen: list[Path] = []

    def check_scripts(scripts: list[Path], *, source_paths: tuple[str, ...]) -> Result:
        assert str(plan.tree) in source_paths
        seen.extend(scripts)
        return result(1, "SC1000")

    monkeypatch.setattr(packages, "check_scripts", check_scripts)
    assert [found.returncode for found in packages.shellcheck(plan)] == [1]
    names = {str(path.relative_to(plan.tree)) for path in seen if path.is_relative_to(plan.tree)}
    assert {entry.path for entry in plan.entries if entry.mode & 0o100} <= names
    assert {"usr/lib/consul-docker-host/shell/base.sh", "usr/lib/consul-docker-host/defaults"} <= names
    assert {"postinst", "post"} <= {path.name for path in seen}


def test_shellcheck_accepts_the_maintainer_scripts_with_their_shared_parts(plan):
    (verdict,) = packages.shellcheck(dataclasses.replace(plan, entries=()))
    assert verdict.returncode == 0, verdict.output


def test_each_package_has_its_own_judge_and_warnings_count(plan: Plan) -> None:
    work = Workspace()
    deb = packages.validator_command(work, Path("x.deb"))
    assert deb[0] == "lintian"
    assert deb[-3:] == ["--fail-on", "error,warning,pedantic", "x.deb"]
    rpm = packages.validator_command(work, Path("x.rpm"))
    assert (rpm[0], "--strict" in rpm, rpm[-1]) == ("rpmlint", True, "x.rpm")


def test_a_package_is_validated_once_for_the_same_bytes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    package = tmp_path / "x.deb"
    package.write_bytes(b"one")
    codes = iter([1, 0, 0])
    monkeypatch.setattr(packages, "run", lambda *_, **__: result(next(codes)))
    assert [packages.check_package(Workspace(), package).returncode for _ in range(3)] == [1, 0, 0]
    assert list(codes) == [0], "what was accepted is remembered, a refusal is not"
    package.write_bytes(b"two")
    monkeypatch.setattr(packages, "run", lambda *_, **__: result(1))
    assert packages.check_package(Workspace(), package).returncode == 1
