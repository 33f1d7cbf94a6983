"""Each task, flag, setting, command, JSON field, metric and unit of the last release still exists."""

import sys
import tomllib

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT

RECORD = ROOT / "tests/released/surface-0.9.0.toml"


def names_in(text):
    return {
        f"{kind}: {name} {member}".rstrip()
        for kind, section in tomllib.loads(text).items()
        for name, members in section.items()
        for member in ("", *members)
    }


@pytest.fixture(scope="module")
def today():
    """Give this checkout's names, from a process of its own because pyinfra patches the one that imports it."""
    paths = {"PYTHONPATH": ".:packaging"}
    return names_in(run([sys.executable, "-B", "-m", "tests.support.surface"], cwd=ROOT, env=paths).stdout)


def test_no_public_name_of_the_last_release_has_disappeared(today):
    assert sorted(names_in(RECORD.read_text()) - today) == []


def test_the_public_python_names_exist():
    names = [
        "consul_docker_host.api.tasks",
        "pyinfra_deploy.host.consul_docker_host",
        "pyinfra_deploy.host.consul_docker_host_removed",
        "pyinfra_deploy.operations",
        "pyinfra_deploy.facts",
    ]
    program = "import pkgutil, sys; print(*(pkgutil.resolve_name(name).__name__ for name in sys.argv[1:]))"
    found = run([sys.executable, "-Bc", program, *names], cwd=ROOT, env={"PYTHONPATH": ".:packaging"}).stdout.split()
    assert found == ["tasks", "consul_docker_host", "consul_docker_host_removed", *names[3:]]
