"""A release of the team's project, and its tiny but real packages."""

import hashlib
import json
from dataclasses import dataclass
from functools import cached_property

from tests.support.simulation.archives import write_deb, write_rpm, write_rpm_header

DEB = "deb"
RPM = "rpm"
PACKAGE = "acme"
SHIPPED = "usr/share/consul-docker-host/applications"
EVERYWHERE = "*"


@dataclass(frozen=True, kw_only=True)
class Application:
    """A Compose project that needs ``variables``; its container exits at once on the hosts of ``fails_on``."""

    name: str
    tag: str
    variables: tuple[str, ...] = ()
    has_data: bool = False
    data_per_host: bool = False
    fails_on: tuple[str, ...] = ()

    @property
    def image(self) -> str:
        return f"registry.example/{self.name}:{self.tag}"

    def works_on(self, host: str) -> bool:
        return not {host, EVERYWHERE}.intersection(self.fails_on)

    def compose_file(self) -> str:
        environment = {name: f"${{{name}:?}}" for name in self.variables} | {"FAILS_ON": " ".join(self.fails_on)}
        return json.dumps({"services": {"main": {"image": self.image, "environment": environment}}})

    def index_entry(self) -> dict:
        data = ["volume data"] if self.has_data else []
        entry = {"name": self.name, "variables": self.variables, "defaults": [], "data": data}
        return entry | {"data_per_host": True} if self.data_per_host else entry


@dataclass(frozen=True, kw_only=True)
class Build:
    """One version of the package."""

    version: str
    applications: tuple[Application, ...]
    revision: str = "1"  # only the rpm has it
    selection: str = ""  # the built-in APPLICATIONS; builds of 0.8.0 have "all"

    @cached_property
    def by_name(self) -> dict[str, Application]:
        return {each.name: each for each in self.applications}

    @property
    def index(self) -> list[dict]:
        return [each.index_entry() for each in self.applications]

    @property
    def built_in(self) -> dict:
        return {"version": self.version, "keys": {"APPLICATIONS": {"value": self.selection}}}

    @cached_property
    def files(self) -> dict[str, str]:
        files = {
            "usr/lib/consul-docker-host/defaults.json": json.dumps(self.built_in),
            f"{SHIPPED}/index.json": json.dumps(self.index),
        }
        for each in self.applications:
            text = each.compose_file()
            files[f"{SHIPPED}/{each.name}/compose.yaml"] = text
            files[f"{SHIPPED}/{each.name}.files"] = f"644 {sha256(text.encode())} compose.yaml\n"
        return files

    @cached_property
    def md5sums(self) -> str:
        digests = {path: hashlib.md5(text.encode(), usedforsecurity=False) for path, text in self.files.items()}
        return "".join(f"{digest.hexdigest()}  {path}\n" for path, digest in digests.items())

    @cached_property
    def sha256sums(self) -> str:
        return "".join(f"{sha256(text.encode())} /{path}\n" for path, text in self.files.items())

    @cached_property
    def rpm_header(self) -> bytes:
        return write_rpm_header(f"Version: {self.version}\nRelease: {self.revision}\n{self.sha256sums}")

    @cached_property
    def packages(self) -> dict[str, bytes]:
        control = f"Package: {PACKAGE}\nVersion: {self.version}\nArchitecture: all\n"
        deb = write_deb({"control": control, "md5sums": self.md5sums}, self.files)
        return {DEB: deb, RPM: write_rpm(self.rpm_header, self.files)}

    def version_for(self, family: str) -> str:
        return f"{self.version}-{self.revision}" if family == RPM else self.version

    def file_name(self, family: str) -> str:
        version = self.version_for(family)
        return f"{PACKAGE}-{version}.noarch.rpm" if family == RPM else f"{PACKAGE}_{version}_all.deb"


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
