"""Facts about a host's applications, for the plan of `cdh deploy`, its preparation, and the status."""

import json
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any

from pyinfra.api.facts import FactBase

from pyinfra_deploy.remote import script


@dataclass(frozen=True, slots=True, kw_only=True)
class Stored:
    """What a host has of its applications; each mapping is by application."""

    started: list[str] = field(default_factory=list)  # the applications that have containers
    data: dict[str, list[str]] = field(default_factory=dict)  # the volumes and paths that hold its data
    resumable: list[str] = field(default_factory=list)  # those with data here that no setting has taken off the host
    secrets: dict[str, dict[str, list[str]]] = field(default_factory=dict)  # the "changed" and the "filled" variables
    watched: dict[str, list[str]] = field(default_factory=dict)  # the host's files that its containers are made of
    variables: dict[str, str] = field(default_factory=dict)  # the installed package's variables, as an env file
    index: list[dict[str, Any]] = field(default_factory=list)  # that of the installed package
    built_in: dict[str, Any] = field(default_factory=dict)  # the settings that the installed package was built with
    closed_ports: dict[str, list[list[str]]] = field(default_factory=dict)  # the ports that its guard closes
    open_ports: dict[str, dict[str, Any]] = field(default_factory=dict)  # or else its services, with their `ports`
    past: dict[str, dict[str, Any]] = field(default_factory=dict, repr=False)  # its secrets, as salted digests

    @property
    def present(self) -> set[str]:
        """The applications that the host may run although they keep data, and no setting names them."""
        return {*self.started, *self.resumable}


class StoredApplications(FactBase[Stored]):
    """The answer of scripts/applications.py."""

    def command(self) -> str:
        """Compare on the host, so that no digest of a secret is printed without a salt."""
        env_file = (script.HOST_PROGRAM / "applications/env_file.py").read_text()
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

    default = dict  # for a host without the package


class MissingImages(FactBase[list[dict[str, str]]]):
    """The answer of scripts/pull.py, which pulls the images that do exist."""

    def command(self, seconds: float) -> str:
        """Pull for the projects on standard input."""
        return script.command("if-python.sh", script.text_of("pull.py"), str(seconds))

    def process(self, output: list[str]) -> list[dict[str, str]]:
        """Return the parsed answer."""
        return [{key: script.one_line(text) for key, text in each.items()} for each in json.loads(output[-1])]

    default = list  # for a host without Python


@dataclass(frozen=True, slots=True, kw_only=True)
class Image:
    """A container's image: the name in the Compose file, Docker's ID, and its digests in registries."""

    name: str
    id: str
    digests: tuple[str, ...] = ()


class RunningImages(FactBase[dict[str, list[Image]] | None]):
    """The images of each application's containers; None if Docker gives no answer."""

    def command(self) -> str:
        """Ask Docker."""
        return script.command("images.sh")

    def process(self, output: list[str]) -> dict[str, list[Image]] | None:
        """Return the parsed lines."""
        lines = [script.one_line(line).split() for line in output]
        if ["unknown"] in lines:
            return None
        digests = {words[1]: words[2:] for words in lines if words[:1] == ["image"]}
        images: dict[str, list[Image]] = {}
        for _, application, name, ident in sorted({tuple(words) for words in lines if words[:1] == ["container"]}):
            own = tuple(each.rpartition("@")[2] for each in digests.get(ident, ()))
            images.setdefault(application, []).append(Image(name=name, id=ident, digests=own))
        return images

    default = dict  # for a host without containers


class ApiAnswers(FactBase[dict[str, str]]):
    """Several answers of the fact Api by their paths; one start of Python on the host gives them all."""

    def command(self, paths: tuple[str, ...]) -> str:
        """Print each path, and then its answer if there is one."""
        self._paths = paths
        return script.agent_command("api-each", *paths)

    def process(self, output: list[str]) -> dict[str, str]:
        """Return the lines as a mapping."""
        script.raise_unusable(output)
        return {path: line for path, line in pairwise(output) if path in self._paths and line not in self._paths}

    default = dict  # for a host without the package
