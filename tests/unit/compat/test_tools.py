"""The former names of the tasks, the test runner, the benchmarks and the manual's generators."""

import dataclasses
import xml.etree.ElementTree as ET
from unittest.mock import create_autospec

import pytest

from consul_docker_host import bench, bench_repository, commands, suites
from consul_docker_host.core import environment
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.docs import charts, commands_page, figures, inventory_keys
from consul_docker_host.prove import budget, consul_binary, junit, lock_files, repeat, results, shards, summary, times
from consul_docker_host.prove import suites as later_suites
from consul_docker_host.settings.sources import Given

NAME = "tests/unit/test_a.py::test_b"


@pytest.fixture
def work(tmp_path):
    return Workspace(root=tmp_path)


def mocked(monkeypatch, module, name, **options):
    mock = create_autospec(getattr(module, name), **options)
    monkeypatch.setattr(module, name, mock)
    return mock


def test_a_story_is_a_case_of_today():
    case = results.Case(suite="unit", name=NAME, outcome=results.Outcome.failed, text="a\0b")
    story = results.Story(**dataclasses.asdict(case))
    assert isinstance(case, results.Story)
    assert {case} == {story} != {dataclasses.replace(story, fixtures=(("host", 1.0),))}
    assert results.after_retry(stories=[story], retried=[results.Story(suite="unit", name=NAME)])[0].earlier == "a\0b"
    assert (
        summary.repeat_command(story=story) == results.repeat_command(story=case) == f"./inv test.unit --args='{NAME}'"
    )
    result = results.SuiteResult(suite="unit", stories=(story,), seconds=1.0)
    assert result.stories == result.failures == (case,)
    failure = ET.fromstring(junit.junit_text(result)).find("*/testcase[@name='test_b']/failure")  # noqa: S314
    assert failure.text == r"a\x00b"


def test_story_of_reads_the_phases_of_both_releases():
    assert results.story_of("unit", NAME, [{"when": "teardown", "outcome": "passed", "duration": 2.0}]).seconds == 2.0
    phase = {"when": "call", "outcome": "failed", "seconds": 3.0, "reason": "", "text": "no\nmore", "group": "g"}
    story = results.story_of("unit", NAME, [{**phase, "is_alone": True, "fixtures": [["host", 2]]}])
    assert (story.outcome, story.reason, story.group) == ("failed", "no", "g")
    tables = results.slowest(results.SuiteResult(suite="unit", stories=(story,), seconds=3.0))
    assert tables[-1].split() == ["2.0", "s", "1", "host"]


def test_a_failed_round_keeps_its_record(work, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_PLUGINS", "pytest_reportlog.plugin")
    (work.root / "test_a.py").write_text("def test_b():\n    raise ValueError('wrong')\n")
    wanted, record = repeat.Wanted(story="test_a.py", suite="unit", times=1, load=0), work.root / "1.jsonl"
    assert repeat.run_once(work, wanted, record).text == "test_a.py::test_b\nValueError: wrong"
    assert record.exists()


def test_the_budget_is_that_of_the_file_or_else_of_today(work, capsys):
    assert budget.read_budget(work, ("unit",)) == (budget.Allowance(suites=("unit",), seconds=budget.BUDGET["warm"]),)
    budget.budget_file(work).parent.mkdir()
    budget.budget_file(work).write_text('whole = 9\nbudget = [{suites = ["unit"], seconds = 5}]')
    assert (budget.read_whole(work), budget.read_budget(work, ("unit",))[0].seconds) == (9, 5)
    times.save_whole(work, 77.0)
    budget.compare(work, ("unit",))
    assert "77 s" in capsys.readouterr().out


def test_helpers_of_the_runner(work):
    assert shards.max_seconds([("a", "x"), ("a", "y")], [1, 2], {"a": {"x": 2.0, "y": 5.0}}, {}) == 5.0
    assert later_suites.story_options(Workspace(), distro="", story="upgrade") == "--story=upgrade"
    with pytest.raises(BuildError, match=r"does not pin Consul 0\.0\.0"):
        consul_binary.build_from_source("0.0.0", work.root / "consul")


def test_a_suite_of_the_first_release_tests_dist_and_returns_a_bool(work, monkeypatch):
    work.dist.mkdir()
    (work.dist / "a.deb").touch()
    mocked(monkeypatch, later_suites, "lacking", return_value=["root"])
    assert suites.run_suite(work, suites.SUITES["vm"], long=False, args="") is False
    assert (later_suites.tested(work).dist / "a.deb").exists()
    with pytest.raises(BuildError, match="failed: second"):
        suites.run_suites((), first={"first": lambda: True, "second": lambda: False})


def test_tasks_of_the_first_release_take_the_name_of_a_settings_file(monkeypatch, tmp_path):
    build, verify = mocked(monkeypatch, commands.build, "build_deb"), mocked(monkeypatch, commands.verify, "verify")
    deploy = mocked(monkeypatch, commands.deploy, "deploy")
    commands.build_deb(settings="a.toml")
    commands.verify()
    commands.deploy(inventory="fleet.py", dry=True)
    build.assert_called_once_with(backend="auto", settings=Given(files=("a.toml",)))
    verify.assert_called_once_with(settings=Given(), strict=True)
    deploy.assert_called_once_with(inventory="fleet.py", limit="", waves="1,10%", dry=True, json=False)
    with pytest.raises(BuildError, match="is a directory"):
        commands.settings_path(str(tmp_path))


def test_benchmarks_of_the_first_release():
    seconds = iter([9.0, 9.0, 1.0, 2.0])
    assert bench.measure({"bare": seconds.__next__, "own": seconds.__next__}, 1) == {"bare": 1.0, "own": 2.0}
    assert bench_repository.ratios({"a": 1.0, "b": 2.0, "c": 4.0})[1].row()[:3] == ("0.25", "<= 1.00", "met")


def test_an_environment_with_pip(work, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(work.root / "cache"))
    venv = environment.Environment(root=work.root)
    folder = environment.site_packages(venv) / "a_b-1.dist-info"
    folder.mkdir(parents=True)
    (folder / "METADATA").write_text("Name: A_b\n")
    assert environment.missing(["a-b", "pytest"], folder=folder.parent) == ["pytest"]
    assert environment.missing(["a-b", "pytest"]) == ["a-b"]
    assert environment.pip_command(venv, "build")[-2:] == ["--requirement", str(venv.lock("build"))]
    venv.lock("build").parent.mkdir()
    venv.lock("build").write_text("a==1 \\\n    --hash=sha256:0\n")
    assert lock_files.locked_pins(venv, ["build", "absent"]) == ["a==1"]


def test_pages_and_charts():
    task = commands_page.TaskHelp(name="build", text="Build.", options=(), programs=("cdh", "./inv"))
    assert "Build.\n\nA task of `cdh` and `./inv`." in commands_page.tasks_page([task])
    assert "| key | default | meaning |" in inventory_keys.inventory_keys_page()
    (chart,) = charts.make_charts([figures.Curve(chart="a", name="b", points=((0.0, 1.0), (5.0, 1000.0)))])
    assert chart.lines[0].points == ((0.0, 0.0), (1.0, 1.0))
