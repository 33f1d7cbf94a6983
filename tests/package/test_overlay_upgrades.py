"""The real dpkg and rpm keep what a host has made of the overlay's files, and let the overlay replace others' files."""

import functools
import json

import pytest

from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import run
from tests.support.packages import NAME
from tests.support.private_root import INSTALL, REMOVE, PrivateRoot, build_package, write_project
from tests.support.releases import STORED, export_last_release, run_task

pytestmark = [pytest.mark.slow, pytest.mark.needs("root", "rpm")]

SERVICE = '[[services]]\nname = "acme"\nport = {}\n'
SERVICE_FILE = "etc/consul.d/acme.json"
OTHERS = ("etc/acme/issue", "opt/acme/tool")
REPLACE = f"overlay.replace = {json.dumps([f'/{name}' for name in OTHERS])}\n"
BOTH = pytest.mark.parametrize("family", ["deb", "rpm"])


def overlay(number):
    changed = dict.fromkeys(("changed", "changed, edited", "changed, deleted"), f"{number}\n")
    same = dict.fromkeys(("same", "same, edited", "same, deleted"), "same\n")
    return {f"etc/acme/{name}": text for name, text in (changed | same).items()}


EDITS = {
    **{name: "mine\n" for name in overlay(1) if name.endswith("edited")},
    **{name: None for name in overlay(1) if name.endswith("deleted")},
    SERVICE_FILE: "{}\n",
}


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    @functools.cache
    def make(family, number, replaces=False):
        files = overlay(number) | dict.fromkeys(OTHERS if replaces else (), f"ours {number}\n")
        settings = REPLACE * replaces + SERVICE.format(number)
        return build_package(tmp_path_factory.mktemp("project"), family, files, f"1.{number}", settings)

    return make


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    source = export_last_release(tmp_path_factory.mktemp("released") / "source")
    write_project(source, overlay(0), "1.0", SERVICE.format(9))
    run_task(source, "build.deb", "--backend=nfpm", "--settings=own.toml")
    return next(source.glob("dist/*.deb"))


def build_other(folder, family, number):
    """Return another package, which has one of the paths as a configuration file and the other as a plain one."""
    (folder / "content").write_text(f"theirs {number}\n")
    kinds = zip(OTHERS, ("config|noreplace", "file"), strict=True)
    contents = [{"src": "content", "dst": f"/{name}", "type": kind} for name, kind in kinds]
    config = {"name": "other", "arch": "all", "version": f"{number}", "maintainer": "nobody", "contents": contents}
    (folder / "nfpm.yaml").write_text(json.dumps(config))
    target = folder / f"other-{number}.{family}"
    run([str(python_program("nfpm")), "package", f"--target={target}"], cwd=folder)
    return target


def in_use(root):
    return {name: text for name, text in root.read("acme").items() if not name.endswith((".dpkg-dist", ".rpmnew"))}


def edited(number):
    return {name: text for name, text in (overlay(number) | EDITS).items() if text}


def others(root):
    return {in_use(root).get(name) for name in OTHERS}


def test_a_deb_has_no_conffile_of_the_user(build):
    """unattended-upgrades would skip the package on a host that has changed one."""
    listed = run(["dpkg-deb", "--info", str(build("deb", 1)), "conffiles"]).stdout
    assert "acme" not in listed
    assert "/etc/dnsmasq.d/consul.conf" in listed


def test_edits_and_deletions_outlast_upgrades_and_edits_a_removal(tmp_path, build):
    root = PrivateRoot(tmp_path, "deb")
    root.install(build("deb", 1))
    root.write(EDITS)

    output = root.install(build("deb", 2))
    assert in_use(root) == edited(2)
    assert (tmp_path / "etc/acme/changed, edited.dpkg-dist").read_text() == "2\n"
    assert ("keeping your /etc/acme/changed, edited" in output, "same, edited" in output) == (True, False)
    root.install(build("deb", 1))
    assert in_use(root) == edited(1)

    mine = {name: text for name, text in EDITS.items() if text}
    root.install(build("deb", 1))
    assert in_use(root) == overlay(1) | mine
    root.run("dpkg", "--remove", NAME)
    assert root.read("acme") == mine
    root.install(build("deb", 2))
    assert in_use(root) == overlay(2) | mine
    root.remove()
    assert root.read("acme") == {}


