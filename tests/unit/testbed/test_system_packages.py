"""System packages: read from one list, installed only where that is possible, else told as a command."""

import re
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed import tools
from consul_docker_host.testbed.tools import SystemPackage, ensure_packages, read_packages
from tests.unit.kit import DEFAULTS, fake_program, path_with
from tools.runner.suites import SUITES, needs_of

THERE = SystemPackage(name="coreutils", probe="ls", purpose="lists", suites=("unit",))
FILE = SystemPackage(name="base-files", probe="/etc/os-release", purpose="names the system", suites=("unit",))


@pytest.fixture
def missing(tmp_path: Path) -> SystemPackage:
    return SystemPackage(name="thing", probe=str(tmp_path / "thing"), purpose="does a thing", suites=("unit",))


@pytest.fixture(autouse=True)
def _as_root(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("os.geteuid", lambda: 0)


def test_the_list_names_each_package_once_with_its_purpose() -> None:
    packages = read_packages(DEFAULTS.parent / "system-packages.toml")
    assert len({package.name for package in packages}) == len(packages) > 5
    assert all(package.purpose for package in packages)
    known = {*SUITES, "verify", "fpm"}
    assert not [package.name for package in packages if not package.suites or set(package.suites) - known]
    assert {"ruby", "rpm", "lintian", "rpmlint", "systemd", "nftables"} <= {package.name for package in packages}


@pytest.mark.parametrize(
    ("suite", "packages"),
    [
        pytest.param("vm", "busybox-static musl-tools openssl gpg gpg-agent gpgconf rpm", id="vm-first_boot"),
        pytest.param("vm", "openssh-client", id="vm-deployed"),
        pytest.param("vm", "squashfs-tools", id="vm-readonly"),
        pytest.param("install", "dnsmasq-base nftables", id="install-engines"),
        pytest.param("install", "openssh-client", id="install-application"),
        pytest.param("deploy", "busybox-static", id="deploy-removals"),
        pytest.param("deploy", "openssl", id="deploy-bare"),
        pytest.param("image", "busybox-static", id="image-applications"),
        pytest.param("image", "iproute2 openssl", id="image-terraform_boot"),
    ],
)
def test_a_suite_installs_what_the_helpers_of_its_tests_run(suite, packages):
    assert set(packages.split()) - set(needs_of(suite)) == set()


@pytest.mark.parametrize("suite", SUITES.values(), ids=SUITES)
def test_a_suite_installs_the_packages_that_its_tests_ask_for(suite):
    """A shard runs without the other suites, whose packages hide a missing one."""
    text = "".join(path.read_text() for name in suite.folders for path in (ROOT / "tests" / name).rglob("*.py"))
    asked = set(re.findall(r'"([^"]+)"', " ".join(re.findall(r"\bneeds?\(([^)]*)\)", text))))
    if re.search(r"^from tests.support.fixtures import engine", text, re.MULTILINE):
        asked |= {"docker.io", "iptables"}
    assert asked & tools.packages().keys() - set(needs_of(suite.name)) == set()


def test_a_suite_takes_its_own_packages_alone(missing: SystemPackage) -> None:
    assert missing.is_needed(("install", "unit"))
    assert not missing.is_needed(("install",))


def test_what_is_there_is_not_installed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tools, "has_apt", lambda: pytest.fail("nothing to install"))
    ensure_packages((THERE, FILE))


