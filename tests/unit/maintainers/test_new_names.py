"""Lint refuses a public name that no release had, unless it is listed as intended."""

import sys

import pytest

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers import lint
from tests.support import new_names, python_names

SOURCE = "LIMIT = 1\n\n\nclass Plan:\n    size: int\n"
RELEASED = {"sample", "sample.plan", "sample.plan.LIMIT", "sample.plan.Plan", "sample.plan.Plan.size"}


@pytest.fixture
def complain(tmp_path, monkeypatch):
    """Give a function that adds text to a file of a released package, and returns each complaint up to its verb."""
    package = tmp_path / "sample"
    package.mkdir()
    (package / "__init__.py").touch()
    (package / "plan.py").write_text(SOURCE)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(python_names, "PACKAGES", ("sample",))

    def add_and_lint(file, text, intended=""):
        with (package / file).open("a") as source:
            source.write(text)
        found = new_names.complaints(["sample"], RELEASED, new_names.intended_in(intended))
        return [" ".join(line.split()[:2]) for line in found]

    yield add_and_lint
    for name in [name for name in sys.modules if name.partition(".")[0] == "sample"]:
        del sys.modules[name]


@pytest.mark.parametrize(
    ("file", "text", "complaint"),
    [
        ("plan.py", "def helper(): pass\n", "sample/plan.py:6: sample.plan.helper"),
        ("plan.py", "_A, OTHER = 1, 2\n", "sample/plan.py:6: sample.plan.OTHER"),
        ("plan.py", "    count: int\n", "sample/plan.py:6: sample.plan.Plan.count"),
        ("plan.py", "    def run(self): pass\n", "sample/plan.py:6: sample.plan.Plan.run"),
        ("plan.py", "    def __init__(self):\n        self.left = 0\n", "sample/plan.py:7: sample.plan.Plan.left"),
        ("plan.py", "class Wave:\n    size: int\n", "sample/plan.py:6: sample.plan.Wave"),
        ("plan.py", "from os import sep\n__all__ = ['sep']\n", "sample/plan.py:1: sample.plan.sep"),
        ("waves.py", "def split(): pass\n", "sample/waves.py:1: sample.waves"),
    ],
)
def test_a_new_public_name_is_refused_once_with_its_place(complain, file, text, complaint):
    assert complain(file, text) == [complaint]


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("plan.py", "    _count: int\n"),
        ("plan.py", "def _helper(): pass\n"),
        ("plan.py", "from os import sep\n"),
        ("_waves.py", "def split(): pass\n"),
    ],
)
def test_a_private_or_imported_name_passes(complain, file, text):
    assert complain(file, text) == []


def test_an_intended_class_does_not_cover_its_members(complain):
    found = complain("plan.py", "class Wave:\n    size: int\n", intended="sample.plan.Wave  # for users\n")
    assert found == ["sample/plan.py:7: sample.plan.Wave.size"]


def test_the_list_keeps_no_name_that_is_gone_or_released(complain):
    assert complain("plan.py", "", intended="# names\nsample.plan.gone\nsample.plan.LIMIT\n") == [
        f"{new_names.SHOWN}:2: sample.plan.gone",
        f"{new_names.SHOWN}:3: sample.plan.LIMIT",
    ]


def test_lint_runs_the_check():
    assert lint.commands(Workspace(), without=["actionlint"])["public names"][-1] == new_names.__name__
