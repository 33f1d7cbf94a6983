"""Find what of an inventory can be compared with a host, in a checkout that lacks the package or the secrets."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from pyinfra_deploy.inventory.data import (
    APPLICATION_SECRETS,
    LOGINS,
    SECRET_FILES,
    SECRETS,
    package_name,
    with_defaults,
)
from pyinfra_deploy.inventory.index import local_packages
from pyinfra_deploy.inventory.instructions import Instructions, with_instructions

PACKAGE = "package"
OWN_SECRETS = "secrets"
EVERYTHING = "everything"


class Comparable(NamedTuple):
    """A host's data without what this machine lacks, and the missing files by what is not compared for them."""

    data: dict[str, Any] | None
    missing: dict[str, list[str]]


def comparable(given: Mapping[str, Any]) -> Comparable:
    """Return what can be compared. Without a file of the cluster nothing can, because the settings depend on it."""
    data = with_defaults(given)
    if files := missing(cluster_files(data)):
        return Comparable(None, {EVERYTHING: files})
    left = dict(given)
    lacks: dict[str, list[str]] = {}
    if not data["cdh_repository_url"] and not has_package(data):
        left = with_instructions(left, Instructions(without_package=True))
        lacks[PACKAGE] = [f"a package in {data['cdh_packages']}"]
    for key in (APPLICATION_SECRETS, SECRET_FILES, LOGINS):
        if isinstance(data[key], Mapping):
            absent = {name: missing([file_of(value)]) for name, value in data[key].items()}
            left[key] = {name: value for name, value in data[key].items() if not absent[name]}
            lacks.setdefault(OWN_SECRETS, []).extend(path for paths in absent.values() for path in paths)
    return Comparable(left, {subject: paths for subject, paths in lacks.items() if paths})


def has_package(data: Mapping[str, Any]) -> bool:
    """Return whether the directory of packages has one for the host."""
    return any(local_packages(str(data["cdh_packages"]), family, package_name(data)) for family in ("deb", "rpm"))


def cluster_files(data: Mapping[str, Any]) -> Iterator[object]:
    """Yield the local files with the cluster's secrets, the repository's key and Consul."""
    yield from (data[name] for name in (*SECRETS, "cdh_repository_key"))
    if str(data["cdh_consul"]).endswith((".deb", ".rpm")):
        yield data["cdh_consul"]


def file_of(value: object) -> object:
    """Return the local file of a secret or of a login."""
    return value.get("password_file") if isinstance(value, Mapping) else value


def missing(paths: Iterable[object]) -> list[str]:
    """Return the files that do not exist. A value with "=" may be a secret itself, which the validation reports."""
    return [str(path) for path in paths if path and "=" not in str(path) and not Path(str(path)).exists()]
