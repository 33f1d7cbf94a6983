"""Options and fixtures of the image scenarios."""

import shutil
from pathlib import Path

import pytest

from consul_docker_host.image.manifest import digest_of
from consul_docker_host.testbed.consul_binary import VERSION
from tests.image.kit import Made, docker_archive, image_of, inv_image, own_options
from tests.support.machines.hosts import REGISTRATOR_IMAGE, registrator_tar, tools_tar
from tests.support.programs.registrator import standin_program
from tests.support.schedule import pytest_xdist_make_scheduler
from tests.support.tested import DIST
from tests.support.tested_consul import PROGRAM
from tests.unit.kit import copy_checkout

__all__ = ["pytest_xdist_make_scheduler"]  # pytest finds hooks here

TOOLS = "tools:latest"


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("image", "disk images (tests/image)")
    group.addoption("--suite", default="trixie", metavar="NAME", help="the suite that the images are made of")


@pytest.fixture(scope="session")
def suite(request: pytest.FixtureRequest) -> str:
    """Give the suite that the images are made of."""
    return str(request.config.getoption("suite"))


@pytest.fixture(scope="session")
def preload(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, ...]:
    """Give container images as files: the stand-in of Registrator, and one in which the host's programs run."""
    folder = tmp_path_factory.mktemp("preload")
    assert standin_program().exists()
    entry = {"Entrypoint": ["/registrator"]}
    path = {"Env": ["PATH=/usr/sbin:/usr/bin"]}
    return (
        docker_archive(REGISTRATOR_IMAGE, registrator_tar(), entry, folder / "registrator.tar"),
        docker_archive(TOOLS, tools_tar(), path, folder / "tools.tar"),
    )


@pytest.fixture(scope="session")
def made(tmp_path_factory: pytest.TempPathFactory, suite: str, preload: tuple[Path, ...]) -> Made:
    """Give an image with everything in it, made as a user makes one; it has not been booted."""
    work = copy_checkout(tmp_path_factory.mktemp("image") / "checkout")
    shutil.copytree(DIST, work.dist, ignore=shutil.ignore_patterns("images", "repository", ".*"))
    done = inv_image(
        work, f"--suite={suite}", f"--preload={','.join(map(str, preload))}", "--no-proof", *own_options(work)
    )
    assert done.returncode == 0, done.output
    made = Made(work=work, image=image_of(work))
    assert made.manifest.files["usr/bin/consul"].endswith(digest_of(PROGRAM)), f"the image lacks Consul {VERSION}"
    return made
