"""What benchmarks print is kept with its day and machine, and reaches the performance page."""

from __future__ import annotations

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.settings.load import project_settings
from devtools.bench import figures
from devtools.bench.figures import VARIABLE, measuring, note, notes_file, record
from devtools.docs.figures import Figure, read_benchmarks
from devtools.docs.performance_page import with_results
from devtools.docs.pictures import draw_pictures
from tests.support.figures import OWN, compare, draw, tabulate, tell

PAGE = "before\n<!-- results of ./inv bench.one --with X -->\nold\n<!-- end of results -->\nafter\n"


@pytest.fixture
def work(tmp_path, monkeypatch):
    """Give a checkout with the pictures' templates, on an idle machine."""
    pictures = tmp_path / "docs" / "pictures"
    pictures.mkdir(parents=True)
    for name in ("_shapes.j2", "_benchmark.j2"):
        (pictures / name).write_bytes((ROOT / "docs" / "pictures" / name).read_bytes())
    monkeypatch.setattr(figures, "cores_in_use", lambda: 0.1)
    return Workspace(root=tmp_path)


def run(work, task, value):
    with measuring(work, task, rounds=1) as notes:
        note(notes, Figure(subject="a", value=value, goal=""))


def test_the_results_of_a_run_reach_the_page_and_its_picture(work, monkeypatch):
    with measuring(work, "bench.one", rounds=3) as notes:
        monkeypatch.setenv(VARIABLE, str(notes))
        compare("a < b", {OWN: 4000, "peer": 1000})
        draw("a curve", OWN, [(1, 2), (3, 4)])
        tabulate(("size", "time"), [("10", "1 s")])
        tell("fast", "4.00", ">= 3")
        tell("slow", "386 ms", "<= 100 ms")
        tell("plain", "7")
    assert record(work) == ("bench.one",)
    (one,) = read_benchmarks(work)
    page = with_results(PAGE, [one])
    assert page == (
        "before\n<!-- results of ./inv bench.one --with X -->\n\n"
        "![a < b; a curve](pictures/bench-one.svg)\n\n"
        "| size | time |\n| --- | --- |\n| 10 | 1 s |\n\n"
        "| measured | result | goal |\n| --- | --- | --- |\n"
        "| fast | 4.00 | ≥ 3, met |\n| slow | 386 ms | ≤ 100 ms, **missed** |\n| plain | 7 |  |\n\n"
        f"*`./inv bench.one --with X`, 3 rounds. {one.day} on {figures.machine()}.*\n\n"
        "<!-- end of results -->\nafter\n"
    )
    assert with_results(page, [one]) == page
    ((path, drawn),) = draw_pictures(work, project_settings(Workspace())).items()
    assert path.name == "bench-one.svg"
    assert "a &lt; b: this package 4,000, peer 1,000." in drawn
    assert '<rect class="bar" x="200" y="43" width="230.0"' in drawn
    assert '<rect class="peer" x="200" y="67" width="57.5"' in drawn, "a quarter of the length"


def test_a_record_replaces_only_the_tasks_that_have_run_since(work):
    run(work, "bench.one", "1")
    run(work, "bench.two", "2")
    assert record(work) == ("bench.one", "bench.two")
    run(work, "bench.one", "3")
    assert record(work) == ("bench.one",)
    assert [each.figures[0].value for each in read_benchmarks(work)] == ["3", "2"]


def test_a_run_that_did_not_end_is_not_recorded(work):
    def interrupted():
        with measuring(work, "bench.one", rounds=1) as notes:
            note(notes, Figure(subject="a", value="1", goal=""))
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        interrupted()
    note(notes_file(work, "bench.killed"), Figure(subject="a", value="1", goal=""))
    with pytest.raises(BuildError, match="no benchmark has run"):
        record(work)


def test_a_busy_machine_is_named(work, monkeypatch, capsys):
    monkeypatch.setattr(figures, "cores_in_use", lambda: 1.0)
    run(work, "bench.one", "1")
    record(work)
    assert read_benchmarks(work)[0].machine.endswith(", busy")
    assert "other programs use the processor" in capsys.readouterr().err
