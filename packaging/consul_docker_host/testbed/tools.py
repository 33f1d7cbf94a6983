"""What tests need of a machine: install it, tell whether it is there, and say how to get it.

A need is the name of an entry in packaging/system-packages.toml, or a key of REMEDIES.
"""

import functools
import os
import tomllib
from collections.abc import Callable, Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core import programs
from consul_docker_host.core.checkout import has_commit
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.programs import offered
from consul_docker_host.core.report import say, stage
from consul_docker_host.core.run import find_program, interrupt, network_environment, run
from consul_docker_host.core.workspace import ROOT, cache_folder, cache_path
from consul_docker_host.testbed.consul_binary import VERSION, VERSIONS, consul_binary, consul_folder
from consul_docker_host.testbed.golang import actionlint_name, actionlint_program

APT_TIMEOUT = 1200.0
REMEDIES = {
    "root": "run the same command with sudo; a container must be privileged",
    "namespaces": "allow user namespaces, or run the same command with sudo; a container must be privileged",
    "fpm": f"./inv setup.fpm; {programs.GEMS_HINT}",
    "consul": "./inv setup.system, where HashiCorp's releases can be reached, or with Go 1.27 and its module proxy",
    "actionlint": "./inv lint, with Go 1.27 and its module proxy",
    "micromamba": "put it on the PATH: https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html",
    "engine": "start Docker, set DOCKER_HOST, or run the same command with sudo",
    "history": "git fetch --unshallow, or use a full clone of the original project; in GitHub Actions: fetch-depth: 0",
}
# The commit of the last release. Tests of upgrades build it, and need no earlier commit.
LAST_RELEASE = "18bb9b71"


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemPackage:
    """A Debian package, a path or program of it, its purpose, and the suites that need it.

    If ``only_slow``, the unit and package suites need it only for tests that are marked slow.
    """

    name: str
    probe: str
    purpose: str
    suites: tuple[str, ...]
    only_slow: bool = False
    otherwise: str = ""

    def is_needed(self, suites: Collection[str]) -> bool:
        """Return whether one of these suites needs it."""
        return bool(set(self.suites) & set(suites))

    def is_present(self) -> bool:
        """Return whether the package's program or file is on this machine."""
        return any(Path(one).exists() if one.startswith("/") else find_program(one) for one in self.probe.split(" | "))

    def apt_name(self) -> str:
        """Return the name to install: ``otherwise`` on a release that has no package of this name."""
        if self.otherwise and has_apt() and not offered(self.name):
            return self.otherwise
        return self.name


def read_packages(path: Path) -> tuple[SystemPackage, ...]:
    """Read the one list of system packages."""
    entries = tomllib.loads(path.read_text())["package"]
    return tuple(SystemPackage(**entry | {"suites": tuple(entry["suites"])}) for entry in entries)


def has_apt() -> bool:
    """Return whether this is Debian or one of its derivatives."""
    return find_program("apt-get") is not None


def install_command(packages: Collection[SystemPackage]) -> list[str]:
    """Return the command that installs these packages, or those that apt has: it would refuse all for a missing one."""
    names = list(dict.fromkeys(each.apt_name() for each in packages))
    return ["apt-get", "install", "-y", "--no-install-recommends", *(offered(*names) or names)]


def ensure_packages(packages: Sequence[SystemPackage]) -> None:
    """Install missing packages as root on Debian or Ubuntu; otherwise raise BuildError with the command to run."""
    missing = [package for package in packages if not package.is_present()]
    if not missing:
        return
    lines = "\n".join(f"    {package.name}: {package.purpose}" for package in missing)
    if not has_apt():
        raise BuildError(
            f"not installed, and this is neither Debian nor Ubuntu:\n{lines}", hint="install them yourself"
        )
    if os.geteuid() != 0:
        raise BuildError(f"not installed:\n{lines}", hint="run: sudo " + " ".join(install_command(missing)))
    for package in missing:
        say(f"apt-get install {package.name} ({package.purpose})")
    with stage(f"installing {len(missing)} system packages"):
        _install(missing)
    still = [package.name for package in missing if not package.is_present()]
    if still:
        raise BuildError(f"still missing after apt-get install: {', '.join(still)}")


