"""Rehearse a release: `./inv release` to a bare repository, the workflow's very lines, and apt on a host.

GitHub's actions, `gh` and the records of passed tests are stand-ins. The workflows that the release calls are not run.
"""

from __future__ import annotations

import re
import shlex
import shutil
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.maintainers.release.status import KEY_FILE
from consul_docker_host.maintainers.runner.results import step_result
from consul_docker_host.maintainers.runner.suites import EVERYTHING
from consul_docker_host.maintainers.runner.times import save_run
from consul_docker_host.package.archive_sources import KEY_NAME
from consul_docker_host.repository.signing import make_key
from tests.repository.client import Client
from tests.repository.site import URL
from tests.support.checkout import commit
from tests.unit.kit import copy_checkout, fake_program, inv, walk

pytestmark = [
    pytest.mark.long,
    pytest.mark.only_on("debian-13"),
    pytest.mark.needs("gpg", "gpg-agent", "gpgconf"),
    pytest.mark.timeout(1200),
]

WORKFLOW = ROOT / ".github/workflows/50-release.yml"
SECONDS = 300.0
HOMEPAGE = tomllib.loads((ROOT / "packaging/settings.toml").read_text())["package"]["homepage"]
# The conditions that only the owner can meet; the project may have a key already.
OWNERS = {"checkout", "key", "addresses", "images"}


class Runner:
    """GitHub's part: a directory for each job, artefacts that pass between them, and the steps in their order."""

    def __init__(self, folder: Path, checkout: Workspace, client: Client) -> None:
        self.folder, self.checkout, self.client, self.secret = folder, checkout, client, ""
        self.jobs: dict[str, Any] = yaml.safe_load(WORKFLOW.read_text(encoding="utf-8"))["jobs"]
        self.environment = {"PAGES_URL": URL, "GITHUB_REPOSITORY": "owner/repository"}
        fake_program(folder / "bin", "gh", f'echo "$PWD: $*" >>{folder / "gh"}')
        # The build backend is that of this environment, so that no index is needed.
        self.environment |= {"UV_NO_BUILD_ISOLATION": "1", "UV_PYTHON": sys.executable}
        # A hosted runner has the system's programs, an empty home, and no identity that git could guess.
        (folder / "home").mkdir()
        (folder / "gitconfig").write_text("[user]\nuseConfigOnly = true\n")
        self.environment |= {"PATH": f"{folder / 'bin'}:/usr/bin:/bin", "HOME": str(folder / "home")}
        self.environment["GIT_CONFIG_SYSTEM"] = str(folder / "gitconfig")

    def release(self, tag: str) -> None:
        """Run all jobs for a tag, those of a matrix one after the other."""
        shutil.rmtree(self.folder / tag, ignore_errors=True)
        for name, job in self.jobs.items():
            matrix = job.get("strategy", {}).get("matrix", {"copy": [""]})
            for copy in matrix["copy"]:
                place = self.folder / tag / f"{name}-{copy}"
                place.mkdir(parents=True)
                for step in job.get("steps", ()):
                    self.step(tag, place, job, step, copy)

    def step(self, tag: str, place: Path, job: dict[str, Any], step: dict[str, Any], copy: str) -> None:
        """Run one step: a line of shell, or what its action does."""

        def filled(value: object) -> str:
            return str(value).replace("${{ matrix.copy }}", copy)

        options = {key: filled(value) for key, value in step.get("with", {}).items()}
        artefacts = self.folder / tag / "artefacts"
        if step.get("run", "").startswith("sudo "):
            self.client.host.put("/root/.ci/install", (place / ".ci/install").read_bytes(), mode=0o755)
            variables = {"PAGES_URL": URL, "GITHUB_REF_NAME": tag, "RETRIES": "0"}
            self.client.host.run(f"cd /root && {step['run'].removeprefix('sudo ')}", seconds=180, environment=variables)
            return
        if "run" in step:
            default = job.get("defaults", {}).get("run", {}).get("working-directory", ".")
            self.shell(tag, place / filled(step.get("working-directory", default)), step)
            return
        action = step["uses"].partition("@")[0].removeprefix("actions/")
        if action == "checkout":
            target = place / options.get("path", ".")
            run(["git", "clone", "--quiet", "--branch", tag, str(self.folder / "origin"), str(target)])
            fake_program(target, "inv", shlex.join([sys.executable, str(target / "tasks.py")]) + ' "$@"')
            fake_program(target / ".venv/bin", "uv", shlex.quote(python_program("uv")) + ' "$@"')
        elif action == "upload-artifact":
            shutil.copytree(place / options["path"], artefacts / options["name"])
        elif action == "download-artifact" and "name" in options:
            shutil.copytree(artefacts / options["name"], place / options["path"], dirs_exist_ok=True)
        elif action == "download-artifact":
            shutil.copytree(artefacts, place, dirs_exist_ok=True)
        elif action == "upload-pages-artifact":
            shutil.copytree(place / options["path"], self.folder / tag / "site")
        elif action == "attest-build-provenance":
            assert list(place.glob(options["subject-path"]))
        else:
            assert action == "deploy-pages"
            self.client.serve(self.folder / tag / "site")

    def shell(self, tag: str, place: Path, step: dict[str, Any]) -> None:
        """Run the lines of a step as GitHub does: https://docs.github.com/actions/reference/workflow-syntax."""
        temporary = self.folder / tag / "temporary"
        temporary.mkdir(exist_ok=True)
        environment = self.environment | {"GITHUB_REF_NAME": tag, "RUNNER_TEMP": str(temporary)}
        if "ARCHIVE_KEY" in step.get("env", {}):
            environment["ARCHIVE_KEY"] = self.secret
        done = run(["bash", "-e", "-c", step["run"]], cwd=place, env=environment, timeout=SECONDS, check=False)
        assert done.returncode == 0, f"{step['run']}\n{done.output}"
        assert not list(temporary.iterdir()), "a secret is left"


