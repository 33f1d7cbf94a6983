"""Install the distribution's packages that tests need; a build needs none of them."""

import os
import tomllib
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.apt import offered
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.report import say, stage
from consul_docker_host.core.run import find_program, network_environment, run

APT_TIMEOUT = 1200.0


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


def ensure_packages(
    packages: tuple[SystemPackage, ...], *, is_root: bool | None = None, apt: Callable[[], bool] = has_apt
) -> None:
    """Install missing packages as root on Debian or Ubuntu; otherwise raise BuildError with the command to run."""
    missing = [package for package in packages if not package.is_present()]
    if not missing:
        return
    lines = "\n".join(f"    {package.name}: {package.purpose}" for package in missing)
    if not apt():
        raise BuildError(
            f"not installed, and this is neither Debian nor Ubuntu:\n{lines}", hint="install them yourself"
        )
    if not (os.geteuid() == 0 if is_root is None else is_root):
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
