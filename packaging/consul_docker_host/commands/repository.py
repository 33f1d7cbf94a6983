"""The tasks that publish packages, and that package Consul."""

from typing import Any

from consul_docker_host.build import last
from consul_docker_host.commands.build import read_settings
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import reporting, say, warn
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given, project_file
lazy from consul_docker_host.consul_release.release import build_packages
lazy from consul_docker_host.repository.intake import read_withdrawn
lazy from consul_docker_host.repository.publish import (
    Access,
    make_archive_key,
    promote_version,
    publish_dist,
    read_options,
    withdraw_version,
)


def publish_repository(
    *,
    channel: str = "",
    key: str = "",
    settings: Given = NOTHING_GIVEN,
    with_consul: bool = False,
    passphrase_file: str = "",
    site: str = "",
    out: str = "",
    json: bool = False,
) -> None:
    """Add the packages in dist/ to the signed repository there."""
    work, access = Workspace().into(out), Access(key=key, passphrase_file=passphrase_file, site=site)
    chosen = read_options(lambda: read_settings(work, settings), access, channel)

    def publish() -> dict[str, Any]:
        _check_packages(work)
        return publish_dist(work, chosen, access, channel=channel, with_consul=with_consul)

    reporting(publish, as_json=json)


def promote(
    *, key: str = "", settings: Given = NOTHING_GIVEN, passphrase_file: str = "", site: str = "", out: str = ""
) -> None:
    """Add a version of the channel testing to stable, without building it again."""
    work, access = Workspace().into(out), Access(key=key, passphrase_file=passphrase_file, site=site)
    promote_version(work, read_options(lambda: read_settings(work, _require_version(settings)), access), access)


def withdraw(
    *, key: str = "", settings: Given = NOTHING_GIVEN, passphrase_file: str = "", site: str = "", out: str = ""
) -> None:
    """Remove a version from the repository for good, so that no further host installs it."""
    work, access = Workspace().into(out), Access(key=key, passphrase_file=passphrase_file, site=site)
    withdraw_version(work, read_options(lambda: read_settings(work, _require_version(settings)), access), access)


def _require_version(settings: Given) -> Given:
    if not settings.version:
        raise BuildError("--version: is missing", hint="name a published version, such as --version 1.4.0")
    return settings


def _check_packages(work: Workspace) -> None:
    """Refuse an outdated package, unless it is published already, so that a timer can always refresh the index."""
    patterns = ("*.deb", "*.rpm")
    published = {path.name for each in patterns for path in (work.dist / "repository").rglob(each)}
    published.update(read_withdrawn(work.dist / "repository"))
    if new := [path for each in patterns for path in work.dist.glob(each) if path.name not in published]:
        last.refuse_outdated(work, new)
    elif reason := last.outdated(work):
        warn(reason)
    if former := last.last_build(work):
        say(f"{work.shown(work.dist)}/ has packages of {former.settings}")


def make_repository_key(*, folder: str = "", add: bool = False) -> None:
    """Create the key that signs the repository, in a directory outside the project."""
    make_archive_key(Workspace(), folder=folder, add=add)


def build_consul(
    *, version: str = "", architecture: str = "", archive: str = "", hashicorp_key: str = "", backend: str = "auto"
) -> None:
    """Package Consul's official release, for closed networks."""
    work = Workspace()
    build_packages(
        work,
        read_settings(work, Given(found=project_file())),
        version=version,
        archive=archive,
        key=hashicorp_key,
        backend=backend,
        architecture=architecture,
    )
