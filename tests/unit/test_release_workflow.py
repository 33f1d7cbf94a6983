"""The release workflow, run here step by step: two tags, one repository, by the very lines of the workflow."""

from __future__ import annotations

import os
import shlex
import shutil
import sys
from collections.abc import Iterator
from datetime import date
from pathlib import Path
from typing import Any

import pytest
import yaml

from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.maintainers.release.status import KEY_FILE
from consul_docker_host.maintainers.release.tag import date_version
from consul_docker_host.package.archive_sources import KEY_NAME
from consul_docker_host.repository.signing import make_key
from tests.support.checkout import commit
from tests.unit.kit import copy_checkout, fake_program, path_with, walk

pytestmark = pytest.mark.slow

WORKFLOW = ROOT / ".github/workflows/50-release.yml"
SECONDS = 300.0


class Runner:
    """GitHub's part: a directory for each job, artefacts that pass between them, and the steps in their order."""

    def __init__(self, folder: Path, checkout: Workspace, secret: str) -> None:
        self.folder, self.checkout, self.secret = folder, checkout, secret
        self.jobs: dict[str, Any] = yaml.safe_load(WORKFLOW.read_text(encoding="utf-8"))["jobs"]
        self.environment = {"PAGES_URL": "https://zoe.example/cdh", "GITHUB_REPOSITORY": "zoe/cdh"}
        fake_program(folder / "bin", "gh", f'echo "$PWD: $*" >>{folder / "gh"}')
        # The build backend is that of this environment, so that no index is needed.
        self.environment |= {"UV_NO_BUILD_ISOLATION": "1", "UV_PYTHON": sys.executable}
        self.environment["PATH"] = path_with(folder / "bin")

    def release(self, tag: str) -> None:
        """Run all jobs for a tag, those of a matrix one after the other."""
        shutil.rmtree(self.folder / tag, ignore_errors=True)
        for name, job in self.jobs.items():
            matrix = job.get("strategy", {}).get("matrix", {"copy": [""]})
            for copy in matrix["copy"]:
                place = self.folder / tag / f"{name}-{copy}"
                place.mkdir(parents=True)
                for step in job["steps"]:
                    self.step(tag, place, job, step, copy)

    def step(self, tag: str, place: Path, job: dict[str, Any], step: dict[str, Any], copy: str) -> None:
        """Run one step: a line of shell, or what its action does."""

        def filled(value: object) -> str:
            return str(value).replace("${{ matrix.copy }}", copy)

        options = {key: filled(value) for key, value in step.get("with", {}).items()}
        artefacts = self.folder / tag / "artefacts"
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

    def shell(self, tag: str, place: Path, step: dict[str, Any]) -> None:
        """Run the lines of a step as GitHub does: https://docs.github.com/actions/reference/workflow-syntax."""
        temporary = self.folder / tag / "temporary"
        temporary.mkdir(exist_ok=True)
        identity = {
            f"GIT_{role}_{key}": "zoe@site.example" for role in ("AUTHOR", "COMMITTER") for key in ("NAME", "EMAIL")
        }
        environment = self.environment | identity | {"GITHUB_REF_NAME": tag, "RUNNER_TEMP": str(temporary)}
        if "ARCHIVE_KEY" in step.get("env", {}):
            environment["ARCHIVE_KEY"] = self.secret
        done = run(["bash", "-e", "-c", step["run"]], cwd=place, env=environment, timeout=SECONDS, check=False)
        assert done.returncode == 0, f"{step['run']}\n{done.output}"
        assert not list(temporary.iterdir()), "a secret is left"


@pytest.fixture
def runner(tmp_path: Path) -> Iterator[Runner]:
    """Give a runner and an origin that has the project with a key, as the release demands it."""
    work = copy_checkout(tmp_path / "project")
    for name in (".ci/pages", ".gitignore", "README.md"):
        (work.root / name).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / name, work.root / name)
    make_key(work, tmp_path / "keys", add=False)
    shutil.copy(tmp_path / "keys" / KEY_NAME, work.root / KEY_FILE)
    secret = run(["gpg", "--homedir", str(tmp_path / "keys"), "--armor", "--export-secret-keys"]).stdout
    run(["git", "init", "--quiet", "--bare", str(tmp_path / "origin")])
    run(["git", "init", "--quiet", "--initial-branch=main"], cwd=work.root)
    run(["git", "remote", "add", "origin", str(tmp_path / "origin")], cwd=work.root)
    for key in ("user.name", "user.email"):
        run(["git", "config", key, "zoe@site.example"], cwd=work.root)
    commit(work, "first")
    yield Runner(tmp_path, work, secret)
    run(["gpgconf", "--homedir", str(tmp_path / "keys"), "--kill", "all"], check=False)


@pytest.mark.needs("gpg", "gpg-agent", "gpgconf")
def test_two_releases_fill_one_repository(runner: Runner) -> None:
    origin = runner.folder / "origin"
    for version in ("1.0.0", "1.1.0"):
        changelog = runner.checkout.root / "CHANGELOG.md"
        text = changelog.read_text(encoding="utf-8")
        changelog.write_text(
            text.replace("## Unreleased\n", f"## Unreleased\n\n- News of {version}.\n"), encoding="utf-8"
        )
        date_version(runner.checkout, version, date(2027, 1, int(version[2]) + 1))
        commit(runner.checkout, version)
        run(["git", "tag", f"v{version}"], cwd=runner.checkout.root)
        run(["git", "push", "--quiet", "origin", "main", f"v{version}"], cwd=runner.checkout.root)
        runner.release(f"v{version}")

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


def test_the_workflow_holds_no_right_that_a_job_does_not_need() -> None:
    workflow = yaml.safe_load(WORKFLOW.read_text(encoding="utf-8"))
    assert workflow["permissions"] == {}
    secrets = [name for name, job in workflow["jobs"].items() if "secrets." in str(job)]
    assert secrets == ["repository"], "the key is where nothing is built"
    assert "contents" not in workflow["jobs"]["compare"]["permissions"]
    assert os.access(ROOT / ".ci/pages", os.X_OK)
