"""A symlink of the project stays one in each artefact, or the build names it."""

import json
from pathlib import PurePath

import pytest
import yaml

from consul_docker_host.core.content import read_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.bake import _stage_own_files
from consul_docker_host.package.overlay import render_lists, render_overlay
from consul_docker_host.package.overlay_files import overlay_key
from consul_docker_host.package.plan import APPLICATIONS
from consul_docker_host.package.plans import make_plan
from consul_docker_host.settings.load import project_settings
from consul_docker_host.snippets.cloudinit import inline_snippet
from consul_docker_host.snippets.confext import write_confext
from consul_docker_host.snippets.ignition import ignition
from consul_docker_host.snippets.standalone import standalone_snippet
from consul_docker_host.verify import validate_tree
from tests.support.overlay import write_overlay
from tests.support.private_root import PrivateRoot

FILES = {"etc/a": "a", "etc/t.j2": "{{ 1 }}", "etc/_part.j2": "part", "etc/a.bak": "old", "lib/x/y": "y"}
WANTED = "etc/systemd/system/timers.target.wants/acme.timer"
MASKED = "etc/systemd/system/other.service"
LINKS = {WANTED: "../acme.timer", MASKED: "/dev/null", "etc/y z": "../opt/y", "usr/bin/y": "../../opt/y"}


def project(directory, links, files=FILES, more=""):
    write_overlay(directory, files | {name: PurePath(text) for name, text in links.items()})
    (directory / "cdh.toml").write_text(f'overlay.directory = "overlay"\n{more}')
    work = Workspace(own=directory)
    return project_settings(work, directory / "cdh.toml"), work


def rendered(directory, links, more=""):
    files = render_overlay(*project(directory, links, more=more), ours=(), day="")
    return {file.path: file for file in (*files, *render_lists(files))}


@pytest.mark.parametrize(
    ("links", "text", "content"),
    [
        ({"etc/l": "a"}, "a", b"a"),
        ({"etc/l": "m", "etc/m": "a"}, "m", b"a"),
        ({"etc/l": "m.bak", "etc/m.bak": "a"}, "a", b"a"),
        ({"etc/l": "t"}, "t", b"1"),
        ({"etc/l.j2": "t.j2"}, "t", b"1"),
        ({"etc/l": "m", "etc/m": "/etc/t"}, "m", b"1"),
        ({"etc/l": "/etc/a"}, "/etc/a", b"a"),
        ({"etc/l": "/dev/null"}, "/dev/null", b""),
        ({"etc/l": "../lib/x/y"}, "../usr/lib/x/y", b"y"),
        ({"etc/l": "d/y", "etc/d": "../lib/x"}, "d/y", b"y"),
    ],
)
def test_a_symlink_to_an_installed_file_stays_one(tmp_path, links, text, content):
    file = rendered(tmp_path, links)["etc/l"]
    assert (file.link, read_content(file.content), file.note) == (text, content, "")


def test_a_path_of_the_build_machine_does_not_reach_the_host(tmp_path):
    assert rendered(tmp_path, {"etc/l": tmp_path / "overlay/etc/a"})["etc/l"].link == "a"


@pytest.mark.parametrize(
    ("name", "text", "more", "content", "reason"),
    [
        ("etc/l", "a.bak", "", b"old", "is not installed"),
        ("etc/l.j2", "_part.j2", "", b"part", "is not installed"),
        ("etc/l", "t.j2", "", b"{{ 1 }}", "is a template"),
        ("etc/l", "a", 'overlay.modes = { "/etc/a" = "0600" }', b"a", "another mode"),
        ("etc/l", "../lib/x", "", b"y", "a directory"),
    ],
)
def test_any_other_is_a_copy_that_is_named(tmp_path, name, text, more, content, reason):
    (file,) = [each for path, each in rendered(tmp_path, {name: text}, more).items() if path.startswith("etc/l")]
    assert (file.link, read_content(file.content)) == ("", content)
    assert file.note.startswith(f"overlay/{name}: this symlink becomes a copy")
    assert reason in file.note


@pytest.mark.parametrize("text", ["/etc/passwd", "/etc/l", "none", "../../etc/a", "_part"])
def test_a_symlink_to_nothing_of_the_overlay_is_refused(tmp_path, text):
    with pytest.raises(BuildError, match=f"overlay/etc/l: is a link to {text}"):
        rendered(tmp_path, {"etc/l": text})


