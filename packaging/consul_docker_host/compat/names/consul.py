"""The module of 0.1.0 that is now ``consul_release.release``."""

from __future__ import annotations

from pathlib import Path

from consul_docker_host.consul_release import release
from consul_docker_host.consul_release.index import RELEASES
from consul_docker_host.consul_release.release import ARCHIVE, KEY_HINT, LICENCE, PROGRAM, VERSION, Archive
from consul_docker_host.core.download import CONNECT_SECONDS, DOWNLOAD_SECONDS
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.load import project_settings

__all__ = [
    "ARCHIVE", "CONNECT_SECONDS", "DOWNLOAD_SECONDS", "KEY_HINT", "LICENCE", "PROGRAM", "RELEASES", "VERSION",
    "Archive", "believed_archive", "build_packages", "obtained", "package_of", "unpacked",
]  # fmt: skip

unpacked = release.unpack


def build_packages(work: Workspace, *, version: str, archive: str, key: str, backend: str) -> None:
    """Build dist/consul/ from the archive, a file or an address; empty: HashiCorp's own address, for amd64."""
    settings, architecture = project_settings(work), "" if archive else "amd64"
    release.build_packages(
        work, settings, version=version, archive=archive, key=key, backend=backend, architecture=architecture
    )


def package_of(work: Workspace, program: Path, folder: Path) -> Path:
    """Build a Debian package of a program that the user provides, and return its path in ``folder``."""
    return release.package_of(work, project_settings(work), program, folder)


def believed_archive(where: str, version: str, key: Path, folder: Path) -> Archive:
    """Return the archive, downloaded into ``folder`` from an address; raise BuildError unless it is HashiCorp's."""
    return release.verified_archive(where, version, key, folder)


def obtained(where: str, folder: Path) -> Path:
    """Return a file on this disk, or one that is downloaded from an address into ``folder``."""
    return release.fetch_file(where, folder)
