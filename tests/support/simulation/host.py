"""A fake host, which treats its applications as host_program/applications/ does."""

import json
import re
from dataclasses import dataclass, field
from functools import lru_cache
from typing import NamedTuple

from tests.support.simulation.builds import DEB, Application, Build
from tests.support.simulation.project import MISTYPED

SETTINGS = "/etc/default/consul-docker-host"
SECRETS = "/etc/consul-docker-host/applications/"
RECORDS = "/var/lib/consul-docker-host-releases/"
PAST_SECRETS = "/var/lib/consul-docker-host-secrets/"
REVISION = f"{RECORDS}revision.json"
DATA_ID = "/var/lib/consul-docker-host-data-id"
UPLOADS = "/var/cache/consul-docker-host/"
# In ``disturbed``, this stands for the agent.
CONSUL = "consul"
# The generation of a volume that has taken no write.
EMPTY = 0


class Container(NamedTuple):
    """What a container is made of; ``secrets`` is the text of the env file."""

    application: Application
    secrets: str


@lru_cache
def _holdings_in(record: str) -> list[dict]:
    try:
        return json.loads(record).get("data", [])
    except ValueError:
        return []


def merged(*replacements: dict[tuple[str, str], int]) -> dict[tuple[str, str], int]:
    """Return the highest number of each replacement."""
    return dict(sorted((pair for each in replacements for pair in each.items()), key=lambda pair: pair[1]))


