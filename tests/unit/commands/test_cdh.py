"""The installed program, in this process; tests/install/test_journey.py really installs it."""

import json
import re
import sys

import pytest

from consul_docker_host.build import last
from consul_docker_host.commands.cdh import main
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace


@pytest.fixture
def cdh(tmp_path, monkeypatch, capsys):
    """Give a function that runs cdh in an empty project, and returns the exit code and both outputs."""
    monkeypatch.chdir(tmp_path)

    def call(*words):
        monkeypatch.setattr(sys, "argv", ["cdh", *words])
        code = 0
        try:
            main()
        except SystemExit as ended:
            code = ended.code
        return (code, *capsys.readouterr())

    return call


def test_it_has_only_the_users_tasks_and_names_itself(cdh):
    _, listed, _ = cdh("--list")
    names = {line.split()[0] for line in listed.splitlines() if line[2:3].isalpha() and line.startswith("  ")}
    assert {"init", "build", "test", "deploy", "image.ami", "schema"} <= names
    assert not {name for name in names if name.startswith(("bench", "test.", "release", "lint", "lock", "docs"))}
    assert cdh("biuld") == (1, "", "unknown task biuld; did you mean build?\n  cdh --list shows all tasks\n")
    for words in ((), ("setup.completion", "--shell", "bash"), *(("--help", name) for name in names)):
        assert "./inv" not in cdh(*words)[1], words


@pytest.mark.needs("git")
def test_options_override_the_projects_file_and_git_is_the_projects(cdh, tmp_path):
    (tmp_path / "cdh.toml").write_text('[package]\nversion = "3.0"\nrevision = "7"\n')
    (tmp_path / "site.toml").write_text('[package]\nrevision = "8"\n')
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com"]
    for words in (["init"], ["commit", "--allow-empty", "-m", "a"], ["tag", "v1.4.0"]):
        run([*git, *words], cwd=tmp_path)
    _, report, _ = cdh("build.rpm", "--json", "--settings", "site.toml", "--version", "git")
    assert json.loads(report)["settings"] == "cdh.toml --settings site.toml --version git"
    assert json.loads(report)["artefacts"][0]["path"] == str(tmp_path / "dist/consul-docker-host-1.4.0-8.noarch.rpm")


def test_clean_keeps_what_other_programs_have_written(cdh, tmp_path):
    for name in ("build/make.sh", "dist/site.tar"):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).touch()
    assert cdh("build.cloud-init")[0] == 0
    assert cdh("clean") == (0, "kept in dist/: site.tar\n", "")
    left = sorted(str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*"))
    assert left == ["build", "build/make.sh", "dist", "dist/site.tar"]


def test_below_a_project_it_builds_that_project(cdh, tmp_path, monkeypatch):
    (tmp_path / "cdh.toml").write_text('package.version = "7.1"\noverlay.directory = "files"\n')
    (tmp_path / "files/etc").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "files/etc")
    assert cdh("build.deb", "--backend", "nfpm")[0] == 0
    assert (tmp_path / "dist/consul-docker-host_7.1_all.deb").is_file()
    assert list((tmp_path / "files").rglob("*")) == [tmp_path / "files/etc"]
    assert cdh("init")[0] == 0
    assert (tmp_path / "files/etc/cdh.toml").is_file()


def test_the_output_of_a_build_in_the_overlay_is_refused(cdh, tmp_path):
    (tmp_path / "cdh.toml").write_text('overlay.directory = "files"\n')
    (tmp_path / "files/build/cdh").mkdir(parents=True)
    (tmp_path / "files/build/cdh/built.json").touch()
    code, _, errors = cdh("build.deb")
    assert code != 0
    assert "files/build: is the output of a build that ran there" in f"{code}{errors}"


@pytest.mark.slow
def test_what_has_changed_since_the_build_is_named(cdh, tmp_path):
    (tmp_path / "cdh.toml").write_text('overlay.directory = "files"\n')
    (tmp_path / "files/etc").mkdir(parents=True)
    work = Workspace(own=tmp_path)
    assert cdh("build", "--backend", "nfpm")[0] == 0
    assert last.outdated(work) == ""
    (tmp_path / "files/etc/site.conf").touch()
    assert (
        "warning: dist/ was built before a change of files/; run cdh build first\n"
        in cdh("deploy.status", "--inventory", "none.py")[2]
    )
    (tmp_path / "cdh.toml").write_text('overlay.directory = "files"\nconsul.datacenter = "b"\n')
    assert last.outdated(work).startswith("dist/ was built before a change of cdh.toml, files/;")
    assert cdh("build.deb", "--backend", "nfpm")[0] == 0
    assert re.match(r"dist/ has [^ ]+\.rpm of an earlier build", last.outdated(work))


