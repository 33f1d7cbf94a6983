"""The tests' files are kept in memory only where they fit and can be run, and the caller has not chosen a place."""

import os
from types import SimpleNamespace

import pytest

from tools.runner import scratch


@pytest.fixture
def memory(tmp_path, monkeypatch):
    system = SimpleNamespace(f_flag=0, f_bavail=2**20, f_frsize=4096)
    monkeypatch.setattr(scratch, "MEMORY", tmp_path)
    monkeypatch.setattr(os, "statvfs", lambda _: system)
    monkeypatch.delenv("TMPDIR", raising=False)
    monkeypatch.delenv("PYTEST_DEBUG_TEMPROOT", raising=False)
    return system


@pytest.mark.usefixtures("memory")
def test_four_gibibytes_are_enough(tmp_path):
    assert scratch.in_memory() == {"PYTEST_DEBUG_TEMPROOT": str(tmp_path)}


@pytest.mark.parametrize(("field", "value"), [("f_bavail", 2**20 - 1), ("f_flag", os.ST_NOEXEC)])
def test_the_memory_of_a_container_is_not_used(memory, field, value):
    setattr(memory, field, value)
    assert scratch.in_memory() == {}


@pytest.mark.usefixtures("memory")
@pytest.mark.parametrize("variable", ["TMPDIR", "PYTEST_DEBUG_TEMPROOT"])
def test_the_callers_choice_holds(monkeypatch, variable):
    monkeypatch.setenv(variable, "/var/tmp")
    assert scratch.in_memory() == {}
