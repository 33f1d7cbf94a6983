"""`check` and `status` warn of a nearly full disk of Docker or Consul, and name a large log."""

import json
import os

import pytest

from host_program.containers import large_logs
from host_program.system import disks
from host_program.system.disks import Disk
from pyinfra_deploy.outcome import warnings_of
from tests.host.healthy import in_process

MIB, GIB = 2**20, 2**30
FULL = Disk(device=1, size=150 * MIB, free=2 * MIB, inodes=0, free_inodes=0)
FINE = FULL._replace(device=2, free=100 * MIB)
LOG = "/srv/docker/containers/abc/abc-json.log"
INFO = {"DockerRootDir": "/srv/docker", "DriverStatus": [["driver-type", "io.containerd.snapshotter.v1"]]}


@pytest.fixture
def mounted(healthy, monkeypatch):
    """Give the disk of each directory; all others are fine."""
    given = {}
    monkeypatch.setattr(disks, "measure", lambda path: given.get(path.removeprefix(str(healthy.host.root)), FINE))
    healthy.set_answer("info", json.dumps(INFO))
    os.truncate(healthy.host.write(LOG[1:], ""), 140 * MIB)
    healthy.host.write("srv/docker/containers/abc/config.v2.json", '{"Name": "/shop-web-1"}')
    return given


@pytest.fixture
def command(healthy, monkeypatch, capsys):
    return in_process(healthy, monkeypatch, capsys)


def warning(command):
    """Return the only warning, as the fleet's status gets it."""
    report = json.loads(command("check", "--json", code=1))
    assert report["ok"]
    (found,) = warnings_of(report)
    return found


@pytest.mark.parametrize(
    ("size", "least"), [(160 * MIB, 40 * MIB), (4 * GIB, 512 * MIB), (40 * GIB, 4 * GIB), (4000 * GIB, 10 * GIB)]
)
def test_the_threshold_fits_the_size(size, least):
    assert [FULL._replace(size=size, free=free).lacks_space for free in (least - 1, least)] == [True, False]


def test_no_log_is_measured_on_a_disk_with_space(mounted, command, monkeypatch):
    monkeypatch.delattr(large_logs, "find")
    assert "nearly full" not in command("check")


@pytest.mark.parametrize("is_answering", [True, False])
def test_a_shared_disk_has_one_line_with_the_log(healthy, mounted, command, is_answering):
    mounted |= {"/srv/docker": FULL, "/opt/consul": FULL}
    if not is_answering:
        healthy.set_answer("info", "")
        healthy.host.write("etc/docker/daemon.json", '{"data-root": "/srv/docker"}')
    found = warning(command)
    assert found.text == (
        "the disk of Docker (/srv/docker) and Consul (/opt/consul) is nearly full: 2 MiB of 150 MiB are free; "
        "the log of the container shop-web-1 has 140 MiB"
    )
    assert f"truncate -s 0 {LOG};" in found.remedy
    assert found.text in command("status")


@pytest.mark.parametrize(
    ("directory", "containerd"),
    [("/opt/consul", ""), ("/var/lib/containerd", '#root = "/a"\n[plugins]\nroot = "/b"'), ("/c", "root = '/c'")],
)
def test_a_log_on_another_disk_is_not_blamed(healthy, mounted, command, directory, containerd):
    healthy.host.write("etc/containerd/config.toml", containerd)
    mounted[directory] = FULL
    assert warning(command).text.endswith(f"({directory}) is nearly full: 2 MiB of 150 MiB are free")


@pytest.mark.parametrize(
    ("disk", "remedy"),
    [(FULL._replace(size=40 * GIB), "du -xh -d"), (FINE._replace(inodes=1000, free_inodes=3), "du -xh --inodes")],
)
def test_a_log_is_not_blamed_if_emptying_it_would_not_help(mounted, command, disk, remedy):
    mounted["/srv/docker"] = disk
    assert remedy in warning(command).remedy