def test_edits_outlast_an_upgrade_from_a_release_in_which_the_files_are_conffiles(tmp_path, build):
    root = PrivateRoot(tmp_path, "deb")
    root.install(STORED / "0.8.0-overlay.deb")
    root.write(EDITS)
    for number in (1, 2):
        root.install(build("deb", number))
        assert in_use(root) == edited(number)
        assert "acme" not in root.run("dpkg-query", "--show", "--showformat=${Conffiles}", NAME)


@pytest.mark.needs("history")
def test_edits_outlast_an_upgrade_from_the_last_release_and_the_way_back(tmp_path, build, released):
    root = PrivateRoot(tmp_path, "deb")
    root.install(released)
    root.write(EDITS)
    root.install(build("deb", 1))
    assert in_use(root) == edited(1)

    root.install(released)
    assert in_use(root) == edited(0)
    root.install(build("deb", 2))
    assert in_use(root) == edited(2)


@pytest.mark.parametrize("number", [1, 2])
def test_edits_outlast_an_upgrade_that_is_killed_after_the_unpacking(tmp_path, build, number):
    root = PrivateRoot(tmp_path, "deb")
    root.install(build("deb", 1))
    root.write(EDITS)
    postrm = tmp_path / f"var/lib/dpkg/info/{NAME}.postrm"
    text = postrm.read_text()
    postrm.write_text("#!/bin/sh\nkill -KILL $PPID\n")
    root.install(build("deb", 2), fails=True)
    postrm.write_text(text)
    root.install(build("deb", number))
    assert edited(number).items() <= in_use(root).items()


@BOTH
def test_another_packages_files_are_replaced_and_come_back(tmp_path_factory, build, family):
    root, folder = PrivateRoot(tmp_path_factory.mktemp("root"), family), tmp_path_factory.mktemp("other")
    root.install(build_other(folder, family, 1))
    for number in (1, 2):
        root.install(build(family, number, replaces=True))
        assert others(root) == {f"ours {number}\n"}
    for package in (build(family, 3), build_package(tmp_path_factory.mktemp("bare"), family, {}, "1.4")):
        root.install(package)
        assert others(root) == {"theirs 1\n"}
        root.install(build(family, 1, replaces=True))
    root.remove()
    assert root.read("acme") == dict.fromkeys(OTHERS, "theirs 1\n")
    root.install(build_other(folder, family, 2))
    assert root.read("acme") == dict.fromkeys(OTHERS, "theirs 2\n")
    root.run(*REMOVE[family], "other")
    assert root.read("acme") == {}


@BOTH
@pytest.mark.parametrize("order", [1, -1])
def test_the_other_package_may_come_in_the_same_run(tmp_path_factory, build, family, order):
    root = PrivateRoot(tmp_path_factory.mktemp("root"), family)
    packages = [build(family, 1, replaces=True), build_other(tmp_path_factory.mktemp("other"), family, 1)]
    root.run(*INSTALL[family], *(f"/{each.copy_into(root.path).name}" for each in packages[::order]))
    assert others(root) == {"ours 1\n"}
    root.remove()
    assert root.read("acme") == dict.fromkeys(OTHERS, "theirs 1\n")


def test_an_upgrade_of_the_other_deb_waits_for_the_removal(tmp_path_factory, build):
    root, folder = PrivateRoot(tmp_path_factory.mktemp("root"), "deb"), tmp_path_factory.mktemp("other")
    for package in (build_other(folder, "deb", 1), build("deb", 1, replaces=True), build_other(folder, "deb", 2)):
        root.install(package)
    assert others(root) == {"ours 1\n"}
    root.remove()
    assert root.read("acme") == dict.fromkeys(OTHERS, "theirs 2\n")
    assert root.run("dpkg-divert", "--list") == ""
