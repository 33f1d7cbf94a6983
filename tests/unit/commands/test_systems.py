"""On another system than Linux, a task that needs Linux says so before it does anything."""

import sys

import pytest
from invoke.context import Context
from invoke.exceptions import Exit

from consul_docker_host.commands.table import IN_CHECKOUT, OF_USERS
from consul_docker_host.commands.wiring import Wiring
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT


def message_of(task):
    def prepare(*_):
        raise BuildError("begun")

    with pytest.raises(Exit) as ended:
        Wiring(prepare=prepare).collection(OF_USERS, known_as=IN_CHECKOUT)[task](Context())
    return ended.value.message


@pytest.mark.parametrize("task", ["test", "image", "repo"])
def test_a_task_that_needs_linux_is_refused_on_macos(monkeypatch, task):
    assert message_of(task) == "begun"
    monkeypatch.setattr(sys, "platform", "darwin")
    assert message_of(task).startswith("this task needs Linux, not macOS: ")


@pytest.mark.parametrize("task", ["init", "build", "deploy", "deploy.status", "image.ami", "repo.key"])
def test_other_tasks_begin_on_macos(monkeypatch, task):
    monkeypatch.setattr(sys, "platform", "darwin")
    assert message_of(task) == "begun"


def test_windows_gets_a_message_in_place_of_a_traceback():
    code = "import os, sys; sys.platform = 'win32'; del os.geteuid; import consul_docker_host"
    ended = run([sys.executable, "-c", code], cwd=ROOT / "packaging", check=False)
    assert ended.returncode == 1
    assert ended.stderr == "consul-docker-host needs Linux, not Windows\n  install and run it in WSL 2\n"
