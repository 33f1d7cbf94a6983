"""The tasks that publish packages, and that package Consul."""

from typing import Any

from consul_docker_host.build import last
from consul_docker_host.commands.build import read_settings
from consul_docker_host.core.errors import Mistakes
from consul_docker_host.core.report import reporting, say, warn
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given, project_file
lazy from consul_docker_host.consul_release.release import build_packages
lazy from consul_docker_host.repository.publish import check_options, make_archive_key, publish_dist, unsigned


def publish_repository(
    *,
    channel: str = "",
    key: str = "",
    settings: Given = NOTHING_GIVEN,
    with_consul: bool = False,
    passphrase_file: str = "",
    out: str = "",
    json: bool = False,
) -> None:
    """Add the packages in dist/ to the signed repository there."""
    work, mistakes = Workspace().into(out), Mistakes()
    with mistakes.collected():
        chosen = read_settings(work, settings)
        if not chosen.repository.key_file:
            raise unsigned()
    with mistakes.collected():
        check_options(channel=channel, key=key, passphrase_file=passphrase_file)
    mistakes.refuse()

    def publish() -> dict[str, Any]:
        _check_packages(work)
        return publish_dist(
            work, chosen, channel=channel, key=key, with_consul=with_consul, passphrase_file=passphrase_file
        )

    reporting(publish, as_json=json)


def _check_packages(work: Workspace) -> None:
    """Refuse an outdated package, unless it is published already, so that a timer can always refresh the index."""
    patterns = ("*.deb", "*.rpm")
    published = {path.name for each in patterns for path in (work.dist / "repository").rglob(each)}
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
