"""Find the local package files, and read what their applications need, which may differ from today's cdh.toml."""

import contextlib
import functools
import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.core.versions import version_key
from pyinfra_deploy.inventory.content import package_files
from pyinfra_deploy.inventory.data import NOT_SET, with_defaults
from pyinfra_deploy.remote.repository import NAME

INDEX = f"/usr/share/{NAME}/applications/index.json"
BUILT_IN = f"/usr/lib/{NAME}/defaults.json"


@dataclass(frozen=True, slots=True, kw_only=True)
class Indexed:
    """One application of a package."""

    name: str
    variables: tuple[str, ...] = ()  # a host must set these
    defaults: tuple[str, ...] = ()  # the package sets these
    data: tuple[str, ...] = ()  # empty unless the application keeps data
    secret_owners: tuple[tuple[str, int], ...] = ()  # paths on the host, each with its user ID
    data_per_host: bool = False

    @property
    def needs_host(self) -> bool:
        """Whether a host starts it only if APPLICATIONS names it, or if the host already has its data."""
        return bool(self.data) and not self.data_per_host


def package_version(path: Path, family: str, package_name: str = NAME) -> str:
    """Return the version in a package's file name."""
    if family == "rpm":
        return path.name.removeprefix(f"{package_name}-").removesuffix(".noarch.rpm")
    return path.name.removeprefix(f"{package_name}_").removesuffix("_all.deb")


def local_packages(folder: str, family: str, package_name: str = NAME) -> list[Path]:
    """Return the packages of this name and family in ``folder``, the highest version last."""
    paths = Path(folder).glob(file_pattern(family, package_name))
    versions = {path: package_version(path, family, package_name) for path in paths}
    # An rpm's version has one dash; with more, the file is that of a longer name such as NAME-2.
    own = [path for path, version in versions.items() if family != "rpm" or version.count("-") <= 1]
    return sorted(own, key=lambda path: version_key(versions[path]))


def file_pattern(family: str, package_name: str) -> str:
    """Return the pattern of a package's file names."""
    return f"{package_name}-[0-9]*.noarch.rpm" if family == "rpm" else f"{package_name}_*_all.deb"


def applications_index(data: Mapping[str, Any]) -> tuple[Indexed, ...] | None:
    """Return the applications of a host's package, in the order of cdh.toml.

    None if the package has no index, cannot be read, or comes from a repository. Without cdh_manager, the deb is read
    if there is one: both formats of a build have the same index.
    """
    return _parsed(_local_files(data).get(INDEX))


def _local_files(data: Mapping[str, Any]) -> Mapping[str, bytes]:
    data = with_defaults(data)
    if data["cdh_repository_url"]:
        return {}
    for family in (data["cdh_manager"],) if data["cdh_manager"] else ("deb", "rpm"):
        if packages := local_packages(data["cdh_packages"], family, data["cdh_package_name"] or NAME):
            # The steps of a host refuse a package that cannot be read.
            with contextlib.suppress(ValueError):
                return package_files(packages[-1], family)
    return {}


def built_in_selection(built_in: Mapping[str, Any]) -> str:
    """Return the value of APPLICATIONS in a package's built-in settings."""
    return str(built_in.get("keys", {}).get("APPLICATIONS", {}).get("value", "all"))


def unnamed_data(data: Mapping[str, Any], selection: object) -> tuple[str, ...]:
    """Return the applications of a host's local package that the host runs only if it already has their data.

    ``selection`` is the APPLICATIONS of the inventory or the host. If it or the package's has a value, there is none.
    """
    if selection not in NOT_SET:
        return ()
    names = tuple(each.name for each in applications_index(data) or () if each.needs_host)
    return () if not names or built_in_selection(json.loads(_local_files(data).get(BUILT_IN, b"{}"))) else names


def withheld(index: Iterable[Mapping[str, Any]], present: Collection[str]) -> tuple[str, ...]:
    """Return the applications of an index that a host with an empty APPLICATIONS does not start.

    ``present`` are those that have containers or data on that host.
    """
    return tuple(each.name for each in map(_indexed, index) if each.needs_host and each.name not in present)


@functools.cache
def _parsed(text: bytes | None) -> tuple[Indexed, ...] | None:
    return None if text is None else tuple(map(_indexed, json.loads(text)))


def _indexed(entry: Mapping[str, Any]) -> Indexed:
    return Indexed(
        name=entry["name"],
        secret_owners=tuple(entry.get("secret_owners", {}).items()),
        data_per_host=entry.get("data_per_host", False),
        **{key: tuple(entry.get(key, ())) for key in ("variables", "defaults", "data")},
    )
