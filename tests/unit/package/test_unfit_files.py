"""The build refuses at once what a host could not install or run, and holds no file in memory."""

import tracemalloc
from pathlib import PurePath

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.applications import render_applications
from consul_docker_host.package.overlay_files import list_overlay
from consul_docker_host.package.plans import make_plan
from consul_docker_host.snippets import cloudinit, programs
from consul_docker_host.verify.rules import check_tree
from tests.support.overlay import own_plan, write_overlay
from tests.unit.package.test_application_data import project


@pytest.mark.parametrize(
    ("name", "content", "error"),
    [
        ("usr/local/bin/job", "#!/usr/bin/python3\r\npass\r\n", "job:1: ends with CRLF"),
        ("usr/local/bin/job", "#!/bin/sh\ntrue\r\n", "job:2: ends with CRLF"),
        ("usr/local/bin/job", "\ufeff#!/bin/sh\ntrue\n", "job:1: begins with a byte order mark"),
        ("etc/cron.d/job", "# daily\n@daily root true\r\n", "job:2: ends with CRLF"),
        ("etc/profile.d/job.sh", "A=1\r\n", "job.sh:1: ends with CRLF"),
        ("etc/profile.d/job.sh", "A=1\n".encode("utf-16"), "job.sh:1: begins with a byte order mark"),
        (f"opt/{'n' * 241}", "", "the name has more than 240 bytes"),
        (f"opt/{'d/' * 400}file", "", "the path has more than 800 bytes"),
    ],
    ids=range(8),
)
def test_a_file_that_cannot_work_is_refused(tmp_path, name, content, error):
    with pytest.raises(BuildError, match=error):
        own_plan(tmp_path, {name: content})


def test_a_script_of_an_application_is_refused_but_not_its_pages(tmp_path):
    files = {"index.html": "<p>\r\n", "module.py": "#!/usr/bin/python3\r\n"}
    assert render_applications(*project(tmp_path, files=files))
    with pytest.raises(BuildError, match=r"shop/init/10-users\.sh:1: ends with CRLF"):
        render_applications(*project(tmp_path, files={"init/10-users.sh": "psql\r\n"}))


@pytest.mark.parametrize(("mode", "programs"), [(0o777, {"script", "elf"}), (0o755, {"script", "elf", "plain"})])
def test_only_programs_are_executable_where_every_file_has_that_mode(tmp_path, mode, programs):
    top = write_overlay(
        tmp_path, {"a.service": "[Unit]\n", "script": "#!/bin/sh\n", "elf": b"\x7fELF", "plain": "ls\n"}
    )
    for path in top.iterdir():
        path.chmod(mode)
    assert {each.name for each in list_overlay(top) if each.is_executable} == programs


def test_links_that_multiply_a_tree_are_refused(tmp_path):
    links = {f"d{number}/{name}": PurePath(f"../d{number - 1}") for number in range(1, 13) for name in "ab"}
    with pytest.raises(BuildError, match="links to directories would become more than 1,000 copies"):
        list_overlay(write_overlay(tmp_path, {"d0/file": "", **links}))


def test_json_of_any_depth_gets_a_finding_with_its_file(tmp_path):
    (finding,) = check_tree(own_plan(tmp_path, {"etc/consul.d/deep.json": "[" * 1_000_000}))
    assert finding.path == "etc/consul.d/deep.json"


def test_large_files_stay_on_the_disk_and_out_of_user_data(tmp_path):
    settings, work = project(tmp_path, files={f"part{number}": "" for number in range(2)})
    for number in range(2):
        with (tmp_path / f"shop/part{number}").open("wb") as file:
            file.truncate(32 << 20)
    tracemalloc.start()
    try:
        plan = make_plan(settings, work)
        assert cloudinit.snippets(plan, programs.SCRIPTS) == {}
        assert tracemalloc.get_traced_memory()[1] < 32 << 20
    finally:
        tracemalloc.stop()
