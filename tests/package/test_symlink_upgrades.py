"""The real dpkg and rpm go from copies to symlinks and back: the host equals a new one, and keeps its edits."""

import functools
from pathlib import PurePath

import pytest

from pyinfra_deploy.remote import script
from tests.support.packages import NAME
from tests.support.private_root import PrivateRoot, build_package
from tests.support.releases import STORED

pytestmark = [pytest.mark.slow, pytest.mark.needs("root", "rpm")]

PLAIN = {"etc/acme/target": "packaged\n", "opt/acme/1/run": "program\n"}
SHARED = {
    **{f"etc/acme/{name}": PurePath("target") for name in ("a b", "early", "late")},
    "etc/acme/chain": PurePath("a b"),
    "usr/local/bin/acme": PurePath("../../../opt/acme/1/run"),
}
UNIT = "etc/systemd/system/acme.target"
COPIES = PLAIN | dict.fromkeys(SHARED, "packaged\n") | {"usr/local/bin/acme": "program\n", UNIT: "[Unit]\n"}
LINKS = PLAIN | SHARED | {UNIT: PurePath("/dev/null"), "etc/acme/new": PurePath("/etc/acme/target")}
MOVED = LINKS | {"etc/acme/chain": PurePath("target"), "etc/acme/added": "packaged\n"}
# The package of COPIES | SHARED by release 0.5.0, which makes a conffile of each symlink.
RELEASED = STORED / "0.5.0-symlinks.deb"


@pytest.fixture(params=["deb", "rpm"])
def family(request):
    return request.param


def build_packages(tmp_path_factory, family):
    made = {}
    for number, (name, files) in enumerate({"copies": COPIES, "links": LINKS, "moved": MOVED}.items(), 1):
        made[name] = build_package(tmp_path_factory.mktemp(name), family, files, f"1.{number}")
    return made


@pytest.fixture(scope="module")
def packages_of(tmp_path_factory):
    return functools.cache(lambda family: build_packages(tmp_path_factory, family))


@pytest.fixture
def packages(packages_of, family):
    return packages_of(family)


@pytest.fixture
def root(tmp_path, family):
    return PrivateRoot(tmp_path, family)


def in_use(root):
    return {name: each for name, each in root.read("acme").items() if not name.endswith((".dpkg-dist", ".rpmnew"))}


def test_forwards_and_back_a_host_equals_a_new_one(root, packages):
    for name, files in (("copies", COPIES), ("links", LINKS), ("moved", MOVED), ("copies", COPIES), ("links", LINKS)):
        assert "keeping" not in root.install(packages[name])
        assert root.read("acme") == files
    root.remove()
    assert root.read("acme") == {}


def test_edits_stay_in_use_forwards_and_back(root, packages):
    root.install(packages["copies"])
    edits = {"etc/acme/early": "edited\n"}
    root.write(edits)
    assert "keeping your /etc/acme/early" in root.install(packages["links"])
    assert in_use(root) == LINKS | edits
    edits |= {"etc/acme/late": "edited\n", "etc/acme/target": "edited\n", "etc/acme/new": PurePath("early")}
    root.write(edits)
    root.install(packages["moved"])
    assert in_use(root) == MOVED | edits
    edits["etc/acme/early"] = "edited again\n"
    root.write(edits)
    root.install(packages["copies"])
    assert in_use(root) == COPIES | edits


@pytest.mark.parametrize("family", ["deb"])
@pytest.mark.parametrize("edits", [{}, {"etc/acme/early": "edited\n"}], ids=["unedited", "edited"])
def test_the_conffiles_of_an_earlier_release_become_symlinks_unless_they_are_edited(root, packages, edits):
    root.install(RELEASED)
    root.write(edits)
    assert ("keeping" in root.install(packages["links"])) == bool(edits)
    assert in_use(root) == LINKS | edits
    root.install(packages["moved"])
    assert in_use(root) == MOVED | edits


def test_a_file_of_the_host_is_kept_in_etc_and_restored_elsewhere(root, packages, family):
    kept = {"etc/acme/early": "the host's\n"}
    own = kept | {"usr/local/bin/acme": "the host's\n"}
    root.write(own)
    for _ in range(2):
        root.install(packages["links"])
        assert root.read("acme") == LINKS | kept
    report = root.run("sh", "-c", script.command("installed.sh", family, NAME))
    assert [line for line in report.splitlines() if line.startswith("kept")] == ["kept /etc/acme/early"]
    root.remove()
    assert root.read("acme") == own


def test_a_symlink_of_the_standalone_snippet_becomes_the_packages(root, packages):
    root.write({"etc/consul-standalone/sums": "", "etc/acme/early": LINKS["etc/acme/early"]})
    root.install(packages["links"])
    root.remove()
    assert root.read("acme") == {}


def test_a_rollback_that_fails_leaves_the_symlinks(root, packages):
    root.install(packages["links"])
    edits = {"etc/acme/early": "edited\n"}
    root.write(edits)
    damaged = root.path / f"tmp/damaged.{root.family}"
    damaged.write_bytes(packages["copies"].read_bytes()[:-20_000])
    root.install(damaged, fails=True)
    assert in_use(root) == LINKS | edits
