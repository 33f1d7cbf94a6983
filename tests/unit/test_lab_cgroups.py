"""Only a container's own root cgroup is changed. tests/vm/test_nested_engine.py has the same with a kernel."""

import errno
import os
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed import cgroups

OWN = str(os.getpid())


@pytest.fixture
def container(tmp_path):
    """Give the cgroup tree of a container whose root has this process, and the file that says so."""
    tree = tmp_path / "cgroup"
    tree.mkdir()
    for name, text in {"type": "domain", "procs": OWN, "controllers": "cpu memory", "subtree_control": ""}.items():
        (tree / f"cgroup.{name}").write_text(text)
    (tmp_path / "membership").write_text("0::/\n")
    return tree, tmp_path / "membership"


def test_the_processes_move_and_the_controllers_are_enabled(container):
    cgroups.allow_nested_containers(*container)
    assert (container[0] / "job/cgroup.procs").read_text() == OWN
    assert (container[0] / "cgroup.subtree_control").read_text() == "+cpu +memory"


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda tree, _: (tree / "cgroup.type").unlink(), id="a machine's root, or cgroup v1"),
        pytest.param(lambda _, own: own.write_text("0::/system.slice/a.scope\n"), id="not the namespace's root"),
        pytest.param(lambda tree, _: (tree / "cgroup.procs").write_text("0\n"), id="the mount of another cgroup"),
    ],
)
def test_any_other_cgroup_is_left_alone(container, change):
    change(*container)
    cgroups.allow_nested_containers(*container)
    assert not (container[0] / "job").exists()
    assert (container[0] / "cgroup.subtree_control").read_text() == ""


def refuse(monkeypatch, name, numbers):
    """Let the writes to files of that name fail with each error number in turn."""
    write, left = Path.write_text, list(numbers)

    def write_text(path, text, **options):
        if path.name == name and left:
            raise OSError(left[0], os.strerror(left.pop(0)))
        return write(path, text, **options)

    monkeypatch.setattr(Path, "write_text", write_text)


@pytest.mark.parametrize(("name", "number"), [("cgroup.procs", errno.ESRCH), ("cgroup.subtree_control", errno.EBUSY)])
def test_a_process_may_end_or_start_meanwhile(container, monkeypatch, name, number):
    refuse(monkeypatch, name, [number])
    cgroups.allow_nested_containers(*container)
    assert (container[0] / "cgroup.subtree_control").read_text() == "+cpu +memory"


@pytest.mark.parametrize(("number", "reason"), [(errno.EBUSY, "processes remain"), (errno.EROFS, "Read-only")])
def test_a_cgroup_that_cannot_be_prepared_is_an_error(container, monkeypatch, number, reason):
    monkeypatch.setattr(cgroups, "MOVE_SECONDS", -1)
    refuse(monkeypatch, "cgroup.subtree_control", [number])
    with pytest.raises(BuildError, match=f"(?s)cannot be prepared for a Docker engine: {reason}.*--privileged"):
        cgroups.allow_nested_containers(*container)