@pytest.fixture
def runner(tmp_path: Path, client: Client) -> Iterator[Runner]:
    """Give a runner, and the project as it is: without an origin, a key or addresses."""
    work = copy_checkout(tmp_path / "project")
    for name in (".ci/pages", ".ci/install", ".gitignore", "README.md"):
        (work.root / name).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / name, work.root / name)
    run(["git", "init", "--quiet", "--initial-branch=main"], cwd=work.root)
    for key in ("user.name", "user.email"):
        run(["git", "config", key, "maintainers@site.example"], cwd=work.root)
    yield Runner(tmp_path, work, client)
    run(["gpgconf", "--homedir", str(tmp_path / "keys"), "--kill", "all"], check=False)


def prepare(work: Workspace, version: str) -> None:
    """Commit one note as all that is unreleased, and record that the tests have passed."""
    changelog = work.root / "CHANGELOG.md"
    news = f"## Unreleased\n\n- News of {version}.\n\n"
    changelog.write_text(re.sub(r"(?ms)^## Unreleased\n.*?(?=^## )", news, changelog.read_text(), count=1))
    commit(work, version)
    for suite in EVERYTHING:
        save_run(work, step_result(suite, 1.0, {"part": ""}))


def do_the_owners_part(runner: Runner) -> None:
    """Follow `release --dry`, with a bare repository for GitHub and a made-up digest."""
    work, keys = runner.checkout, runner.folder / "keys"
    settings = work.packaging / "settings.toml"
    settings.write_text(re.sub(r"@sha256:\w+", "", settings.read_text()).replace(HOMEPAGE, "https://site.example"))
    prepare(work, "1.0.0")
    listed = inv(work, "release", "--dry", "--version", "1.0.0").stdout
    assert {"checkout", "addresses", "images"} <= set(re.findall(r"(?m)^(\w+) +no ", listed)) <= OWNERS
    for command in re.findall(r"-> (sed .+)", listed):
        filled = command.replace("MAIL", "OWNER@users.noreply.github.com").replace("REPOSITORY", "cdh")
        run(["sh", "-c", filled.replace("OWNER", "owner")], cwd=work.root)
    settings.write_text(re.sub(r'(?m)^(image = "[^"]+)"', rf'\1@sha256:{"0" * 64}"', settings.read_text()))
    make_key(work, keys, add=False)
    shutil.copy(keys / KEY_NAME, work.root / KEY_FILE)
    runner.secret = run(["gpg", "--homedir", str(keys), "--armor", "--export-secret-keys"]).stdout
    run(["git", "init", "--quiet", "--bare", str(runner.folder / "origin")])
    run(["git", "remote", "add", "origin", str(runner.folder / "origin")], cwd=work.root)


def test_two_releases_fill_one_repository_from_which_a_host_installs(runner: Runner) -> None:
    origin, work = runner.folder / "origin", runner.checkout
    do_the_owners_part(runner)
    for version in ("1.0.0", "1.1.0"):
        prepare(work, version)
        run(["git", "push", "--quiet", "origin", "main"], cwd=work.root)
        released = inv(work, "release", "--version", version)
        assert released.returncode == 0, released.output
        runner.release(f"v{version}")
        assert runner.client.version() == version
    absent = runner.client.host.run(f"RETRIES=0 /root/.ci/install {URL} 1.2.0", check=False)
    assert (absent.returncode, "does not offer" in absent.stderr) == (1, True)

    # Somebody repeats the last run.
    runner.release("v1.1.0")

    first, second = ({str(path.relative_to(site)) for path in walk(site)} for site in sites(runner))
    assert [name for name in first if name.endswith("1.0.0_all.deb")]
    packages = {name for name in first if name.endswith((".deb", ".rpm"))}
    assert packages < {name for name in second if name.endswith((".deb", ".rpm"))}, "published versions stay"
    # Each run is a commit on the one before it, and the repeated one has signed the indices again, but no package.
    log = run(["git", "log", "--format=%s", "gh-pages"], cwd=origin).stdout.split()
    assert log == ["v1.1.0", "v1.1.0", "v1.0.0"]
    changed = run(["git", "diff", "--name-only", "gh-pages~1", "gh-pages"], cwd=origin).stdout.split()
    assert changed
    assert not [name for name in changed if name.endswith((".deb", ".rpm"))]
    calls = (runner.folder / "gh").read_text().splitlines()
    created = [call for call in calls if "release create" in call]
    assert len(created) == 3
    assert "consul-docker-host_1.1.0_all.deb consul-docker-host_1.1.0_all.deb.spdx.json" in created[1]
    assert "consul_docker_host_builder-1.1.0-py3-none-any.whl consul_docker_host_builder-1.1.0.tar.gz" in created[1]
    notes = Path(created[1].partition(": ")[0], "notes.md").read_text(encoding="utf-8")
    assert notes.strip() == "- News of 1.1.0."


def sites(runner: Runner) -> list[Path]:
    """Return what GitHub Pages served after each release."""
    return [runner.folder / tag / "site" for tag in ("v1.0.0", "v1.1.0")]
