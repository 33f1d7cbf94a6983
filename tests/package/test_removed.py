"""The real dpkg removes and installs the package below another root: dnsmasq's file waits outside its directory."""

from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.speed import scaled
from tests.support.packages import NAME
from tests.support.variants import build_variant, earlier_version

pytestmark = pytest.mark.needs("root")

CONF = "etc/dnsmasq.d/consul.conf"
OPTIONS = ("--force-script-chrootless", "--force-depends")


@pytest.fixture(scope="module")
def package(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_variant(tmp_path_factory.mktemp("new") / "checkout", "deb")


@pytest.fixture(scope="module")
def old(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return earlier_version(tmp_path_factory.mktemp("old") / "checkout", "deb")


@pytest.fixture
def root(tmp_path: Path) -> Path:
    for folder in ("etc/dnsmasq.d", "var/lib/dpkg/info", "var/lib/dpkg/updates"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "var/lib/dpkg/status").touch()
    return tmp_path


def dpkg(root: Path, *arguments: str | Path) -> str:
    """Run dpkg, which has nobody to ask."""
    argv = ["dpkg", f"--root={root}", *OPTIONS, *map(str, arguments)]
    done = run(argv, timeout=scaled(60), check=False)
    assert done.returncode == 0, done.output
    return done.stdout


def served(root: Path) -> list[str]:
    """Return what dnsmasq may read."""
    return sorted(path.name for path in (root / "etc/dnsmasq.d").iterdir())


@pytest.mark.slow
def test_an_edited_file_is_away_after_a_removal_and_back_after_an_install(root: Path, package: Path) -> None:
    dpkg(root, "--install", package)
    edited = (root / CONF).read_text() + "server=/corp.example/192.0.2.53\n"
    (root / CONF).write_text(edited)
    for _ in range(2):
        dpkg(root, "--remove", NAME)
        assert served(root) == []
        dpkg(root, "--install", package)
        assert (root / CONF).read_text() == edited
        assert served(root) == ["consul.conf"]
    dpkg(root, "--remove", NAME)
    dpkg(root, "--purge", NAME)
    assert not [path for path in (root / "etc").rglob("*") if "dnsmasq" in path.name]


@pytest.mark.slow
def test_an_unchanged_file_becomes_that_of_the_version_that_follows(root: Path, package: Path, old: Path) -> None:
    dpkg(root, "--install", old)
    before = (root / CONF).read_text()
    dpkg(root, "--remove", NAME)
    dpkg(root, "--install", package)
    assert (root / CONF).read_text() == before.replace("# earlier\n", "")
    assert dpkg(root, "--verify", NAME) == ""


@pytest.mark.slow
def test_a_file_that_was_there_before_the_package_stays_at_work(root: Path, package: Path) -> None:
    (root / CONF).write_text("server=/consul/127.0.0.1#8600\n")
    dpkg(root, "--install", package)
    dpkg(root, "--remove", NAME)
    assert (root / CONF).read_text() == "server=/consul/127.0.0.1#8600\n"


@pytest.mark.slow
def test_a_file_that_somebody_wrote_after_the_removal_is_kept(root: Path, package: Path) -> None:
    dpkg(root, "--install", package)
    dpkg(root, "--remove", NAME)
    (root / CONF).write_text("server=/consul/127.0.0.1#8600\n")
    dpkg(root, "--install", package)
    assert (root / CONF).read_text() == "server=/consul/127.0.0.1#8600\n"
