"""The names that commands had in 7ecead3, where it was one module."""

from __future__ import annotations

from pathlib import Path

import consul_docker_host.commands.build as _build
import consul_docker_host.commands.repository as _repository
import consul_docker_host.maintainers.commands.bench as _bench
import consul_docker_host.maintainers.commands.test as _test
from consul_docker_host.commands.build import clean, setup_fpm
from consul_docker_host.commands.deploy import deploy_remove
from consul_docker_host.commands.repository import build_consul, make_repository_key
from consul_docker_host.core.errors import BuildError
from consul_docker_host.maintainers.commands.bench import bench_build, bench_install, bench_repository, rounds_of
from consul_docker_host.maintainers.commands.test import (
    lint,
    run_deploy_tests,
    run_image_tests,
    run_install_tests,
    run_package_tests,
    run_repository_tests,
    run_unit_tests,
    run_vm_tests,
    setup_system,
)
from consul_docker_host.settings.sources import EXPLAINED, Given

__all__ = [
    "bench_build",
    "bench_install",
    "bench_repository",
    "build_consul",
    "clean",
    "deploy_remove",
    "lint",
    "make_repository_key",
    "rounds_of",
    "run_deploy_tests",
    "run_image_tests",
    "run_install_tests",
    "run_package_tests",
    "run_repository_tests",
    "run_unit_tests",
    "run_vm_tests",
    "setup_fpm",
    "setup_system",
]


def settings_path(settings: str) -> Path | None:
    """Return the file that --settings names; None if it is not given."""
    if not settings:
        return None
    path = Path(settings)
    if path.is_dir() or not path.exists():
        reason = "is a directory" if path.is_dir() else "no such file"
        raise BuildError(f"--settings {settings}: {reason}", hint=f"give a TOML file; {EXPLAINED}")
    return path


def _given(settings: str) -> Given:
    return Given(files=(str(settings),) if settings else ())


def build_all(*, backend: str = "auto", settings: str = "") -> None:
    """Build the deb, the rpm and the cloud-init snippets into dist/."""
    _build.build_all(backend=backend, settings=_given(settings))


def build_deb(*, backend: str = "auto", settings: str = "") -> None:
    """Build only the deb."""
    _build.build_deb(backend=backend, settings=_given(settings))


def build_rpm(*, backend: str = "auto", settings: str = "") -> None:
    """Build only the rpm."""
    _build.build_rpm(backend=backend, settings=_given(settings))


def build_cloud_init(*, settings: str = "") -> None:
    """Build only the cloud-init snippets."""
    _build.build_cloud_init(settings=_given(settings))


def render(*, settings: str = "") -> None:
    """Render the package tree into a directory below build/."""
    _build.render(settings=_given(settings))


def publish_repository(*, channel: str = "", key: str = "", settings: str = "", with_consul: bool = False) -> None:
    """Add the packages in dist/ to the signed repository there."""
    _repository.publish_repository(channel=channel, key=key, settings=_given(settings), with_consul=with_consul)


def run_all_tests(*, long: bool = False) -> None:
    """Lint, verify, and run every suite."""
    _test.run_all_tests(all=True, strict=True, long=long)


def bench_host(*, rounds: str = "5") -> None:
    """Benchmark the boot of a virtual machine, with and without the package."""
    _bench.bench_host(rounds=rounds)


def bench_deploy(*, rounds: str = "3") -> None:
    """Benchmark a deploy to fifty hosts against bare ssh."""
    _bench.bench_deploy(rounds=rounds)
