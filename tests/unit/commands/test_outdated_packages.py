"""The deploy and the repository refuse packages that were built before a change of the project, and no others."""

import json
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.build import last
from consul_docker_host.commands import repository
from consul_docker_host.commands.build import build_into
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.settings.sources import Given
from tests.unit.kit import ARCHIVE_KEY

pytestmark = pytest.mark.slow

REFUSAL = "dist/ was built before a change of files/\n  run cdh build first"
# It needs a process of its own, because the deploy's modules patch the standard library.
READ = """
import pathlib, sys
from pyinfra_deploy.request import Asked, read_request
from consul_docker_host.core.invocation import Invocation, started_as
with started_as(Invocation(command="cdh", project=pathlib.Path.cwd())):
    read_request(Asked(action=sys.argv[1], inventory="fleet.py", limit="", waves="1", dry=False, json=False))
"""


@pytest.fixture
def work(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Workspace]:
    """Give a project whose deb was built with options that no later command repeats."""
    monkeypatch.chdir(tmp_path)
    Path("cdh.toml").write_text('overlay.directory = "files"\n')
    Path("files/etc").mkdir(parents=True)
    Path("archive.asc").write_text(ARCHIVE_KEY)
    with started_as(Invocation(command="cdh", project=tmp_path)):
        given = Given(found="cdh.toml", pairs=("consul.log_level=WARN",), version="2.0.0")
        build_into(Workspace(), "deb", backend="nfpm", settings=given)
        yield Workspace()


def requested(action: str = "deploy", **data: str) -> Result:
    """Read an inventory as a task does before it asks any host."""
    Path("fleet.py").write_text(f'servers = (["127.0.0.1"], {data | {"cdh_role": "server"}})\n')
    return run([sys.executable, "-c", READ, action], env={"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"}, check=False)


def is_accepted(action: str = "deploy", **data: str) -> bool:
    return requested(action, **data).returncode == 0


def test_the_deploy_refuses_only_where_it_would_install_an_outdated_package(work: Workspace) -> None:
    assert is_accepted()
    Path("files/etc/site.conf").touch()
    for data in ({}, {"cdh_packages": str(work.dist)}):
        assert REFUSAL in requested(**data).stderr
    assert all(is_accepted(action) for action in ("rollback", "remove", "status"))
    assert is_accepted(cdh_repository_url="https://a.example", cdh_repository_key="archive.asc", cdh_version="2.0.0")
    shutil.copytree("dist", "released")
    assert is_accepted(cdh_packages="released")

    # A pipeline downloads dist/ into a checkout that has the record of another build, or none.
    record = last.state_file(work).read_text()
    shutil.rmtree(work.build)
    assert is_accepted()
    build_into(work, "deb", backend="nfpm", settings=Given(found="cdh.toml", version="2.0.0"))
    last.state_file(work).write_text(record)
    assert is_accepted()


def test_a_new_builder_alone_is_only_a_warning(work: Workspace) -> None:
    record = json.loads(last.state_file(work).read_text())
    record["inputs"][last.BUILDER] = "another release"
    last.state_file(work).write_text(json.dumps(record))
    done = requested()
    assert (done.returncode, "warning: dist/ was built before a change of the builder" in done.stderr) == (0, True)


def test_an_outdated_package_is_not_published(work: Workspace, monkeypatch: pytest.MonkeyPatch) -> None:
    published: list[Workspace] = []
    monkeypatch.setattr(repository, "publish_dist", lambda place, *_, **__: published.append(place))
    given = Given(found="cdh.toml", pairs=("repository.url=https://a.example", "repository.key_file=archive.asc"))
    repository.publish_repository(key=".", settings=given)
    Path("files/etc/site.conf").touch()
    with pytest.raises(BuildError, match=REFUSAL):
        repository.publish_repository(key=".", settings=given)
    assert published == [work]

    # A timer must be able to refresh the index of what is published already.
    (package,) = work.dist.glob("*.deb")
    pool = work.dist / "repository/apt/pool"
    pool.mkdir(parents=True)
    shutil.copy(package, pool)
    repository.publish_repository(key=".", settings=given)
    assert published == [work, work]
