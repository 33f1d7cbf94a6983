"""Find programs that are not on every PATH: fpm in the user's cache, those of Python packages, and what apt offers.

This module has no heavy imports, because a build that is up to date uses it as well.
"""

import contextlib
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import find_program, network_environment, run
from consul_docker_host.core.workspace import ROOT, cache_path, file_digest

FPM_VERSION = "1.18.0"
# A directory with fpm's gem and its dependencies, for machines that cannot reach RubyGems.
GEMS_VARIABLE = "FPM_GEMS"
GEMS_HINT = f"without RubyGems, set {GEMS_VARIABLE} to a directory with the gems of locks/fpm.sha256"
# The digest of each gem, as sha256sum prints it.
GEMS_LOCK = ROOT / "locks" / "fpm.sha256"
# Names the version of Consul for a run of the tests.
CONSUL_VARIABLE = "CONSUL_DOCKER_HOST_TEST_CONSUL"
# Where `docker` looks for Compose, after the user's own directory.
PLUGIN_DIRECTORIES = tuple(
    Path(top, "docker/cli-plugins") for top in ("/usr/local/lib", "/usr/local/libexec", "/usr/lib", "/usr/libexec")
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Fpm:
    """An installed fpm: its program, and the variables that let Ruby find its gems."""

    program: Path
    environment: Mapping[str, str] = field(default_factory=dict)


def find_validator(name: str) -> Path | None:
    """Return the program that validates a build: that of the Consul under test, else the cache's, else the PATH's."""
    return find_program(name, first=[cache_path("bin", os.environ.get(CONSUL_VARIABLE, "")), cache_path("bin")])


def compose_programs() -> list[Path]:
    """Return the plugin behind `docker compose`, which also runs by itself, and the PATH's `docker-compose`."""
    own = Path(os.environ.get("DOCKER_CONFIG") or Path.home() / ".docker", "cli-plugins")
    found = (find_program("docker-compose", first=first) for first in ((own, *PLUGIN_DIRECTORIES), ()))
    return list(dict.fromkeys(each.absolute() for each in found if each))


def cached_fpm_folder() -> Path:
    """Return the directory in the user's cache that ``inv setup.fpm`` installs into."""
    return cache_path("fpm", FPM_VERSION)


def find_fpm() -> Fpm | None:
    """Return the fpm on the PATH, else the cached one, else None."""
    on_path = find_program("fpm")
    if on_path:
        return Fpm(program=on_path)
    folder = cached_fpm_folder()
    program = folder / "bin" / "fpm"
    if program.is_file() and find_program("ruby"):
        return Fpm(program=program, environment={"GEM_HOME": str(folder), "GEM_PATH": str(folder)})
    return None


def install_fpm() -> Fpm:
    """Install fpm into the cache and return it: from the directory that FPM_GEMS names, else from RubyGems."""
    program = find_program("gem")
    if not program:
        raise BuildError("ruby is not installed, but fpm needs it", hint="apt-get install ruby")
    folder = cached_fpm_folder()
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".fpm-", dir=folder.parent) as beside:
        built = Path(beside, FPM_VERSION)
        argv = [str(program), "install", "--no-document", "--install-dir", str(built), "--bindir", str(built / "bin")]
        gems = verified_gems(program, Path(beside))
        run([*argv, "--local", f"fpm-{FPM_VERSION}.gem"], cwd=gems)
        shutil.rmtree(folder, ignore_errors=True)
        # Another process may have been quicker; its directory is as good as ours.
        with contextlib.suppress(OSError):
            built.rename(folder)
    fpm = find_fpm()
    if not fpm:
        raise BuildError(
            f"fpm was installed into {folder}, but is still missing", hint=f"remove {folder} and try again"
        )
    return fpm


def verified_gems(program: Path, scratch: Path) -> Path:
    """Return a directory with fpm's gem and its dependencies, each with the digest in locks/fpm.sha256."""
    given, fetched = os.environ.get(GEMS_VARIABLE), scratch / "gems"
    fetched.mkdir()
    for line in GEMS_LOCK.read_text().splitlines():
        digest, name = line.split()
        if given:
            gem = Path(given, name).absolute()
            if not gem.is_file():
                raise BuildError(
                    f"{GEMS_VARIABLE}: {gem}: no such file",
                    hint="the directory must contain every gem that locks/fpm.sha256 names",
                )
            shutil.copy(gem, fetched)
        else:
            title, _, version = name.removesuffix(".gem").rpartition("-")
            argv = [str(program), "fetch", title, "--version", version]
            result = run(argv, cwd=fetched, env=network_environment(), check=False)
            # `gem fetch` may exit with 0 although it got nothing.
            if result.returncode or not (fetched / name).is_file():
                said = proxy.masked(result.output, network_environment())
                reason = f"{' '.join(said.split())} {proxy.note_of(network_environment())}"
                raise BuildError(f"{name}: download failed: {reason}", hint=GEMS_HINT)
        actual = file_digest(fetched / name)
        if actual != digest:
            raise BuildError(
                f"{name}: its SHA-256 is {actual}, not {digest} as in locks/fpm.sha256",
                hint="find out who changed it: a version of a gem never changes",
            )
    return fetched


def python_program(name: str) -> str:
    """Return the path of a program that a Python package of this environment provides."""
    program = find_program(name, first=[Path(sys.executable).parent])
    if not program:
        hint = "use ./inv, or: pip install --no-deps -r locks/build.txt -r locks/test.txt"
        raise BuildError(f"{name} is missing from this environment", hint=hint)
    return str(program)


def offered(*names: str) -> list[str]:
    """Return those of these packages that apt's lists have; none on a machine without apt."""
    shown = run(["apt-cache", "show", *names], check=False).stdout if find_program("apt-cache") else ""
    found = re.findall(r"^Package: (.+)", shown, re.MULTILINE)
    return [name for name in names if name in found]