def test_an_ordinary_user_is_told_the_one_command(missing: SystemPackage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    monkeypatch.setattr(tools, "has_apt", lambda: True)
    with pytest.raises(BuildError) as caught:
        ensure_packages((THERE, missing))
    assert str(caught.value) == (
        "not installed:\n    thing: does a thing\n  run: sudo apt-get install -y --no-install-recommends thing"
    )


def test_another_distribution_is_told_what_is_missing(missing: SystemPackage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tools, "has_apt", lambda: False)
    with pytest.raises(
        BuildError, match="neither Debian nor Ubuntu:\n    thing: does a thing\n  install them yourself"
    ):
        ensure_packages((missing,))


APT = 'echo "$DEBIAN_FRONTEND $*" >>"{log}"\ncase $1 in install) {install} ;; esac'


def test_root_installs_what_is_missing_and_nothing_else(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, missing: SystemPackage, capsys: pytest.CaptureFixture[str]
) -> None:
    log = tmp_path / "log"
    fake_program(tmp_path / "bin", "apt-get", APT.format(log=log, install=f"touch {missing.probe}"))
    monkeypatch.setenv("PATH", path_with(tmp_path / "bin"))
    ensure_packages((THERE, missing))
    assert log.read_text().splitlines() == [
        "noninteractive update -qq",
        "noninteractive install -y --no-install-recommends thing",
    ]
    assert capsys.readouterr().out.splitlines()[0] == "apt-get install thing (does a thing)"


def test_a_package_that_does_not_bring_its_program_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, missing: SystemPackage
) -> None:
    fake_program(tmp_path / "bin", "apt-get", APT.format(log="/dev/null", install=":"))
    monkeypatch.setenv("PATH", path_with(tmp_path / "bin"))
    with pytest.raises(BuildError, match="still missing after apt-get install: thing"):
        ensure_packages((missing,))


def test_a_failing_apt_is_reported_with_its_words(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, missing: SystemPackage
) -> None:
    fake_program(tmp_path / "bin", "apt-get", "echo no mirror >&2; exit 100")
    monkeypatch.setenv("PATH", path_with(tmp_path / "bin"))
    with pytest.raises(BuildError, match=r"(?s)apt-get exited with 100: apt-get update -qq.*no mirror"):
        ensure_packages((missing,))


@pytest.mark.parametrize(("answer", "name"), [("echo Package: cli", "cli"), ("exit 100", "engine"), (":", "engine")])
def test_a_release_without_a_package_gets_the_other_one(tmp_path, monkeypatch, answer, name):
    fake_program(tmp_path, "apt-get", ":")
    fake_program(tmp_path, "apt-cache", answer)
    monkeypatch.setenv("PATH", path_with(tmp_path))
    assert SystemPackage(name="cli", otherwise="engine", probe="x", purpose="y", suites=()).apt_name() == name


REFUSING_APT = """case "$*" in
    *gone*) echo "E: Package 'gone' has no installation candidate" >&2; exit 100 ;;
    *broken*) echo "E: Unable to correct problems, you have held broken packages." >&2; exit 100 ;;
    *thing*) touch {} ;;
esac"""


@pytest.fixture
def refusing_apt(tmp_path, monkeypatch, missing):
    fake_program(tmp_path / "bin", "apt-get", REFUSING_APT.format(missing.probe))
    fake_program(tmp_path / "bin", "apt-cache", "printf 'Package: %s\\n\\n' thing broken")
    monkeypatch.setenv("PATH", path_with(tmp_path / "bin"))


@pytest.mark.usefixtures("refusing_apt")
@pytest.mark.parametrize(("name", "reason"), [("gone", "no installation candidate"), ("broken", "broken packages")])
def test_a_package_that_apt_refuses_does_not_keep_the_others_out(missing, name, reason):
    refused = SystemPackage(name=name, probe="/nowhere", purpose="y", suites=())
    with pytest.raises(BuildError, match=f"(?s)recommends {name}\n.*{reason}"):
        ensure_packages((refused, missing))
    assert missing.is_present()


@pytest.mark.usefixtures("refusing_apt")
def test_the_command_for_a_user_leaves_out_what_apt_lacks(missing, monkeypatch):
    gone = SystemPackage(name="gone", probe="/nowhere", purpose="y", suites=())
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    with pytest.raises(BuildError, match=r"(?s)gone: y\n.*--no-install-recommends thing$"):
        ensure_packages((gone, missing))
