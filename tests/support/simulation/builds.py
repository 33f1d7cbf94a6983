"""A release of the team's project, and its tiny but real deb."""

from __future__ import annotations

import hashlib
import io
import json
import tarfile
from dataclasses import dataclass
from functools import cached_property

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
        return {"name": self.name, "variables": self.variables, "defaults": [], "data": data}


@dataclass(frozen=True, kw_only=True)
class Build:
    """One version of the package."""

    version: str
    applications: tuple[Application, ...]

    @cached_property
    def by_name(self) -> dict[str, Application]:
        return {each.name: each for each in self.applications}

    @property
    def index(self) -> list[dict]:
        return [each.index_entry() for each in self.applications]

    @property
    def built_in(self) -> dict:
        return {"version": self.version, "keys": {"APPLICATIONS": {"value": "all"}}}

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
    def deb(self) -> bytes:
        control = f"Package: {PACKAGE}\nVersion: {self.version}\nArchitecture: all\n"
        members = {
            "debian-binary": b"2.0\n",
            "control.tar": _tar({"control": control, "md5sums": self.md5sums}),
            "data.tar": _tar(self.files),
        }
        return b"!<arch>\n" + b"".join(_ar_header(name, len(data)) + data for name, data in members.items())


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def _ar_header(name: str, size: int) -> bytes:
    return f"{name:<16}{0:<12}{0:<6}{0:<6}{100644:<8}{size:<10}`\n".encode()


def _tar(files: dict[str, str]) -> bytes:
    written = io.BytesIO()
    with tarfile.open(fileobj=written, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for path, text in files.items():
            member = tarfile.TarInfo(f"./{path}")
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text.encode()))
    return written.getvalue()
