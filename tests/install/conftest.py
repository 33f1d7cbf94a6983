"""Options and fixtures of the install scenarios.

The scenarios of one file and distribution go to one worker, in their order, because they share a host.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from consul_docker_host.testbed.bases import Bases
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import Distribution, Family
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.conftest import leave_out
from tests.install.shared_host import known_faults, no_new_faults, pytest_runtest_call, pytest_runtest_teardown
from tests.support.containers.settled import ready_image, settled_image
from tests.support.containers.upstream import Upstream, running_upstream
from tests.support.fixtures import engine, lab
from tests.support.packages import Installer, built_package, wait_for_consul
from tests.support.programs.registrator import standin_program
from tests.support.schedule import pytest_runtest_protocol, pytest_xdist_make_scheduler
from tests.support.selection import leave_out_by_marks, parametrize_distribution
from tests.support.variants import earlier_version

if TYPE_CHECKING:
    import docker

# pytest finds fixtures and hooks here.
__all__ = [
    "engine",
    "known_faults",
    "lab",
    "no_new_faults",
    "pytest_runtest_call",
    "pytest_runtest_protocol",
    "pytest_runtest_teardown",
    "pytest_xdist_make_scheduler",
]

HERE = Path(__file__).resolve().parent


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("install", "install stories (tests/install)")
    group.addoption("--distro", default="", metavar="NAME", help="only this distribution of distributions.toml")
    group.addoption("--official", action="store_true", help="from the official image, also where mmdebstrap makes one")
    group.addoption(
        "--story", default="", metavar="WORD", help="only the scenarios with this word in their file's name"
    )
    group.addoption("--package", default="", metavar="PATH", help="this package, not the one in dist/")
    group.addoption("--soak", type=int, default=600, metavar="SECONDS", help="how long test_soak keeps containers busy")
    group.addoption("--hosts", type=int, default=100, metavar="N", help="the clients of bench_scale's larger cluster")
    group.addoption("--registrator", default="", metavar="PATH", help="this static Registrator, not the stand-in")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    parametrize_distribution(metafunc)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Leave out the scenarios that --story does not name, and the distributions that their marks exclude."""
    word = str(config.getoption("story", default=""))
    leave_out(config, items, lambda item: HERE in item.path.parents and word not in item.path.stem)
    leave_out(config, items, lambda item: not word and item.get_closest_marker("on_request") is not None)
    leave_out_by_marks(config, items)


@pytest.fixture(scope="session")
def bases(request: pytest.FixtureRequest, engine: docker.DockerClient, distribution: Distribution) -> Bases:
    """Give the source of all base images of the distribution."""
    return Bases(client=engine, distribution=distribution, prefers_official=request.config.getoption("official"))


@pytest.fixture(scope="session")
def base(bases: Bases) -> str:
    """Give the image of a plain host."""
    return bases.host()


@pytest.fixture(scope="session")
def consul_base(engine: docker.DockerClient, distribution: Distribution, base: str) -> str:
    """Give the image of a host with Consul, neither enabled nor running."""
    return consul_image(engine, base, distribution)


@pytest.fixture(scope="session")
def upstream(engine: docker.DockerClient, lab: Lab, distribution: Distribution, base: str) -> Iterator[Upstream]:
    """Give the site's name server."""
    with running_upstream(engine, lab.network, base, distribution.family) as running:
        yield running


@pytest.fixture(scope="session")
def package(request: pytest.FixtureRequest, distribution: Distribution) -> Path:
    """Give the package under test: what `inv build` left, or what --package names."""
    if given := str(request.config.getoption("package", default="")):
        return Path(given).resolve(strict=True)
    return built_package(distribution.family)


@pytest.fixture(scope="session")
def registrator(request: pytest.FixtureRequest) -> Path:
    """Give Registrator's program: what --registrator names, or the stand-in."""
    given = str(request.config.getoption("registrator"))
    return Path(given).resolve(strict=True) if given else standin_program()


@pytest.fixture(scope="session")
def old(tmp_path_factory: pytest.TempPathFactory, distribution: Distribution) -> Path:
    """Give today's package with a lower version, and with a unit and a conffile that an upgrade takes away."""
    return earlier_version(
        tmp_path_factory.mktemp("old") / "checkout", "deb" if distribution.family is Family.DEB else "rpm"
    )


@pytest.fixture(scope="session")
def installer(package: Path, distribution: Distribution) -> Installer:
    """How the distribution installs and removes the package."""
    return Installer(package=package, family=distribution.family)


@pytest.fixture(scope="session")
def ready_base(lab: Lab, base: str, distribution: Distribution, installer: Installer) -> str:
    """Give the image of a host without Consul on which all that the package depends on is installed."""
    return ready_image(lab, base, f"{distribution.name}-alone", installer)


@pytest.fixture(scope="session")
def ready(lab: Lab, consul_base: str, distribution: Distribution, installer: Installer) -> str:
    """Give the image of a host with Consul on which all that the package depends on is installed."""
    return ready_image(lab, consul_base, distribution.name, installer)


@pytest.fixture(scope="session")
def settled(lab: Lab, ready: str, distribution: Distribution, installer: Installer) -> str:
    """Give the image of a host with the package that has been a cluster of one."""
    return settled_image(lab, ready, distribution.name, installer)


@pytest.fixture(scope="module")
def server(lab: Lab, settled: str, upstream: Upstream, distribution: Distribution) -> Iterator[Host]:
    """Give the host that the article promises: Consul as a cluster of one, our package, a hand-written resolv.conf."""
    with lab.host(settled, name=distribution.name, resolv_conf=upstream.resolv_conf) as host:
        wait_for_consul(host)
        yield host
