"""Rehearse a release: `./inv release` to a bare repository, the workflow's very lines, and apt on a host.

GitHub's actions, `gh` and the records of passed tests are stand-ins. test_workflows.py has the called workflows.
"""

import re
import shutil
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.package.archive_sources import KEY_NAME
from consul_docker_host.repository.signing import make_key
from tests.repository.client import Client
from tests.repository.site import URL
from tests.support.checkout import commit
from tests.support.pipelines.github import Workflow
from tests.support.pipelines.runner import Runner
from tests.support.pipelines.services import SHARED, Services, running_services
from tests.unit.kit import copy_checkout, inv, walk
from tools.release.status import KEY_FILE

pytestmark = [
    pytest.mark.long,
    pytest.mark.only_on("debian-13"),
    pytest.mark.needs("root", "git", "micromamba", "gpg", "gpg-agent", "gpgconf"),
    pytest.mark.timeout(2400),
]

WORKFLOW = ROOT / ".github/workflows/50-release.yml"
HOMEPAGE = tomllib.loads((ROOT / "packaging/settings.toml").read_text())["package"]["homepage"]
# The conditions that only the owner can meet; the project may have a key already.
OWNERS = {"checkout", "key", "addresses", "images"}


class Release(Workflow):
    """A run of the workflow. A host with systemd stands in for GitHub Pages, and runs the step that installs."""

    def __init__(self, services: Services, client: Client, tag: str, key: str) -> None:
        super().__init__(services, WORKFLOW, f"file://{SHARED}/origin", tag=tag, context={"secrets.ARCHIVE_KEY": key})
        self.client = client
        self.variables["PAGES_URL"] = URL

    def serve_pages(self, site: Path) -> None:
        """Publish a directory."""
        self.client.serve(site)

    def run_script(self, runner: Runner, script: str, *, variables: dict[str, str], directory: str) -> None:
        """Run the lines of a step."""
        if script.startswith("sudo .ci/install"):
            self.client.host.put("/root/.ci/install", runner.step("test -x .ci/install; cat .ci/install"), mode=0o755)
            environment = variables | {"GITHUB_REF_NAME": self.ref, "RETRIES": "0"}
            self.client.host.run(f"cd /root && {script.removeprefix('sudo ')}", seconds=180, environment=environment)
        else:
            super().run_script(runner, script, variables=variables, directory=directory)
            assert not runner.step('ls -A "$RUNNER_TEMP"'), "a secret is left"


@pytest.fixture
def work(tmp_path: Path) -> Iterator[Workspace]:
    """Give the project as it is: without an origin, a key or addresses."""
    work = copy_checkout(tmp_path / "project")
    for name in (".ci/pages", ".ci/install", ".gitignore", "README.md", "inv"):
        (work.root / name).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / name, work.root / name)
    shutil.copytree(ROOT / "locks", work.root / "locks", dirs_exist_ok=True)
    run(["git", "init", "--quiet", "--initial-branch=main"], cwd=work.root)
    for key in ("user.name", "user.email"):
        run(["git", "config", key, "maintainers@site.example"], cwd=work.root)
    yield work
    run(["gpgconf", "--homedir", str(tmp_path / "keys"), "--kill", "all"], check=False)


@pytest.fixture
def services(engine, tmp_path: Path) -> Iterator[Services]:
    with running_services(engine, tmp_path / "rehearsal") as running:
        yield running


def prepare(work: Workspace, version: str) -> None:
    """Commit one note as all that is unreleased, and record that the tests have passed."""
    changelog = work.root / "CHANGELOG.md"
    news = f"## Unreleased\n\n- News of {version}.\n\n"
    changelog.write_text(re.sub(r"(?ms)^## Unreleased\n.*?(?=^## )", news, changelog.read_text(), count=1))
    commit(work, version)


def do_the_owners_part(work: Workspace, origin: Path) -> str:
    """Follow `release --dry`, with a bare repository for GitHub and a made-up digest; return the secret key."""
    keys = work.root.parent / "keys"
    settings = work.packaging / "settings.toml"
    settings.write_text(re.sub(r"@sha256:\w+", "", settings.read_text()).replace(HOMEPAGE, "https://site.example"))
    prepare(work, "1.0.0")
    listed = inv(work, "release", "--dry", "--version", "1.0.0").stdout
    assert {"checkout", "addresses", "images"} <= set(re.findall(r"(?m)^(\w+) +no ", listed)) <= OWNERS
    for command in re.findall(r"-> (sed .+)", listed):
        filled = command.replace("MAIL", "OWNER@users.noreply.github.com").replace("REPOSITORY", "cdh")
        run(["sh", "-c", filled.replace("OWNER", "owner")], cwd=work.root)
    for file in (settings, work.packaging / "project/cdh.toml"):
        file.write_text(re.sub(r'(?m)^(image = "[^"@]+)"', rf'\1@sha256:{"0" * 64}"', file.read_text()))
    make_key(work, keys, add=False)
    shutil.copy(keys / KEY_NAME, work.root / KEY_FILE)
    # The runner's user pushes to it too.
    run(["git", "init", "--quiet", "--bare", "--shared=0666", str(origin)])
    run(["git", "remote", "add", "origin", str(origin)], cwd=work.root)
    return run(["gpg", "--homedir", str(keys), "--armor", "--export-secret-keys"]).stdout


def test_two_releases_fill_one_repository_from_which_a_host_installs(
    work: Workspace, services: Services, client: Client
) -> None:
    origin = services.folder / "origin"
    key = do_the_owners_part(work, origin)
    releases = []
    for version in ("1.0.0", "1.1.0"):
        prepare(work, version)
        run(["git", "push", "--quiet", "origin", "main"], cwd=work.root)
        released = inv(work, "release", "--version", version)
        assert released.returncode == 0, released.output
        releases.append(Release(services, client, f"v{version}", key))
        releases[-1].run_all()
        assert client.version() == version
    absent = client.host.run(f"RETRIES=0 /root/.ci/install {URL} 1.2.0", check=False)
    assert (absent.returncode, "does not offer" in absent.stderr) == (1, True)

    # Somebody repeats the job that adds to the repository.
    releases[-1].run_job("repository", {})

    sites = [release.stored / "github-pages" for release in releases]
    first, second = ({str(path.relative_to(site)) for path in walk(site)} for site in sites)
    assert [name for name in first if name.endswith("1.0.0_all.deb")]
    packages = {name for name in first if name.endswith((".deb", ".rpm"))}
    assert packages < {name for name in second if name.endswith((".deb", ".rpm"))}, "published versions stay"
    # Each run is a commit on the one before it, and the repeated one has signed the indices again, but no package.
    log = run(["git", "log", "--format=%s", "gh-pages"], cwd=origin).stdout.split()
    assert log == ["v1.1.0", "v1.1.0", "v1.0.0"]
    changed = run(["git", "diff", "--name-only", "gh-pages~1", "gh-pages"], cwd=origin).stdout.split()
    assert changed
    assert not [name for name in changed if name.endswith((".deb", ".rpm"))]
    published = releases[-1].stored / "release"
    assert {path.name for path in published.iterdir()} >= {
        "consul-docker-host_1.1.0_all.deb",
        "consul-docker-host_1.1.0_all.deb.spdx.json",
        "consul_docker_host_builder-1.1.0-py3-none-any.whl",
        "consul_docker_host_builder-1.1.0.tar.gz",
    }
    assert (published / "notes.md").read_text().strip() == "- News of 1.1.0."
