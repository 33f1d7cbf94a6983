"""The module of 0.1.0 that is now ``package.description``, with the former keys and methods."""

from __future__ import annotations

import tomllib
from pathlib import Path

from pydantic import ValidationError

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package import description as today
from consul_docker_host.package.description import (
    CONFFILE_FOLDER,
    FORMATS,
    NOT_SHIPPED,
    TEMPLATE_SUFFIX,
    DebScripts,
    Description,
    Folder,
    Format,
    RpmScripts,
    Scripts,
    source_key,
)

__all__ = [
    "CONFFILE_FOLDER", "FORMATS", "NOT_SHIPPED", "TEMPLATE_SUFFIX", "DebScripts", "Dependency", "Description",
    "FileRule", "Folder", "Format", "PackageDescription", "Relations", "Renamed", "RpmScripts", "Scripts", "Source",
    "collect_payload", "load_package", "source_key",
]  # fmt: skip

Renamed = vars(today)["Renamed"]


class Dependency(today.Dependency):
    """One relation, by the name that each format's distributions use."""

    def as_deb(self) -> str:
        """Return the relation for a control file."""
        return self.deb

    def as_rpm(self) -> str:
        """Return the relation for a spec file."""
        return self.rpm


class Relations(today.Relations):
    """All relations of a package."""

    depends: tuple[Dependency, ...] = ()
    recommends: tuple[Dependency, ...] = ()
    suggests: tuple[Dependency, ...] = ()
    conflicts: tuple[Dependency, ...] = ()

    def named(self, kind: str, package_format: Format) -> tuple[str, ...]:
        """Return the relations of one kind, by the names of one format's distributions."""
        return super().named(kind, package_format)


class FileRule(today.FileRule):
    """The exceptions for one path; the small inline snippet has only the files that are ``is_core``."""

    is_core: bool = True


class PackageDescription(today.PackageDescription):
    """One package, as packages/NAME.toml describes it."""

    relations: Relations = Relations()
    files: tuple[FileRule, ...] = ()


class Source(today.Source):
    """One file of the payload: its path on the host, its source and its rule."""

    rule: FileRule


def load_package(path: Path) -> PackageDescription:
    """Read packages/NAME.toml; a mistake raises BuildError with file and key."""
    try:
        return PackageDescription.model_validate(tomllib.loads(path.read_text(encoding="utf-8")))
    except (OSError, UnicodeDecodeError, tomllib.TOMLDecodeError) as error:
        raise BuildError(f"{path}: {error}") from error
    except ValidationError as error:
        lines = (f"{path}:{'.'.join(map(str, detail['loc']))}: {detail['msg']}" for detail in error.errors())
        raise BuildError("\n".join(lines)) from None


def collect_payload(package: PackageDescription, files: Path) -> tuple[Source, ...]:
    """Return every file of the payload, sorted by its path on the host."""
    found = today.collect_payload(package, files)
    return tuple(Source(path=each.path, source=each.source, rule=FileRule(**dict(each.rule))) for each in found)
