"""What tests need of a machine: install it, tell whether it is there, and say how to get it.

A need is the name of an entry in packaging/system-packages.toml, or a key of REMEDIES.
"""

import functools
import os
from collections.abc import Callable, Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from consul_docker_host.core import programs
from consul_docker_host.core.checkout import has_commit
from consul_docker_host.core.errors import Mistakes
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.report import stage
from consul_docker_host.core.run import find_program, interrupt, run
from consul_docker_host.core.workspace import ROOT, cache_folder, cache_path
from consul_docker_host.testbed import system_packages
from consul_docker_host.testbed.consul_binary import VERSION, VERSIONS, consul_binary, consul_folder
from consul_docker_host.testbed.golang import actionlint_name, actionlint_program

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
LAST_RELEASE = "73a5c0e0"


@functools.cache
def packages() -> dict[str, system_packages.SystemPackage]:
    """Return the system packages by name."""
    return {each.name: each for each in system_packages.read_packages(ROOT / "packaging" / "system-packages.toml")}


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
        yield "system packages: sudo " + " ".join(system_packages.install_command(missing))


def install(needs: Sequence[str], meanwhile: Callable[[], None] = lambda: None) -> Mistakes:
    """Install as much as possible, and return what went wrong.

    ``meanwhile`` starts once the system packages are there: downloads and linkers leave a processor idle.
    """
    mistakes = Mistakes()
    with mistakes.collected():
        system_packages.ensure_packages(tuple(package for name, package in packages().items() if name in needs))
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
