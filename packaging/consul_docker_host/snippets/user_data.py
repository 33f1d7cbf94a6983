"""Join a snippet, a host's settings and the user's own cloud-config to one cloud-config."""

import posixpath
from collections.abc import Mapping
from typing import Any

import yaml

from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.snippets import cloudinit, writer

SETTINGS_FILE = f"/etc/default/{PROJECT}"
HEADER = f"#cloud-config\n# A host of {PROJECT}, written by build.cloud-init.\n"


def joined(snippet: str, own: Mapping[str, Any], settings: str = "") -> str:
    """Return the snippet with the user's keys, and with ``settings`` as lines of the host's settings file.

    The user's entries follow ours in each list. cloud-init writes all files before it runs any command, so the user's
    files replace ours and exist when the host starts, and the user's commands find a running host.
    """
    config = _merged(yaml.safe_load(snippet), own)
    if settings:
        files = config.setdefault("write_files", [])
        entry = cloudinit.root_file(SETTINGS_FILE, settings)
        if earlier := [file for file in files if file.get("path") == SETTINGS_FILE]:
            # The last line of a key counts. The user's file may lack its last line break.
            kept = {key: earlier[-1][key] for key in ("path", "owner", "permissions", "defer") if key in earlier[-1]}
            entry = kept | {"content": f"\n{settings}", "append": True}
        files.append(entry)
    return HEADER + writer.dump(_readable(config))


def clashes(snippet: str, own: Mapping[str, Any]) -> list[str]:
    """Return the paths that both write, of which a host gets only one version; appending loses nothing."""
    ours, theirs = (config.get("write_files") or () for config in (yaml.safe_load(snippet), own))
    replaced = {_path(file) for file in theirs if not file.get("append")}
    return sorted(replaced & set(map(_path, ours)))


def _path(file: Mapping[str, Any]) -> str:
    return posixpath.normpath("/" + str(file.get("path")).lstrip("/"))


def has_settings_file(own: Mapping[str, Any]) -> bool:
    """Return whether the user's cloud-config writes the host's settings file."""
    return any(file.get("path") == SETTINGS_FILE for file in own.get("write_files") or ())


def _merged(ours: Any, own: Any) -> Any:
    if isinstance(ours, dict) and isinstance(own, Mapping):
        return ours | {key: _merged(ours.get(key), value) for key, value in own.items()}
    if isinstance(ours, list) and isinstance(own, list):
        return ours + own
    return ours if own is None else own


def _readable(value: Any) -> Any:
    """Return a value whose texts of several lines are written line by line."""
    if isinstance(value, dict):
        return {key: _readable(each) for key, each in value.items()}
    if isinstance(value, list):
        return [_readable(each) for each in value]
    return cloudinit.block(value) if isinstance(value, str) and "\n" in value else value
