"""What the module ``settings`` of 0.1.0 had."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.compat.names.model import Settings
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings import load, sources
from consul_docker_host.settings.names import FEW
from consul_docker_host.settings.sources import merge

__all__ = ["FEW", "TYPE_REASONS", "Source", "load_settings", "merge", "read_toml"]

TYPE_REASONS = {
    "missing": "is missing",
    "string_type": "is not a text in quotes",
    "int_type": "is not a whole number",
    "bool_type": "is not true or false",
    "tuple_type": "is not a list in [ ]",
    "list_type": "is not a list in [ ]",
    "model_type": "is not a table",
    "model_attributes_type": "is not a table",
    "dict_type": "is not a table",
}


@dataclass(frozen=True, kw_only=True)
class Source(sources.Source):
    """A settings file as read: its name for messages, and its tables."""

    text: str = ""


def read_toml(path: Path) -> Source:
    """Read one settings file; a file that cannot be read or is not TOML raises BuildError."""
    return Source(**asdict(sources.read_toml(path)))


def load_settings(defaults: Path, override: Path | None = None) -> Settings:
    """Return the settings of ``defaults`` with the keys of ``override``; keys that both lack have today's defaults."""
    today = load.load_settings(Workspace().packaging / "settings.toml", defaults, *([override] if override else []))
    # A dump lacks the signature of cloud_init.package_url.
    tables: dict[str, Any] = today.model_dump() | {"cloud_init": today.cloud_init}
    tables["consul"]["write_access"] = "containers" if today.consul.access in {"full", "open"} else "host"
    return Settings.model_validate(tables)