def test_the_effective_settings_have_their_sources(cdh, tmp_path):
    (tmp_path / "cdh.toml").write_text('[consul]\ndatacenter = "a"\nlog_level = "WARN"\n')
    url = "cloud_init.package_url=https://example.com/a.deb?signature=hidden"
    code, text, _ = cdh("settings", "--effective", "--set", "consul.datacenter=b", "--set", url)
    assert code == 0
    assert {
        'consul.datacenter = "b"  # --set',
        'consul.log_level = "WARN"  # cdh.toml',
        "consul.ports.http = 8500  # default",
    } <= set(text.splitlines())
    assert "hidden" not in text


def test_below_another_repository_it_warns_that_the_defaults_are_used(cdh, tmp_path, monkeypatch):
    (tmp_path / "cdh.toml").touch()
    (tmp_path / "files/.git").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "files")
    assert f"so the defaults are used; for your project, go to {tmp_path}\n" in cdh("build", "--backend", "x")[2]


def test_settings_in_another_letter_case_are_not_ignored_in_silence(cdh, tmp_path):
    (tmp_path / "cdh.TOML").write_text("[consul]\n")
    assert "cdh.TOML is ignored; rename it to cdh.toml" in cdh("build", "--backend", "x")[2]


def test_an_empty_project_file_gets_a_warning_unless_settings_are_given(cdh, tmp_path):
    (tmp_path / "cdh.toml").write_text("\n")
    assert "cdh.toml is empty" in cdh("build", "--backend", "x")[2]
    assert "cdh.toml is empty" not in cdh("build", "--backend", "x", "--set", "consul.datacenter=a")[2]


def test_a_file_that_the_snippet_and_the_own_cloud_config_write_is_named(cdh, tmp_path):
    entries = "{path: /etc//docker/daemon.json, content: '{}'}, {path: /etc/motd, content: a}"
    (tmp_path / "mine.yaml").write_text(f"#cloud-config\nwrite_files: [{entries}]\n")
    code, _, errors = cdh(
        "build.cloud-init", "--from=standalone", "--set", "docker.dns=daemon", "--user-data", "mine.yaml"
    )
    assert code == 0
    assert re.findall(r"both write (\S+),", errors) == ["/etc/docker/daemon.json"]


def run_cached(tmp_path, *options, forbidden=""):
    """Run a task in a process of its own, and return the names of the files of bytecode that it has left."""
    cache = tmp_path / "compiled"
    environment = {
        "PYTHONPATH": f"{ROOT}/packaging:{ROOT}",
        "PYTHONPYCACHEPREFIX": str(cache),
        "PYTHONDONTWRITEBYTECODE": forbidden,
    }
    program = "from consul_docker_host.commands.cdh import main; main()"
    run([sys.executable, "-c", program, *options, "schema"], cwd=tmp_path, env=environment)
    return {f"{path.parent.name}/{path.name.partition('.')[0]}" for path in cache.rglob("*.pyc")}


def test_what_a_task_imports_is_compiled_only_once(tmp_path):
    assert {"pydantic/main", "settings/model"} <= run_cached(tmp_path)


def test_the_help_loads_no_library_that_only_a_task_needs(tmp_path):
    program = "from consul_docker_host.commands.cdh import main; main()"
    environment = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"}
    imports = run([sys.executable, "-X", "importtime", "-c", program, "--help"], cwd=tmp_path, env=environment).stderr
    libraries = {line.rpartition("|")[2].strip().partition(".")[0] for line in imports.splitlines()}
    assert libraries & {"invoke", "docker", "jinja2", "pydantic", "pyinfra", "rich"} == {"invoke"}


def test_no_bytecode_is_written_where_the_user_forbids_it(tmp_path):
    assert run_cached(tmp_path, forbidden="1") == set()


def test_invokes_option_still_overrides_that(tmp_path):
    assert "pydantic/main" in run_cached(tmp_path, "--write-pyc", forbidden="1")