def test_another_target_with_the_same_content_is_a_change_for_the_build_and_the_deploy(tmp_path):
    first, second = (rendered(tmp_path / text, {"etc/l": text, "etc/m": "a"}) for text in "am")
    assert [read_content(each.content) for each in first.values()] != [
        read_content(each.content) for each in second.values()
    ]
    assert overlay_key(tmp_path / "a/overlay") != overlay_key(tmp_path / "m/overlay")


def test_a_container_finds_a_file_where_its_mount_lacks_the_target(tmp_path):
    compose = "services: {web: {image: 'web:1', volumes: ['./conf:/a:ro', '/etc/web:/b:ro']}}"
    files = FILES | {"../shop/compose.yaml": compose, "../shop/shared": "shared"}
    links = {"../shop/conf/l": "../shared", "etc/web/out": "../a", "etc/web/in": "out"}
    plan = make_plan(*project(tmp_path, links, files, '[[applications]]\nname = "shop"\ndirectory = "shop"'))
    assert [entry.path for entry in plan.entries if entry.link] == ["etc/web/in"]
    assert (plan.tree / APPLICATIONS / "shop/conf/l").read_text() == "shared"
    assert [note.partition(":")[0] for note in plan.notes] == ["overlay/etc/web/out", "shop/conf/l"]


@pytest.mark.needs("root")
def test_an_image_gets_the_symlinks_among_its_files(tmp_path):
    root = PrivateRoot(tmp_path / "root", "deb")
    _stage_own_files(root.path / "var/tmp/bake/files", rendered(tmp_path, {"etc/acme/l": "../a"}).values())
    root.run("sh", "-c", (ROOT / "packaging/images/files.sh").read_text())
    assert root.read("acme") == {"etc/acme/l": PurePath("../a")}


@pytest.fixture(scope="module")
def linked(tmp_path_factory):
    files = {"opt/y": "y", "etc/systemd/system/acme.timer": "[Timer]\nOnCalendar=daily\n"}
    return make_plan(*project(tmp_path_factory.mktemp("linked"), LINKS, files))


@pytest.mark.slow
def test_the_validators_accept_an_enabled_and_a_masked_unit(linked):
    assert not [answer.findings for answer in validate_tree(linked) if answer.findings]


@pytest.mark.parametrize(
    "write",
    [
        lambda plan: inline_snippet(plan, ROOT / "packaging/cloud-init"),
        lambda plan: standalone_snippet(plan, Workspace(), "deb"),
    ],
)
def test_user_data_makes_the_symlinks_and_starts_the_timer(linked, tmp_path, write):
    config = yaml.load(write(linked), yaml.CSafeLoader)
    assert not {file["path"][1:] for file in config["write_files"]} & set(LINKS)
    *shell, script = config["runcmd"][0]
    run([*shell, script.replace("/etc", "etc").replace("/usr", "usr")], cwd=tmp_path)
    assert {name: str((tmp_path / name).readlink()) for name in LINKS} == LINKS
    assert config["runcmd"][-2] == ["systemctl", "--no-block", "start", "acme.timer"]


def test_ignition_has_the_symlinks_that_work_at_boot(linked, capsys):
    storage = json.loads(ignition(linked))["storage"]
    assert {link["path"][1:]: link["target"] for link in storage["links"]} == {
        WANTED: "../acme.timer",
        MASKED: "/dev/null",
        "var/lib/extensions/consul-docker-host/usr/bin/y": "/opt/y",
    }
    assert {file["path"][1:] for file in storage["files"]} & set(LINKS) == {"etc/y z"}
    assert "overlay/etc/y z: this symlink becomes a copy" in capsys.readouterr().out


@pytest.mark.needs("squashfs-tools")
def test_a_confext_has_the_symlinks_within_etc(linked, tmp_path, capsys):
    listing = run(["unsquashfs", "-lls", str(write_confext(linked, tmp_path))]).stdout
    assert {name for name, text in LINKS.items() if f"{name} -> {text}" in listing} == {WANTED, MASKED}
    assert "overlay/etc/y z: this symlink becomes a copy" in capsys.readouterr().out
