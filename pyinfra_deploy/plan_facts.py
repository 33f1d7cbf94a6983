"""Facts from which `cdh deploy` makes its plan, and by which it prepares a host before the first wave."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from typing import Any

from pyinfra.api.facts import FactBase

from pyinfra_deploy import script


@dataclass(frozen=True, slots=True, kw_only=True)
class Stored:
    """What a host has of its applications; each mapping is by application."""

    started: list[str] = field(default_factory=list)  # the applications that have containers
    data: dict[str, list[str]] = field(default_factory=dict)  # the volumes and paths that hold its data
    secrets: dict[str, dict[str, list[str]]] = field(default_factory=dict)  # the "changed" and the "filled" variables
    watched: dict[str, list[str]] = field(default_factory=dict)  # the host's files that its containers are made of
    variables: dict[str, str] = field(default_factory=dict)  # the installed package's variables, as an env file
    index: list[dict[str, Any]] = field(default_factory=list)  # that of the installed package
    built_in: dict[str, Any] = field(default_factory=dict)  # the settings that the installed package was built with


class StoredApplications(FactBase[Stored]):
    """The answer of scripts/applications.py."""

    def command(self) -> str:
        """Compare on the host, so that no digest of a secret is printed."""
        env_file = (script.HOST_PROGRAM / "applications/env_file.py").read_text(encoding="utf-8")
        return script.command("if-python.sh", script.text_of("applications.py"), env_file)

    def process(self, output: list[str]) -> Stored:
        """Return the parsed answer."""
        return Stored(**json.loads(output[-1]))

    @staticmethod
    def default() -> Stored:
        """Return the value for a host without Python."""
        return Stored()


class FileDigests(FactBase[dict[str, str]]):
    """The MD5 or SHA-256 of each regular file of an installed package, by its path."""

    def command(self, family: str, package: str) -> str:
        """Ask the package manager's database."""
        return script.command("digests.sh", family, package)

    def process(self, output: list[str]) -> dict[str, str]:
        """Return the lines as a mapping; dpkg's paths are relative, and rpm lists directories without a digest."""
        lines = (line.partition(" ") for line in output)
        return {f"/{path.lstrip(' /')}": digest for digest, _, path in lines if digest.strip("0")}

    @staticmethod
    def default() -> dict[str, str]:
        """Return the value for a host without the package."""
        return {}


class MissingImages(FactBase[list[dict[str, str]]]):
    """The answer of scripts/pull.py, which pulls the images that do exist."""

    def command(self, seconds: float) -> str:
        """Pull for the projects on standard input."""
        return script.command("if-python.sh", script.text_of("pull.py"), str(seconds))

    def process(self, output: list[str]) -> list[dict[str, str]]:
        """Return the parsed answer."""
        return [{key: script.one_line(text) for key, text in each.items()} for each in json.loads(output[-1])]

    @staticmethod
    def default() -> list[dict[str, str]]:
        """Return the value for a host without Python."""
        return []
