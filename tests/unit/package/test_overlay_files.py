"""The list of the overlay's files, and its key."""

import os

import pytest

from consul_docker_host.build import last
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.overlay_files import list_overlay, overlay_key
from tests.support.overlay import write_overlay


def test_a_link_within_the_overlay_is_followed(tmp_path):
    overlay = write_overlay(tmp_path, {"opt/a/run": "#!/bin/sh\n"})
    (overlay / "opt/b").symlink_to("a")
    (overlay / "opt/c").symlink_to("a/run")
    found = [(file.name, file.fault, file.is_executable) for file in list_overlay(overlay)]
    assert found == [("opt/a/run", "", True), ("opt/b/run", "", True), ("opt/c", "", True)]


def test_what_cannot_be_shipped_has_its_reason(tmp_path):
    overlay = write_overlay(tmp_path, {"100%": "", "a\nb": ""})
    (tmp_path / "outside").write_text("")
    links = {"directory": "..", "file": "../outside", "loop": ".", "missing": "none", "self": "self"}
    for name, target in links.items():
        (overlay / name).symlink_to(target)
    os.mkfifo(overlay / "pipe")
    assert {file.name: file.fault.partition(";")[0] for file in list_overlay(overlay)} == {
        "100%": "the name has the character %, which not every package format can carry",
        "a\nb": "the name has a control character or is not UTF-8",
        "directory": "is a link to .., outside the overlay",
        "file": "is a link to ../outside, outside the overlay",
        "loop": "is a link to ., which is missing or contains the link",
        "missing": "is a link to none, which is missing or contains the link",
        "self": "is a link to self, which is missing or contains the link",
        "pipe": "is a pipe, socket or device",
    }


@pytest.mark.parametrize(
    "change",
    [
        lambda file: file.write_text("2"),
        lambda file: file.chmod(0o755),
        lambda file: file.unlink(),
        lambda file: file.with_name("b").touch(),
        lambda file: file.parents[1].rename(file.parents[2] / "moved"),
    ],
)
def test_a_change_of_the_overlay_outdates_the_last_build(tmp_path, change):
    overlay, work = write_overlay(tmp_path, {"etc/a": "1"}), Workspace(own=tmp_path)
    empty = {"report": {}, "lines": (), "outputs": {}, "outside": {}, "trees": {}}
    last.remember(work, last.Built(key="k", settings="", overlays={"overlay": overlay_key(overlay)}, **empty))
    assert last.is_current(work, last.last_build(work), "k")
    change(overlay / "etc/a")
    assert not last.is_current(work, last.last_build(work), "k")
