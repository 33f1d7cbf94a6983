"""A file that git ignores does not silently change how an application runs, and built assets are packaged."""

import re
import shlex
import subprocess

import pytest

from consul_docker_host.core import checkout
from consul_docker_host.package.applications import notes_of
from tests.unit.package.test_application_data import WEB, mounting, project, refusals, shipped

OVERRIDE = "compose.override.yaml"
DEBUG = "services:\n  web:\n    command: [debug]\n"
TOOL = "services:\n  tool:\n    image: tool:1\n"


def git(directory, *words):
    subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *words], cwd=directory, check=True)


@pytest.fixture(autouse=True)
def _in_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.delenv("XDG_CONFIG_HOME", raising=False)


@pytest.fixture(params=["checkout", "no git", "archive"])
def folder(request, tmp_path, monkeypatch):
    if request.param != "archive":
        git(tmp_path, "init", "--quiet")
    if request.param == "no git":
        monkeypatch.setattr(checkout, "find_program", lambda _: None)
    return tmp_path


@pytest.mark.parametrize(
    ("compose", "name", "text", "place"),
    [
        *(
            (WEB, f"{stem}.override.{end}", DEBUG, "")
            for stem in ("compose", "docker-compose")
            for end in ("yml", "yaml")
        ),
        (WEB, "compose.yaml", WEB, ""),
        (f"{WEB}include: [dev/tools.yaml]\n", "dev/tools.yaml", TOOL, "4"),
        (WEB + "include: ['${MORE:-local.yaml}']\n", "local.yaml", TOOL, "4"),
        (f"{WEB}    extends: {{file: local.yaml, service: tool}}\n", "local.yaml", TOOL, "4"),
        (f"{WEB}    env_file: [{{path: ./local.env, required: false}}]\n", "local.env", "DEBUG=1\n", "4"),
        (f"{WEB}    label_file: labels\n", "labels", "a=1\n", "4"),
        (f"{WEB}include: [{{path: tool.yaml, env_file: local.env}}]\n", "local.env", "DEBUG=1\n", "4"),
        (f"{WEB}    configs: [a]\nconfigs:\n  a: {{file: local.conf}}\n", "local.conf", "debug\n", "6"),
    ],
)
def test_an_ignored_file_that_compose_reads_is_refused_unless_it_is_declared(folder, compose, name, text, place):
    files = {name: text, "tool.yaml": TOOL, "../.gitignore": f"{name.partition('/')[0]}\n"}
    (error,) = refusals(folder, compose, files)
    assert error.startswith(f"shop/compose.yaml:{place}: Compose reads shop/{name}," if place else f"shop/{name}: ")
    pattern = re.search(r"add (\S+) to generated", error)[1]
    assert shipped(*project(folder, compose, files, f"generated = [{pattern}]"))[f"shop/{name}"] == text.encode()


def test_the_remedy_for_development_leaves_the_file_out(folder):
    files = {OVERRIDE: DEBUG, ".gitignore": "*.override.*\n"}
    pattern = re.search(r"add (\S+) to exclude", refusals(folder, WEB, files)[0])[1]
    assert f"shop/{OVERRIDE}" not in shipped(*project(folder, WEB, files, f"exclude = [{pattern}]"))


def test_built_assets_are_packaged_and_named(folder):
    files = {"dist/a.js": "a", "dist/img/b.png": "b", "app.js": "c", OVERRIDE: DEBUG, "../.gitignore": "dist/\n*.js\n"}
    made = project(folder, mounting("./dist:/www:ro, ./app.js:/app.js:ro"), files)
    assert {"shop/dist/a.js", "shop/dist/img/b.png", "shop/app.js", f"shop/{OVERRIDE}"} <= shipped(*made).keys()
    assert notes_of(*made).lines == ("application shop has files that git ignores: app.js, 2 in dist/",)


@pytest.mark.parametrize("ignored", [OVERRIDE, "dev.yaml"])
def test_a_symlink_counts_and_so_does_its_target(folder, ignored):
    files = {"dev.yaml": DEBUG, ".gitignore": ignored}
    project(folder, WEB, files)
    (folder / "shop" / OVERRIDE).symlink_to("dev.yaml")
    assert refusals(folder, WEB, files)[0].startswith(f"shop/{OVERRIDE}: ")


def test_the_rules_of_a_repository_above_the_project_count_unless_they_ignore_all_of_it(folder):
    (folder / ".git").mkdir(exist_ok=True)
    (folder / ".gitignore").write_text(OVERRIDE)
    assert OVERRIDE in refusals(folder / "hosts", WEB, {OVERRIDE: DEBUG})[0]
    (folder / ".gitignore").write_text("*")
    assert f"shop/{OVERRIDE}" in shipped(*project(folder / "hosts"))


@pytest.mark.parametrize("rules", [".git/info/exclude", "home/.config/git/ignore", "xdg/git/ignore"])
def test_the_developers_own_rules_count(tmp_path, monkeypatch, rules):
    git(tmp_path, "init", "--quiet")
    if rules.startswith("xdg"):
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "xdg"))
    assert refusals(tmp_path, WEB, {OVERRIDE: DEBUG, f"../{rules}": OVERRIDE})[0].startswith(f"shop/{OVERRIDE}: ")


def test_a_tracked_file_is_not_ignored_in_a_shallow_checkout(tmp_path):
    git(tmp_path, "init", "--quiet")
    (error,) = refusals(tmp_path, WEB, {OVERRIDE: DEBUG, ".gitignore": "*.override.*"})
    git(tmp_path, *shlex.split(error.rpartition(": git ")[2]))
    git(tmp_path, "add", ".")
    git(tmp_path, "commit", "--quiet", "--message=First")
    git(tmp_path, "clone", "--quiet", "--depth=1", tmp_path.as_uri(), "clone")
    assert f"shop/{OVERRIDE}" in shipped(*project(tmp_path / "clone"))
    assert "override.yml: Compose reads" in refusals(tmp_path / "clone", WEB, {"compose.override.yml": DEBUG})[0]
