"""`cdh init` writes what a project lacks, and changes nothing that it has."""

import json
import tomllib

import jsonschema
import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.project.start import start_project
from consul_docker_host.settings.load import project_settings
from host_program.consul import releases

WRITTEN = {".github/workflows/cdh.yml", ".gitignore", "cdh.schema.json", "cdh.toml", "files/README.md", "tasks.py"}


def contents(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_a_new_project_has_the_defaults_and_each_example_in_it_is_valid(tmp_path):
    work, settings = Workspace(own=tmp_path), tmp_path / "cdh.toml"
    start_project(work, pipeline="")
    assert set(contents(tmp_path)) == WRITTEN
    consul = project_settings(work, settings).consul
    assert consul == project_settings(work).consul.model_copy(update={"version": "2.1", "image": consul.image})
    head, table, rest = settings.read_text().partition("[package]")
    settings.write_text(head + table + rest.replace("\n# ", "\n"))
    (tmp_path / "shop").mkdir()
    assert project_settings(work, settings).applications[0].images == ("images/shop.tar",)
    assert project_settings(work, settings).services[0].name == "ssh"
    jsonschema.validate(tomllib.loads(settings.read_text()), json.loads((tmp_path / "cdh.schema.json").read_text()))


def test_a_new_project_has_the_newest_series_since_only_that_gets_free_fixes(tmp_path):
    start_project(Workspace(own=tmp_path), pipeline="none")
    assert tomllib.loads((tmp_path / "cdh.toml").read_text())["consul"]["version"] == releases.shown(releases.NEWEST)


def test_nothing_is_replaced_not_even_a_dangling_link(tmp_path, capsys):
    for name in WRITTEN - {"tasks.py"}:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("build\ndist/\n")
    (tmp_path / "tasks.py").symlink_to("elsewhere.py")
    before = contents(tmp_path)
    start_project(Workspace(own=tmp_path), pipeline="")
    after = contents(tmp_path)
    assert after.pop(".gitignore").startswith(before.pop(".gitignore"))
    assert after == before
    said = capsys.readouterr().out
    assert (said.count("kept "), said.count("written")) == (len(WRITTEN), 0)
    assert "add to .gitignore: /images/*.tar /reports/ __pycache__/\n" in said


def test_files_of_another_purpose_do_not_become_the_overlay(tmp_path, capsys):
    (tmp_path / "files").mkdir()
    (tmp_path / "files/notes.txt").touch()
    work = Workspace(own=tmp_path)
    start_project(work, pipeline="none")
    assert project_settings(work, tmp_path / "cdh.toml").overlay.directory == ""
    assert "set overlay.directory in cdh.toml" in capsys.readouterr().out
    assert set(contents(tmp_path)) == {".gitignore", "cdh.schema.json", "cdh.toml", "files/notes.txt", "tasks.py"}


def test_an_unknown_pipeline_is_refused_before_anything_is_written(tmp_path):
    with pytest.raises(BuildError, match="--pipeline travis: unknown\n  use github, gitlab, jenkins or none"):
        start_project(Workspace(own=tmp_path), pipeline="travis")
    assert contents(tmp_path) == {}