def _install(packages: Collection[SystemPackage]) -> None:
    """Install them together, and the rest one by one; BuildError has apt's reason for each that it refuses."""
    quiet = {"DEBIAN_FRONTEND": "noninteractive", **network_environment()}
    run(["apt-get", "update", "-qq"], env=quiet, timeout=APT_TIMEOUT)
    run(install_command(packages), env=quiet, timeout=APT_TIMEOUT, check=False)
    mistakes = Mistakes()
    for package in packages:
        if not package.is_present():
            with mistakes.collected():
                run(install_command([package]), env=quiet, timeout=APT_TIMEOUT)
    mistakes.refuse()


@functools.cache
def packages() -> dict[str, SystemPackage]:
    """Return the system packages by name."""
    return {each.name: each for each in read_packages(ROOT / "packaging" / "system-packages.toml")}


def is_present(need: str) -> bool:
    """Return whether this machine has it. The container engine is tried by the fixture that starts it."""
    probes: dict[str, Callable[[], object]] = {
        "root": lambda: os.geteuid() == 0 and run(["unshare", "--net", "--mount", "true"], check=False).returncode == 0,
        "namespaces": lambda: run(["unshare", "--map-root-user", "--mount", "true"], check=False).returncode == 0,
        "fpm": programs.find_fpm,
        "consul": _has_consul,
        "actionlint": lambda: cache_path("go", actionlint_name()).exists(),
        "micromamba": lambda: find_program("micromamba"),
        "history": lambda: has_commit(ROOT, LAST_RELEASE),
    }
    return bool(probes[need]()) if need in probes else packages()[need].is_present()


def _has_consul() -> bool:
    """Return whether the cache has the pinned Consul; one on the PATH may have any version."""
    return (consul_folder() / "consul").exists()


def remedies(needs: Collection[str]) -> Iterator[str]:
    """Yield how to get each need, with one line for all system packages."""
    yield from (f"{need}: {remedy}" for need, remedy in REMEDIES.items() if need in needs)
    if missing := [package for name, package in packages().items() if name in needs]:
        yield "system packages: sudo " + " ".join(install_command(missing))


def install(needs: Sequence[str], meanwhile: Callable[[], None] = lambda: None) -> Mistakes:
    """Install as much as possible, and return what went wrong.

    ``meanwhile`` starts once the system packages are there: downloads and linkers leave a processor idle.
    """
    mistakes = Mistakes()
    with mistakes.collected():
        ensure_packages(tuple(package for name, package in packages().items() if name in needs))
    installers: dict[str, tuple[str, Callable[[], object]]] = {
        "fpm": ("installing fpm into the cache", programs.install_fpm),
        "consul": ("downloading or building Consul", link_consul),
        "actionlint": ("building actionlint", actionlint_program),
    }
    with ThreadPoolExecutor(max_workers=1) as pool:
        other = pool.submit(meanwhile)
        try:
            for need, (title, installer) in installers.items():
                # A Consul that is in the cache may still lack its link.
                if need in needs and (need == "consul" or not is_present(need)):
                    with mistakes.collected(), stage(title):
                        installer()
            with stage("making the tests' base images"):
                other.result()
        except BaseException:
            interrupt([other])
            raise
    return mistakes


def link_consul() -> None:
    """Get the pinned Consul, and link it where the validators of a tested build look for it.

    Other builds get the default version, unless the machine has its own Consul.
    """
    binary, folders = consul_binary(), [cache_folder("bin", VERSION)]
    if VERSIONS[0] == VERSION and not find_program("consul", first=[cache_path("bin")]):
        folders.append(cache_folder("bin"))
    with Lock(binary.parent / "lock"):
        for link in (folder / "consul" for folder in folders):
            if link.resolve() != binary.resolve():
                link.unlink(missing_ok=True)
                link.symlink_to(binary)