@dataclass(kw_only=True)
class Host:
    """``containers``, ``errors``, ``volumes`` and ``written`` are by application."""

    name: str
    address: str
    family: str = DEB
    is_up: bool = True
    files: dict[str, bytes] = field(default_factory=dict)
    written_at: dict[str, int] = field(default_factory=dict)  # the times of the files for root alone
    unapplied: set[str] = field(default_factory=set)  # the files that were written since the last `apply`
    build: Build | None = None
    had: tuple[Build, ...] = ()  # all that were installed since the last removal
    is_partial: bool = False  # dpkg has unpacked the build, and not configured it
    installed_at: int = 0
    consul: str = ""
    pin: str = ""
    programs: set[str] = field(default_factory=lambda: {"docker", "compose"})
    has_new_docker: bool = False
    postponed: str = ""  # the code of a step that its firewall has made it postpone
    consul_key: str = ""  # the fingerprint in a key file that an installer has written
    agent_starts: int = 0
    role: str = ""  # empty until it has joined
    cluster: str = ""  # the digest of its CA
    tokens: int = 0  # the number of join tokens that it has made
    containers: dict[str, Container] = field(default_factory=dict)
    errors: dict[str, str] = field(default_factory=dict)  # why the unit has not replaced the containers
    volumes: dict[str, int] = field(default_factory=dict)  # the generation of the data; a copy has the same
    left: set[str] = field(default_factory=set)  # the applications with data that a setting has taken off it
    written: dict[str, int] = field(default_factory=dict)  # the last generation that was written here
    unmounted: set[str] = field(default_factory=set)  # the applications that run without the disk of their volume
    replaced: dict[tuple[str, str], int] = field(default_factory=dict)  # what it has read in Consul
    accepted: dict[str, int] = field(default_factory=dict)  # the last replacement that was overruled here
    # Other installed packages, each with a part of the target that removes it, and then its guarded programs.
    conflicting: dict[str, tuple[str, ...]] = field(default_factory=dict)
    gone_images: set[str] = field(default_factory=set)
    disturbed: set[str] = field(default_factory=set)  # what has started or stopped in the present moment

    @property
    def version(self) -> str:
        return self.build.version if self.build else ""

    @property
    def package_version(self) -> str:
        return self.build.version_for(self.family) if self.build else ""

    @property
    def shipped(self) -> dict[str, Application]:
        return self.build.by_name if self.build else {}

    def copy(self) -> Host:
        return Host(**{key: each.copy() if isinstance(each, dict | set) else each for key, each in vars(self).items()})

    def has_kept(self, version: str) -> bool:
        """Return whether it has the package file of a version."""
        return any(f"Version: {version}\n".encode() in each for each in self.files_in(RECORDS).values())

    def install(self, build: Build, now: float) -> None:
        """Unpack a package; ``configure_pending`` completes the installation."""
        self.build = build
        self.had = (*self.had, build)
        self.installed_at = int(now)
        self.is_partial = True

    def conflicts_with(self, arguments: tuple[str, ...]) -> dict[str, list[str]]:
        return {name: programs for name, (part, *programs) in self.conflicting.items() if part in " ".join(arguments)}

    def read(self, path: str) -> str:
        return self.files.get(path, b"").decode()

    def write(self, path: str, content: bytes) -> None:
        self.files[path] = content
        if path.startswith("/etc/"):
            self.unapplied.add(path)

    def files_in(self, directory: str) -> dict[str, bytes]:
        return {path: content for path, content in self.files.items() if path.startswith(directory)}

    def variables(self, path: str) -> dict[str, str]:
        return dict(re.findall(r'^(\w+)="?(.*?)"?$', self.read(path), re.MULTILINE))

    def selection(self) -> list[str]:
        built_in = self.build.selection if self.build else ""
        own = self.variables(SETTINGS).get("APPLICATIONS")
        return (built_in if own is None else own or "none").replace(",", " ").split()

    def resumable(self) -> list[str]:
        return sorted(self.volumes.keys() - self.left)

    def _runs_unnamed(self, each: Application) -> bool:
        return not each.has_data or each.data_per_host or each.name in {*self.resumable(), *self.containers}

    def key_problem(self) -> str:
        unknown = " or ".join(word for word in self.selection() if word not in {"all", "none", *self.shipped})
        return unknown and f"the package has no application {unknown}; it has {', '.join(self.shipped) or 'none'}"

    def selected(self) -> list[str]:
        """Return the applications that it is to run. A name that the package lacks stops no other application."""
        if not self.selection():
            return sorted(name for name, each in self.shipped.items() if self._runs_unnamed(each))
        words = [*self.selection(), *(self.containers if self.key_problem() else ())]
        return sorted(name for name in self.shipped if words == ["all"] or name in words)

    def wanted(self, name: str) -> Container:
        return Container(self.shipped[name], self.read(f"{SECRETS}{name}.env"))

    def serving(self) -> set[str]:
        return {
            name
            for name, each in self.containers.items()
            if name not in self.unmounted and not self.is_replaced(name)
            if self.is_up and each.application.works_on(self.name) and f"={MISTYPED}" not in each.secrets
        }

    def replacements(self) -> dict[tuple[str, str], int]:
        """Return the number of each replacement that it knows, by application and host's ID."""
        recorded = (
            {(each["application"], ident): number for ident, number in each.get("replaced", {}).items()}
            for each in _holdings_in(self.read(REVISION))
        )
        return merged(self.replaced, *recorded)

    def is_replaced(self, name: str) -> bool:
        own = self.read(DATA_ID).strip()
        if name not in self.volumes or self.containers[name].application.data_per_host:
            return False
        holdings = (each for each in _holdings_in(self.read(REVISION)) if each["application"] == name)
        chosen = [each["number"] for each in holdings if own in each["holders"].values()]
        return self.replacements().get((name, own), 0) > max([self.accepted.get(name, 0), *chosen])

    def accept(self, name: str) -> None:
        self.accepted[name] = self.replacements().get((name, self.read(DATA_ID).strip()), 0)

    def apply(self) -> None:
        for name in {*self.shipped, *self.containers, *self.errors}:
            self._run_unit(name)
        self.unapplied.discard(SETTINGS)

    def configure_pending(self) -> None:
        if self.is_partial:
            self.is_partial = False
            self.apply()

    def repeat_failed_units(self) -> None:
        """Do what systemd does after a while; each attempt reads the present files."""
        for name in {*self.errors, *(self.containers.keys() - self.serving())}:
            self._run_unit(name)

    def restart_agent(self) -> None:
        self.agent_starts += 1
        self.disturbed.add(CONSUL)

    def _run_unit(self, name: str) -> None:
        former = self.containers.get(name)
        self.errors.pop(name, None)
        if name not in self.selected():
            if self.containers.pop(name, None) and self.build and name in self.volumes:
                self.left.add(name)
            self.unmounted.discard(name)
        elif error := self._start_error(self.shipped[name]):
            self.errors[name] = error
        else:
            if not former and self.selection():
                self.accept(name)
            self.containers[name] = self.wanted(name)
            self.left.discard(name)
            if self.shipped[name].has_data:
                self.volumes.setdefault(name, EMPTY)
        if self.containers.get(name) != former:
            self.disturbed.add(name)

    def _start_error(self, application: Application) -> str:
        if not self.programs >= {"docker", "compose"}:
            return "Docker Compose 2 is not installed"
        values = self.variables(f"{SECRETS}{application.name}.env")
        if missing := [name for name in application.variables if not values.get(name)]:
            return f"the variable {missing[0]} has no value"
        return f"{application.image}: manifest unknown" if application.image in self.gone_images else ""
