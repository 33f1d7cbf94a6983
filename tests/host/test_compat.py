"""Scripts that import the modules of a released host program by their names go on working."""

from __future__ import annotations

import importlib

import pytest

from consul_docker_host.core.run import run
from host_program import compat
from tests.host.conftest import REPOSITORY, SCRIPTS


@pytest.mark.parametrize("commit", ["b12270f", "a5ff597"])
def test_every_module_of_a_release_can_be_imported(commit) -> None:
    listed = run(["git", "ls-tree", "-r", "--name-only", f"{commit}:files/{SCRIPTS}/host_program"], cwd=REPOSITORY)
    names = [path.removesuffix(".py").removesuffix("__init__").replace("/", ".") for path in listed.stdout.split()]
    assert len(names) > 80
    for name in names:
        assert importlib.import_module(f"host_program.{name}".rstrip("."))


@pytest.mark.parametrize("former", ["agent_api", "facts.drops", "links.guard", "registrar.contract"])
def test_a_former_name_is_the_same_module(former: str) -> None:
    module = importlib.import_module(f"host_program.{former}")
    assert module is importlib.import_module(module.__name__)
    assert module.__name__ != f"host_program.{former}"


def test_an_unknown_module_is_not_found() -> None:
    assert compat.find("host_program.nothing") is None
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("host_program.registrar.nothing")


def test_a_function_that_has_left_its_module_is_found_there() -> None:
    for former, names in {**compat.LEFT, "dns": ["Reply", "ask"], "settings": ["is_ipv4"]}.items():
        module = importlib.import_module(f"host_program.{former}")
        assert all(callable(getattr(module, name)) for name in names)
