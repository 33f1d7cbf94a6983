"""An application's files change all or not at all, whatever stops an update."""

import contextlib
import errno
import itertools
import os
import subprocess

import pytest

from host_program.applications import command, project, staging, unit
from host_program.applications.compose import StartError
from host_program.system.output import Failure
from tests.host.applications.kit import COPY, copied

FIRST = {"www/index": "1", "www/dropped": "1", "a/file": "1", "b": "1", "same": "0"}
SECOND = {"www/index": "2", "www/new/page": "2", "a": "2", "b/file": "2", "same": "0"}
WWW = [{"type": "bind", "source": "./www", "target": "/www"}]
STEPS = ("replace", "unlink", "mkdir", "rmdir", "fsync")
KILLED = 9


def files(host):
    return {name: text for name, text in copied(host).items() if name != "compose.yaml"}


def leftovers(host):
    return [path.name for path in (host.root / COPY).rglob("*") if "staged" in path.name or "docker-host" in path.name]


def interrupt(patch, step, stop):
    """Call ``stop`` in place of the update's change of the disk that has this number."""
    count = itertools.count()

    def counted(real):
        def call(*arguments, **options):
            return (stop if next(count) == step else real)(*arguments, **options)

        return call

    for name in STEPS:
        patch.setattr(os, name, counted(getattr(os, name)))


def is_killed(release, step):
    """Run the update in a process that ends without any clean-up at a step; return False if there is no such step."""
    if child := os.fork():
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        assert code in {0, KILLED}
        return code == KILLED
    try:
        interrupt(pytest.MonkeyPatch(), step, lambda *_, **__: os._exit(KILLED))
        release(files=SECOND, volumes=WWW)
        os._exit(0)
    finally:
        os._exit(1)


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
@pytest.mark.parametrize("then", [FIRST, SECOND], ids=["back", "forward"])
def test_a_kill_at_any_step_leaves_one_release_whole(host, release, then):
    seen = []
    for step in itertools.count():
        application = release(files=FIRST, volumes=WWW)
        host.write(f"{COPY}/shop/www/upload", "data")
        if not is_killed(release, step):
            break
        # systemd runs this after the unit's process has ended. After a power cut, the next attempt begins with it.
        if step % 2:
            command.main(application.host, ["settle", "shop"])
            seen.append(files(host))
        release(files=then, volumes=WWW)
        assert (files(host), leftovers(host)) == (then | {"www/upload": "data"}, []), step
    assert [each for each, _ in itertools.groupby(seen)] == [each | {"www/upload": "data"} for each in (FIRST, SECOND)]


def test_a_full_disk_at_any_step_leaves_one_release_whole(host, release):
    seen, failed = [], []

    def fail(*_, **__):
        failed.append(step)
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    for step in itertools.count():
        application = release(files=FIRST, volumes=WWW)
        with pytest.MonkeyPatch.context() as patch, contextlib.suppress(Failure, OSError):
            interrupt(patch, step, fail)
            release(files=SECOND, volumes=WWW)
        if step not in failed:
            break
        command.main(application.host, ["settle", "shop"])
        assert files(host) in (FIRST, SECOND), step
        assert leftovers(host) == [], step
        seen.append(files(host))
    assert FIRST in seen


@pytest.fixture
def mount(host):
    """Give a function that mounts a small disk below the applications' directory."""
    with contextlib.ExitStack() as stack:

        def mount(name, size):
            path = host.root / COPY / name
            path.mkdir(parents=True, exist_ok=True)
            stack.callback(os.system, f"umount {path}")  # subprocess.run is the fake Docker's
            assert subprocess.call(["mount", "-t", "tmpfs", "-o", f"size={size}", "none", path]) == 0

        yield mount


@pytest.mark.needs("root")
@pytest.mark.parametrize("disk", ["", "shop/www"], ids=["the applications' disk", "a disk inside the application"])
def test_a_release_that_does_not_fit_is_refused_before_the_drain(host, mount, docker, release, disk):
    mount(disk, "3m")
    release(files=FIRST, volumes=WWW)
    with pytest.raises(StartError, match=r"needs 4 MiB on .*, which has 2 MiB free"):
        release(files=SECOND | {"www/large": "x" * (2 << 20)}, volumes=WWW)
    assert (docker.events, files(host), leftovers(host)) == ([], FIRST, [])
    release(files=SECOND, volumes=WWW)
    assert (files(host), leftovers(host)) == (SECOND, [])


def test_the_files_are_copied_before_the_drain_but_not_where_containers_see_them(host, docker, release):
    release(files=FIRST, volumes=WWW)
    during = []
    docker.during_drain = lambda: during.append((files(host), leftovers(host)))
    release(files=SECOND, volumes=WWW)
    assert during == [(FIRST, ["shop.staged"])]


def test_a_start_without_a_change_needs_no_space(release, monkeypatch):
    application = release(files=FIRST, volumes=WWW)
    monkeypatch.setattr(staging.disks, "measure", lambda _: staging.disks.Disk(1, 1 << 30, 0, 1, 1))
    unit.start(application)
    assert application.record().fingerprint == application.fingerprint()


def test_the_longest_name_of_a_package_can_be_installed_and_saved(host, release):
    name = "www/" + "n" * 240
    release(files={name: "1"}, volumes=WWW)
    host.write(f"{COPY}/shop/{name}", "edited")
    application = release(files={name: "2"}, volumes=WWW)
    assert files(host) == {name: "2", f"{name}.saved": "edited"}
    assert name in project.read_list(application.host.path(application.copied))
