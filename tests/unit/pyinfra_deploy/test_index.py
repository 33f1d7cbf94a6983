"""The deploy reads what applications need from the package that it installs."""

import json
import subprocess

import pytest

from pyinfra_deploy.index import INDEX, Indexed, applications_index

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
        ]
        macros += [f"_rpmfilename consul-docker-host-{version}-1.noarch.rpm", "__os_install_post %{nil}"]
        command = ["rpmbuild", "-bb", *(f"--define={macro}" for macro in macros), tree / "a.spec"]
    subprocess.run(command, check=True, capture_output=True)


@pytest.mark.parametrize(
    ("family", "compression"), [("deb", "xz"), ("deb", "gzip"), ("rpm", "xz"), ("rpm", "gzip"), ("rpm", "zstd")]
)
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
def test_a_damaged_package_is_left_to_the_installation(tmp_path, name):
    (tmp_path / name).write_text("damaged")
    assert applications_index({"cdh_packages": str(tmp_path)}) is None
