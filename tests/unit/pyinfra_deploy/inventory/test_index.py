"""The deploy reads what applications need from the package that it installs."""

import gzip
import json
import subprocess

import pytest

from pyinfra_deploy.inventory.content import content_digest, package_files
from pyinfra_deploy.inventory.index import INDEX, Indexed, applications_index

SHOP = {"name": "shop", "variables": ["PASSWORD"], "defaults": ["TAG"], "data": ["the volume rows"]}
PAYLOADS = {"xz": "xzdio", "gzip": "gzdio", "zstd": "zstdio"}
CONTROL = "Package: consul-docker-host\nVersion: 1\nArchitecture: all\nMaintainer: a <a@example.org>\nDescription: a\n"
SPEC = "Name: consul-docker-host\nVersion: {0}\nRelease: 1\nSummary: a\nLicense: MIT\nBuildArch: noarch\n"
SPEC += "%description\n%install\ncp -r {1}/usr %{{buildroot}}\n%files\n/usr/share/*\n"


def build(directory, family, index, *, version="1.0.0", compression="xz"):
    tree = directory / f"tree-{version}"
    path = tree / INDEX.lstrip("/")
    path.parent.mkdir(parents=True)
    (path.parent / "an-odd-size").write_text("12345")
    if index is not None:
        path.write_text(json.dumps(index))
    if family == "deb":
        (tree / "DEBIAN").mkdir(mode=0o755)
        (tree / "DEBIAN/control").write_text(CONTROL)
        command = ["dpkg-deb", f"-Z{compression}", "-b", tree, directory / f"consul-docker-host_{version}_all.deb"]
    else:
        (tree / "a.spec").write_text(SPEC.format(version, tree))
        macros = [
            f"_topdir {tree}/top",
            f"_rpmdir {directory}",
            f"_binary_payload w1.{PAYLOADS[compression]}",
            "_rpmformat 4",
        ]
        macros += [f"_rpmfilename consul-docker-host-{version}-1.noarch.rpm", "__os_install_post %{nil}"]
        command = ["rpmbuild", "-bb", *(f"--define={macro}" for macro in macros), tree / "a.spec"]
    subprocess.run(command, check=True, capture_output=True)


@pytest.mark.parametrize("compression", PAYLOADS)
@pytest.mark.parametrize("family", ["deb", "rpm"])
def test_the_index_is_that_of_the_highest_version(tmp_path, family, compression):
    data = {"cdh_packages": str(tmp_path)}
    assert applications_index(data) is None
    build(tmp_path, family, None, compression=compression)
    assert applications_index(data) is None
    build(tmp_path, family, [SHOP], version="1.1.0", compression=compression)
    assert applications_index(data) == (
        Indexed(name="shop", variables=("PASSWORD",), defaults=("TAG",), data=("the volume rows",)),
    )
    assert applications_index(data | {"cdh_repository_url": "https://packages.example"}) is None


@pytest.mark.parametrize("name", ["consul-docker-host_1_all.deb", "consul-docker-host-1-1.noarch.rpm"])
def test_a_damaged_package_has_no_index(tmp_path, name):
    (tmp_path / name).write_text("damaged")
    assert applications_index({"cdh_packages": str(tmp_path)}) is None


def test_the_rpm_has_the_index_if_the_deb_is_damaged(tmp_path):
    (tmp_path / "consul-docker-host_1_all.deb").write_text("damaged")
    build(tmp_path, "rpm", [SHOP])
    assert [each.name for each in applications_index({"cdh_packages": str(tmp_path)})] == ["shop"]


@pytest.mark.parametrize("compression", PAYLOADS)
@pytest.mark.parametrize("family", ["deb", "rpm"])
def test_a_cut_package_is_refused(tmp_path, family, compression):
    build(tmp_path, family, [SHOP], compression=compression)
    (package,) = tmp_path.glob(f"*.{family}")
    whole = package.read_bytes()
    assert content_digest(package, family)
    for length in (0, 100, len(whole) // 2, len(whole) - 100, len(whole) - 3):
        package.write_bytes(whole[:length])
        with pytest.raises(ValueError, match=f"{package} is not a valid {family}; .* build makes a new one"):
            package_files(package, family)


def test_the_archive_of_rpm_6_is_refused_as_such(tmp_path):
    build(tmp_path, "rpm", [SHOP], compression="gzip")
    (package,) = tmp_path.glob("*.rpm")
    headers = package.read_bytes().rpartition(b"\x1f\x8b\x08")[0]
    package.write_bytes(headers + gzip.compress(b"07070X00000000\0\0" + b"1" * 200))
    with pytest.raises(ValueError, match=f"{package} has the format of rpm 6, which the deploy cannot read; .* build"):
        package_files(package, "rpm")
