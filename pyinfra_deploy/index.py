"""Read from a local package file what its applications need; a kept package may differ from today's cdh.toml."""

from __future__ import annotations

import functools
import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pyinfra_deploy.content import DAMAGED, file_in
from pyinfra_deploy.data import with_defaults
from pyinfra_deploy.operations import local_packages
from pyinfra_deploy.repository import NAME

INDEX = f"/usr/share/{NAME}/applications/index.json"


@dataclass(frozen=True, slots=True, kw_only=True)
class Indexed:
    """One application of a package."""

    name: str
    variables: tuple[str, ...] = ()  # a host must set these
    defaults: tuple[str, ...] = ()  # the package sets these
    data: tuple[str, ...] = ()  # empty unless the application keeps data
    secret_owners: tuple[tuple[str, int], ...] = ()  # paths on the host, each with its user ID


def applications_index(data: Mapping[str, Any]) -> tuple[Indexed, ...] | None:
    """Return the applications of a host's package, in the order of cdh.toml.

    None if the package has no index, cannot be read, or comes from a repository. Without cdh_manager, the deb is read
    if there is one: both formats of a build have the same index.
    """
    data = with_defaults(data)
    if data["cdh_repository_url"]:
        return None
    for family in (data["cdh_manager"],) if data["cdh_manager"] else ("deb", "rpm"):
        if packages := local_packages(data["cdh_packages"], family, data["cdh_package_name"] or NAME):
            return _read(packages[-1].absolute(), family, packages[-1].stat().st_mtime_ns)
    return None


@functools.cache
def _read(package: Path, family: str, _modified: int) -> tuple[Indexed, ...] | None:
    try:
        text = file_in(package, family, INDEX)
    except DAMAGED:
        # The installation reports a damaged package.
        return None
    if text is None:
        return None
    return tuple(
        Indexed(
            name=each["name"],
            secret_owners=tuple(each.get("secret_owners", {}).items()),
            **{key: tuple(each[key]) for key in ("variables", "defaults", "data")},
        )
        for each in json.loads(text)
    )
