"""Look into the local package that a host is to get, and compare it with the installed one."""

import functools
import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pyinfra_deploy.inventory.content import package_files
from pyinfra_deploy.inventory.data import package_name
from pyinfra_deploy.inventory.index import BUILT_IN, INDEX, built_in_selection, local_packages
from pyinfra_deploy.remote.repository import NAME

APPLICATIONS = f"/usr/share/{NAME}/applications/"
# These differ between any two versions. The built-in settings are compared without the version instead.
VERSIONED = ("/usr/share/doc/", "/usr/share/man/", f"/usr/lib/{NAME}/defaults")
MD5_DIGITS = 32


@dataclass(frozen=True, kw_only=True)
class NewPackage:
    """A package file, and the content of each file that it installs."""

    path: Path
    files: Mapping[str, bytes]

    @functools.cached_property
    def applications(self) -> tuple[str, ...]:
        """The names of its applications."""
        names = (path.removeprefix(APPLICATIONS) for path in self.files if path.startswith(APPLICATIONS))
        return tuple(name.removesuffix(".files") for name in names if name.endswith(".files") and "/" not in name)

    @functools.cached_property
    def built_in(self) -> dict[str, Any]:
        """The settings that it was built with."""
        return dict(json.loads(self.files.get(BUILT_IN, b"{}")))

    @functools.cached_property
    def index(self) -> list[dict[str, Any]]:
        """The entries of its index of applications."""
        return list(json.loads(self.files.get(INDEX, b"[]")))

    @functools.cached_property
    def required(self) -> dict[str, tuple[str, ...]]:
        """The variables that a host must set for each application, in the order of cdh.toml."""
        indexed = {each["name"]: tuple(each["variables"]) for each in self.index}
        return indexed or dict.fromkeys(self.applications, ())

    @property
    def selection(self) -> str:
        """The value of APPLICATIONS on a host that does not set it."""
        return built_in_selection(self.built_in)

    def files_of(self, application: str) -> dict[str, bytes]:
        """Return the files of an application by their paths in its directory."""
        top = f"{APPLICATIONS}{application}/"
        return {path.removeprefix(top): content for path, content in self.files.items() if path.startswith(top)}

    def variables_of(self, application: str) -> str:
        """Return the variables of an application as an env file."""
        return self.files.get(f"{APPLICATIONS}{application}.variables", b"").decode()

    def differing(self, installed: Mapping[str, str]) -> set[str]:
        """Return the paths that are new, gone, or have another content than these digests describe."""
        algorithm = "md5" if len(next(iter(installed.values()), "")) == MD5_DIGITS else "sha256"
        own = self.digests[algorithm]
        paths = (path for path in {*own, *installed} if own.get(path) != installed.get(path))
        return {path for path in paths if not path.startswith(VERSIONED)}

    @functools.cached_property
    def digests(self) -> dict[str, dict[str, str]]:
        """The digest of each file, by the two algorithms that package managers use."""
        return {
            name: {
                path: hashlib.new(name, data, usedforsecurity=False).hexdigest() for path, data in self.files.items()
            }
            for name in ("md5", "sha256")
        }

    @functools.cached_property
    def application_digests(self) -> dict[str, str]:
        """A digest of each application's files."""
        shipped = [path for path in self.files if path.startswith(APPLICATIONS)]
        return {
            name: self._digest_of([path for path in shipped if application_at(path) == name])
            for name in self.applications
        }

    @functools.cached_property
    def programs_digest(self) -> str:
        """A digest of all other files and of its settings, whatever the version."""
        paths = [path for path in self.files if not path.startswith((APPLICATIONS, *VERSIONED))]
        return self._digest_of(paths, {**self.built_in, "version": ""})

    def _digest_of(self, paths: list[str], more: object = None) -> str:
        digests = {path: self.digests["sha256"][path] for path in paths}
        return hashlib.sha256(json.dumps([digests, more], sort_keys=True).encode()).hexdigest()

    def has_settings(self, built_in: Mapping[str, Any]) -> bool:
        """Return whether it was built with these settings, whatever the version."""
        return {**built_in, "version": ""} == {**self.built_in, "version": ""}


def application_at(path: str) -> str:
    """Return the application that a path below APPLICATIONS belongs to; the index belongs to "index"."""
    return path.removeprefix(APPLICATIONS).partition("/")[0].partition(".")[0]


def new_package(data: Mapping[str, Any], family: str) -> NewPackage | None:
    """Return a host's package; None if it comes from a repository, or is unreadable, which its steps refuse."""
    packages = [] if data["cdh_repository_url"] else local_packages(data["cdh_packages"], family, package_name(data))
    return _read(packages[-1], family, packages[-1].stat().st_mtime_ns) if packages else None


@functools.cache
def _read(path: Path, family: str, _modified: int) -> NewPackage | None:
    try:
        return NewPackage(path=path, files=package_files(path, family))
    except ValueError:
        return None
