"""Manifests: what is in a root, by what two of them differ, and the same as SPDX."""

import hashlib
import json
import os
import stat
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.image.manifest import Manifest, differences, digest_of, lines_of, read_manifest, read_tree, spdx
from tests.unit.image.roots import package, write_file

ONE = Manifest(
    inputs={"suite": "bookworm"},
    packages={"jq:amd64": "1.6-2.1 amd64", "libc++1:amd64": "1:14~rc1+b1 amd64"},
    files={"etc": "d 0755 0:0", "etc/hosts": "f 0644 0:0 aa"},
)
# As release 0.7.0 wrote it.
OF_0_7_0 = """\
{
 "version": 1,
 "digest": "7fc43cd72d4eb056887808cc9ea025d8d2ab6901695482b407c8af08a02f76bb",
 "inputs": {
  "suite": "trixie"
 },
 "packages": {
  "libc6:amd64": "2.41-12 amd64",
  "nano:amd64": "8.4-1 amd64"
 },
 "files": {
  "var": "d 0755 0:0",
  "var/lib": "d 0755 0:0",
  "var/lib/dpkg": "d 0755 0:0",
  "var/lib/dpkg/status": "f 0644 0:0 d237044955044860182bd5497bbe0e5800b1ab9c271fb934d14bb90a444cf1a7"
 }
}
"""


def changed(**parts: dict[str, str]) -> Manifest:
    return Manifest(**{"inputs": ONE.inputs, "packages": ONE.packages, "files": ONE.files, **parts})


def test_every_kind_of_file_has_its_line(tmp_path: Path) -> None:
    (tmp_path / "folder").mkdir(mode=0o750)
    (tmp_path / "folder" / "file").write_text("text")
    (tmp_path / "folder" / "file").chmod(0o4755)
    (tmp_path / "link").symlink_to("folder/file")
    os.mkfifo(tmp_path / "pipe", 0o600)
    lines = dict(lines_of(tmp_path))
    owner = f"{os.getuid()}:{os.getgid()}"
    assert lines["folder"] == f"d 0750 {owner}"
    assert lines["folder/file"].startswith(f"f 4755 {owner} 982d9e3eb996f559e633f4d194def3761d909f5a3b647d1a")
    assert lines["link"].endswith(" folder/file")
    assert lines["pipe"] == f"p 0600 {owner}"


@pytest.mark.parametrize(
    "parts",
    [
        (),
        ("data",),
        ("hole",),
        ("hole", "data"),
        ("data", "hole", "data", "hole"),
    ],
    ids=",".join,
)
def test_a_digest_is_that_of_all_bytes_also_of_those_in_holes(tmp_path: Path, parts: tuple[str, ...]) -> None:
    path = tmp_path / "disk"
    with path.open("wb") as file:
        for part in parts:
            if part == "hole":
                file.truncate(file.tell() + (3 << 20) + 5)
                file.seek(0, os.SEEK_END)
            else:
                file.write(os.urandom((1 << 20) + 4096 + 7))
    assert digest_of(path) == hashlib.sha256(path.read_bytes()).hexdigest()


def test_what_came_went_and_changed_is_reported_and_names_another_content() -> None:
    other = changed(packages={"jq:amd64": "1.7-1 amd64"}, files={**ONE.files, "new": "l 0777 0:0 etc"})
    assert differences(ONE, other) == (
        "! package jq:amd64: 1.6-2.1 amd64 -> 1.7-1 amd64",
        "- package libc++1:amd64: 1:14~rc1+b1 amd64",
        "+ file new: l 0777 0:0 etc",
    )
    assert other.digest != ONE.digest
    assert differences(ONE, ONE) == ()


def test_how_it_came_to_be_does_not_change_what_it_is() -> None:
    assert changed(inputs={"suite": "other"}).digest == ONE.digest


def test_a_manifest_is_read_as_it_was_written_and_nothing_else_is_one(tmp_path: Path) -> None:
    path = tmp_path / "a.manifest.json"
    path.write_text(ONE.text())
    assert read_manifest(path) == ONE
    path.write_text("[]")
    with pytest.raises(BuildError, match="is not an image manifest"):
        read_manifest(path)


def test_the_date_of_the_packages_is_written_and_makes_no_difference(tmp_path: Path) -> None:
    path = tmp_path / "a.manifest.json"
    path.write_text(ONE.text(packages_date="2027-01-04"))
    assert json.loads(path.read_text()) == {**json.loads(ONE.text()), "packages_date": "2027-01-04"}
    assert "packages_date" not in ONE.text()
    assert differences(ONE, read_manifest(path)) == ()


def test_a_manifest_of_0_7_0_opens_and_equals_today_s_of_the_same_root(tmp_path: Path) -> None:
    removed = package("nano", "8.4-1", status="deinstall ok config-files")
    write_file(tmp_path, "root/var/lib/dpkg/status", "\n".join([package("libc6", "2.41-12", source="glibc"), removed]))
    for path in (tmp_path / "root").rglob("*"):
        path.chmod(0o755 if path.is_dir() else 0o644)
    stored = OF_0_7_0.replace(" 0:0", f" {os.getuid()}:{os.getgid()}")
    old = read_manifest(write_file(tmp_path, "old.json", stored))
    today = read_tree(tmp_path / "root", {"suite": "trixie"})
    new = read_manifest(write_file(tmp_path, "new.json", today.text(packages_date="2027-01-04")))
    assert differences(old, new) == ()
    assert read_manifest(write_file(tmp_path, "root.json", OF_0_7_0)).text() == OF_0_7_0


def test_spdx_names_each_package_once_with_its_address(tmp_path: Path) -> None:
    write_file(
        tmp_path, "var/lib/dpkg/status", "\n".join([package("jq", "1.6-2.1"), package("libc++1", "1:14~rc1+b1")])
    )
    document = json.loads(spdx(read_tree(tmp_path, ONE.inputs), "image", epoch=0))
    assert (document["spdxVersion"], document["creationInfo"]["created"]) == ("SPDX-2.3", "1970-01-01T00:00:00Z")
    assert len({each["SPDXID"] for each in document["packages"]}) == 2
    locators = [each["externalRefs"][0]["referenceLocator"] for each in document["packages"]]
    assert locators[1] == "pkg:deb/debian/libc%2B%2B1@1:14~rc1%2Bb1?arch=amd64"


def test_sockets_pipes_and_names_of_any_bytes_are_listed(tmp_path):
    os.mknod(tmp_path / "socket", stat.S_IFSOCK | 0o600)
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "caf\udce9").symlink_to("\udce9")
    manifest = Manifest(inputs={}, packages={}, files=dict(lines_of(tmp_path)))
    assert {name: line[0] for name, line in manifest.files.items()} == {"socket": "s", "pipe": "p", "caf\udce9": "l"}
    (tmp_path / "manifest").write_text(manifest.text())
    assert read_manifest(tmp_path / "manifest") == manifest
