"""A real Nomad for the tests: conda-forge's package, or HashiCorp's release on an architecture that has none.

Its licence (BUSL) forbids publishing it, as Consul's does, so it never leaves the machine.
"""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path

from consul_docker_host.core import run
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import built_once, cache_folder
from consul_docker_host.prove.consul_binary import RELEASES, architecture, fetch_release

VERSION = "1.11.3"
# conda-forge builds it for this architecture alone.
CONDA_ARCHITECTURE = "amd64"
CONDA_SHA256 = "c74ba7ce3b5a9c420276cadcc49cd996f628b513d950450cf798ddc1852f7dc1"


def program_name() -> str:
    """Return the program's name in the cache."""
    return f"nomad-{VERSION}-{architecture()}"


def nomad_program() -> Path:
    """Return the program, from the cache after the first call."""
    return built_once(cache_folder("nomad") / program_name(), _fetch)


def _fetch(target: Path) -> None:
    if architecture() == CONDA_ARCHITECTURE:
        _fetch_package(target)
    elif not fetch_release(VERSION, target, product="nomad"):
        reason = f"the download of Nomad {VERSION} failed, and conda-forge has none for {architecture()}"
        raise BuildError(reason, hint=f"make {RELEASES} reachable")
    target.chmod(0o755)
    output = run.run([str(target), "version"], timeout=60).stdout
    if not output.startswith(f"Nomad v{VERSION}"):
        raise BuildError(f"{target}: is not Nomad {VERSION}: {output.strip()[:60]}")


def _fetch_package(target: Path) -> None:
    """Install the package in a temporary environment and keep its program, which needs only the C library."""
    if not run.find_program("micromamba"):
        hint = "install micromamba on the PATH: https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html"
        raise BuildError(f"micromamba is not installed; the tests get Nomad {VERSION} with it", hint=hint)
    with tempfile.TemporaryDirectory(prefix="nomad-") as folder:
        create = ("micromamba", "create", "--yes", "--no-deps", f"--root-prefix={folder}", f"--prefix={folder}/nomad")
        run.run(
            [*create, "--override-channels", "--channel=conda-forge", f"nomad=={VERSION}[sha256={CONDA_SHA256}]"],
            env=run.network_environment(),
            hint="check that the channel is reachable: micromamba search --channel conda-forge nomad",
        )
        shutil.copyfile(Path(folder, "nomad/bin/nomad"), target)
