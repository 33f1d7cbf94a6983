"""Read packaging/host-keys.toml: the keys of /etc/default/consul-docker-host, with their built-in values.

Only this module of the builder reads the table; pyinfra_deploy runs without the builder and reads it itself.
"""

import functools
import operator
import tomllib
from pathlib import Path
from typing import Any, Literal

from pydantic import BaseModel, ConfigDict, TypeAdapter

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings.model import Settings
lazy from host_program.settings import parser

TABLE = ROOT / "packaging" / "host-keys.toml"
Kind = Literal[
    "address",
    "interface",
    "servers",
    "listen",
    "join",
    "datacenter",
    "node-name",
    "image",
    "bridges",
    "prefixes",
    "applications",
    "count",
    "choice",
    "text",
    "path",
    "gossip-key-file",
    "certificate-file",
    "private-key-file",
    "token-file",
]


class HostKey(BaseModel):
    """One key of the host's settings file."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    name: str
    setting: str
    kind: Kind
    required: bool = False
    choices: tuple[str, ...] = ()
    separator: str = ""
    comment: str = ""
    meaning: str = ""

    @property
    def explanation(self) -> str:
        """What the key does, for pages that explain each key by itself."""
        return " ".join((self.meaning or self.comment).split())

    def built_in(self, settings: Settings) -> str:
        """Return the settings' value in the notation of the host's file."""
        value = operator.attrgetter(self.setting)(settings)
        return self.separator.join(value) if self.separator else str(value)

    def line(self, value: str) -> str:
        """Return the key's line of the host's file; a value that may contain spaces is quoted."""
        if value and self.name.endswith("_COMMAND"):
            return parser.format_line(self.name, value)
        return f'{self.name}="{value}"' if self.separator else f"{self.name}={value}"

    def rule(self) -> str:
        """Return the rule for the host's scripts: the key's kind, whether it must have a value, and its choices."""
        return " ".join((self.kind, "required" if self.required else "optional", *self.choices))


@functools.cache
def read_host_keys(path: Path = TABLE) -> tuple[HostKey, ...]:
    """Return the table's keys, in its order."""
    return TypeAdapter(tuple[HostKey, ...]).validate_python(_tables(path)["keys"])


def read_kinds(path: Path = TABLE) -> dict[Kind, str]:
    """Return what a value of each kind is, in words."""
    return TypeAdapter(dict[Kind, str]).validate_python(_tables(path)["kinds"])


@functools.cache
def _tables(path: Path) -> dict[str, Any]:
    return tomllib.loads(path.read_text())
