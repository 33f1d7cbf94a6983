"""Promote a published version from testing to stable, or withdraw it from both."""

from collections.abc import Collection

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.versions import version_key
from consul_docker_host.package.archive_sources import CHANNELS, DEFAULT_CHANNEL, PACKAGE, TESTING
from consul_docker_host.repository.catalogue import Item
from consul_docker_host.repository.intake import READERS, Pool
from consul_docker_host.repository.swap import link_file

type Place = tuple[str, str, Item]
# So many of the published versions are named in an error.
NAMED = 5


def promote(pool: Pool, package: str, version: str) -> tuple[str, ...]:
    """Link a version and its keyring package into stable, and return the names of the files that are new there."""
    _refuse_unknown(pool, package, version, (TESTING,))
    added = []
    for kind, channel, item in _find(pool, {package, PACKAGE}, version, (TESTING,)):
        source = pool.base(kind, channel) / item.path
        target = pool.place(kind, DEFAULT_CHANNEL, item, source.name)
        if not target.exists():
            target.parent.mkdir(parents=True, exist_ok=True)
            link_file(source, target)
            added.append(source.name)
    return tuple(added)


def withdraw(pool: Pool, package: str, version: str) -> tuple[str, ...]:
    """Remove a version for good, and return the names of its files. Its keyring package may have a new key."""
    _refuse_unknown(pool, package, version, CHANNELS)
    files = {item.path.rpartition("/")[2]: item.unsigned for *_, item in _find(pool, {package}, version, CHANNELS)}
    pool.withdraw(files)
    return tuple(files)


def _list(pool: Pool, packages: Collection[str], channels: Collection[str]) -> list[Place]:
    places = ((kind, channel, item) for kind in READERS for channel in channels for item in pool.items(kind, channel))
    return [place for place in places if place[2].name in packages]


def _find(pool: Pool, packages: Collection[str], version: str, channels: Collection[str]) -> list[Place]:
    return [place for place in _list(pool, packages, channels) if _read_version(place[2]) == version]


def _read_version(item: Item) -> str:
    """Return the version without an rpm's revision."""
    return item.version.partition("-")[0]


def _refuse_unknown(pool: Pool, package: str, version: str, channels: Collection[str]) -> None:
    known = sorted({_read_version(item) for *_, item in _list(pool, {package}, channels)}, key=version_key)
    if version not in known:
        hint = f"its newest versions there are {', '.join(known[-NAMED:])}" if known else "it has no version there"
        raise BuildError(f"--version {version}: {package} has no such version in {' or '.join(channels)}", hint=hint)
