"""`./inv test.consul`: the drills and the tests of the table of Consul's internals, with one version of Consul."""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.testbed import consul_binary
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, architecture
from tests.support.release_site import publish, serving, write_index
from tests.unit.kit import fake_program
from tools.commands import test as commands
from tools.release.status import NEW_ORIGIN
from tools.runner import consul, suites
from tools.runner.results import Case, Outcome, SuiteResult

NAMED = [name for names in consul.named_tests(Workspace()).values() for name in names]


@pytest.mark.parametrize("name", NAMED)
def test_every_test_of_the_table_exists(name: str) -> None:
    file, *path = name.partition("[")[0].split("::")
    assert Path(file).match("test_*.py"), "the page may name only files of tests, and tests in them"
    body = ast.parse((ROOT / file).read_text()).body
    for part in path:
        defined = {node.name: node.body for node in body if isinstance(node, ast.FunctionDef | ast.ClassDef)}
        assert part in defined
        body = defined[part]


def with_page(root: Path, text: str) -> Workspace:
    (root / consul.PAGE).parent.mkdir(parents=True, exist_ok=True)
    (root / consul.PAGE).write_text(text)
    return Workspace(root=root)


def test_the_tests_of_the_page_are_grouped_by_suite(tmp_path: Path) -> None:
    text = "| `a.py` | `tests/host/test_a.py`, `tests/install/test_b.py::test_c[x y]` | `tests/host/test_a.py` |"
    assert consul.named_tests(with_page(tmp_path, text)) == {
        "unit": ["tests/host/test_a.py"],
        "install": ["tests/install/test_b.py::test_c[x y]"],
    }
    for wrong, said in (("`tests/support/a.py`", "belongs to no suite"), ("nothing", "names no test")):
        with pytest.raises(BuildError, match=said):
            consul.named_tests(with_page(tmp_path, wrong))


@pytest.fixture
def mirror(tmp_path: Path, archive_key: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[list[tuple[str, str]]]:
    """Serve fake releases on the loopback, and give the option and the variable of each run that is started."""
    site, started = tmp_path / "site", []
    for version in ("9.9.3", "9.10.0"):
        publish(site, archive_key, version, {architecture(): f"#!/bin/sh\necho Consul v{version}\n".encode()})
    write_index(site, ["9.9.3", "9.10.0", "9.10.1+ent", "9.11.0-rc1", "9.8.0"])
    monkeypatch.setattr(consul, "follow", lambda argv, *, env, **_: started.append((argv[-1], env[VARIABLE])) or 0)
    monkeypatch.setattr(consul_binary, "build_program", lambda *_, **__: pytest.fail("nothing is built"))
    monkeypatch.setattr(commands, "_prepare_tests", lambda *_, **__: pytest.fail("it is another Consul"))
    with serving(site) as variables:
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        yield started


@pytest.mark.parametrize(("given", "release"), [("latest", "9.10.0"), ("9.9", "9.9.3"), ("9.9.3", "9.9.3")])
def test_another_version_is_fetched_and_tested(mirror, given: str, release: str) -> None:
    commands.run_consul_tests(consul=given)
    assert mirror == [(f"--consul={release}", release)]


def test_a_failure_with_another_version_fails_the_task(mirror, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(consul, "follow", lambda *_, **__: 1)
    with pytest.raises(BuildError, match=r"failed with Consul 9\.10\.0"):
        commands.run_consul_tests(consul="latest")


@pytest.mark.parametrize(
    ("given", "said"),
    [
        ("9.9.4", r"cannot download Consul 9\.9\.4: .*not found"),
        ("9.8", r"cannot download Consul 9\.8\.0: "),
        ("9.7", r"has no free release of Consul 9\.7"),
        ("v9", "is not a version"),
    ],
)
def test_a_version_that_cannot_be_had_is_refused_before_any_test(mirror, given: str, said: str) -> None:
    with pytest.raises(BuildError, match=f"^--consul {given}: .*{said}") as refused:
        commands.run_consul_tests(consul=given)
    assert "--consul" in refused.value.hint
    assert mirror == []


def test_latest_is_refused_without_the_index(mirror, tmp_path: Path) -> None:
    (tmp_path / "site/index.json").unlink()
    with pytest.raises(BuildError, match=r"(?s)cannot find the newest release of Consul: .*_RELEASES"):
        commands.run_consul_tests(consul="latest")


def run_with(tmp_path: Path, monkeypatch, *cases: Case, drills: str = f"echo tested with Consul {VERSION}") -> None:
    """Run the task's tests with a shell script for `cdh`, and a suite that has these results."""
    fake_program(consul_binary.consul_folder(), "consul", "")
    monkeypatch.setattr(consul, "CDH", [str(fake_program(tmp_path, "cdh", f'echo "cdh $* ${VARIABLE}"; {drills}'))])
    monkeypatch.setattr(suites, "run_suite", lambda *_, **__: SuiteResult(suite="unit", cases=cases, seconds=1))
    consul.run_tests(Workspace(root=tmp_path), {"unit": ["tests/host/test_a.py::test_b"]})


GOOD = Case(suite="unit", name="tests/host/test_a.py::test_b[1]")


def skipped(reason: str) -> Case:
    return Case(suite="unit", name="tests/host/test_a.py::test_b[2]", outcome=Outcome.skipped, reason=reason)


def test_the_last_lines_name_the_consul(tmp_path: Path, monkeypatch, capsys) -> None:
    run_with(tmp_path, monkeypatch, GOOD, skipped("needs Consul 1.17"))
    out = capsys.readouterr().out
    assert f"cdh test --drills --strict {VERSION}\n" in out
    assert "\n2 passed, 0 failed, 1 skipped\n" in out
    assert out.endswith(f"\npassed with Consul {VERSION}\n")


@pytest.mark.parametrize(
    ("cases", "said"),
    [
        ((GOOD, skipped("not today")), "was skipped: not today"),
        ((GOOD, skipped("needs root")), "was skipped: needs root"),
        ((Case(suite="unit", name="tests/host/test_a.py::test_b2"),), "test_b\n.*was not run"),
    ],
)
def test_a_test_that_did_not_run_fails(tmp_path: Path, monkeypatch, cases: tuple[Case, ...], said: str) -> None:
    with pytest.raises(BuildError, match=f"(?s){said}.*failed with Consul {VERSION}"):
        run_with(tmp_path, monkeypatch, *cases)


@pytest.mark.parametrize(
    "drills", [f"echo tested with Consul {VERSION}; exit 1", f"echo tested with Consul {VERSION}1"]
)
def test_the_drills_have_to_pass_with_this_consul(tmp_path: Path, monkeypatch, drills: str) -> None:
    with pytest.raises(BuildError, match=r"(?s)failed: drills \(1\).*\./inv test\.own --drills --strict"):
        run_with(tmp_path, monkeypatch, GOOD, drills=drills)


def test_the_workflow_tests_the_latest_consul_weekly_on_request_and_for_a_release() -> None:
    workflow = yaml.safe_load((ROOT / ".github/workflows/45-weekly-consul.yml").read_text())
    # YAML reads the key "on" as true.
    assert set(workflow[True]) == {"schedule", "workflow_dispatch", "workflow_call"}
    (step,) = (step for step in workflow["jobs"]["consul"]["steps"] if "./inv test.consul" in step.get("run", ""))
    assert step["env"]["CONSUL"] == "${{ inputs.version || 'latest' }}"


def test_it_is_the_owners_first_step_after_the_remote() -> None:
    assert NEW_ORIGIN.splitlines()[-1].startswith("sudo ./inv test.consul --consul latest")
