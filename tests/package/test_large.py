"""nfpm writes a large package with little memory, and dpkg takes it like any other."""

import filecmp
import os
from pathlib import PurePath

import pytest

from consul_docker_host.backends import nfpm
from consul_docker_host.core.run import run
from consul_docker_host.package.description import FORMATS
from tests.package.readers import read_deb
from tests.support.overlay import own_plan

LARGE, MIB = "opt/shop/large.bin", 1 << 20
# tar has a second header for a long name.
SMALL = {f"opt/shop/{'é' * 60} a": "x", "opt/shop/empty": "", "opt/shop/link": PurePath("empty"), "etc/shop.conf": "a"}


@pytest.fixture(scope="module")
def plan(tmp_path_factory):
    folder = tmp_path_factory.mktemp("large")
    return own_plan(folder, SMALL | {LARGE: os.urandom(48 * MIB + 1)})


@pytest.fixture(scope="module")
def packages(plan, tmp_path_factory):
    """Give each format's package, and the memory that nfpm has needed for it."""
    folder, made = tmp_path_factory.mktemp("packages"), {}
    measure = "import os, sys; print(os.wait4(os.spawnv(os.P_NOWAIT, sys.argv[1], sys.argv[1:]), 0)[2].ru_maxrss)"
    printed = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(nfpm, "run", lambda argv, **more: printed.append(run(["python3", "-c", measure, *argv], **more)))
        for each in FORMATS:
            nfpm.build_with_nfpm(plan, each, folder / f"large.{each}")
            made[each] = folder / f"large.{each}", int(printed[-1].stdout.split()[-1]) << 10
    return made


@pytest.mark.parametrize("package_format", FORMATS)
def test_nfpm_needs_less_memory_than_the_files_have(packages, package_format):
    assert packages[package_format][1] < 48 * MIB


def test_the_deb_is_the_one_that_nfpm_writes_in_memory(plan, packages, tmp_path, monkeypatch):
    deb = packages["deb"][0]
    monkeypatch.setattr(nfpm, "LARGEST_IN_MEMORY", 1 << 40)
    nfpm.build_with_nfpm(plan, "deb", tmp_path / "whole.deb")
    streamed, whole = read_deb(deb), read_deb(tmp_path / "whole.deb")
    assert (streamed.data, streamed.fields) == (whole.data, whole.fields)
    assert streamed.texts | {"control": ""} == whole.texts | {"control": ""}
    run(["dpkg-deb", "--extract", str(deb), str(tmp_path / "root")])
    assert filecmp.cmp(tmp_path / "root" / LARGE, plan.tree / LARGE, shallow=False)
