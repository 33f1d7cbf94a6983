"""Validate the keys that name the secrets of applications and registries; no message has a part of a secret."""

import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.settings import secret_owners
from pyinfra_deploy.inventory.data import (
    APPLICATION_SECRETS,
    LOGINS,
    SECRET_FILES,
    file_mistakes,
    is_text,
    project_of,
    secret_text,
)
from pyinfra_deploy.inventory.index import applications_index
lazy from host_program.applications import env_file

# For each key, the pattern of its names and an example.
SHAPES = {
    APPLICATION_SECRETS: (r"[a-z0-9_-]+", '{"shop": "secrets/shop.env"}'),
    SECRET_FILES: (secret_owners.PATH, '{"/etc/shop/tls.key": "secrets/tls.key"}'),
    LOGINS: (r"[\w.:\[\]-]+", '{"registry.example:5000": {"username": "deploy", "password_file": "secrets/registry"}}'),
}


def mistakes(host: str, data: Mapping[str, Any], *, check_modes: bool = True) -> list[str]:
    """Return every mistake in these keys, one per line: host, key, reason."""
    return [f"{host}: {key}: {each}" for key in SHAPES if data.get(key) for each in _faults(key, data, check_modes)]


def _faults(key: str, data: Mapping[str, Any], check_modes: bool) -> Iterator[str]:
    pattern, example = SHAPES[key]
    for name, value in data[key].items() if isinstance(data[key], Mapping) else [("", "")]:
        path = _password_file(value) if key == LOGINS else value
        # With "=", it is more likely the secret itself than a file's name.
        if not (re.fullmatch(pattern, str(name)) and path and isinstance(path, str | os.PathLike)) or "=" in str(path):
            yield f"write it as {example}"
        elif faults := file_mistakes(key, path, public=not check_modes):
            yield faults[0][1]
        elif not is_text(Path(path)):
            yield f"{path}: is not a text; save it as UTF-8"
        elif key == APPLICATION_SECRETS:
            yield from _application_faults(name, Path(path), data)
        elif not secret_text(Path(path)).strip():
            # A pipeline writes such a file if its variable is not set.
            yield f"{path}: has only an empty line; write the secret into it"


def _password_file(login: object) -> object:
    if isinstance(login, Mapping) and set(login) == {"username", "password_file"} and login["username"]:
        return login["password_file"]
    return None


def _application_faults(name: str, path: Path, data: Mapping[str, Any]) -> Iterator[str]:
    index, project = applications_index(data), project_of(data)
    defaults = {each.name: each.defaults for each in index or ()}
    # The kept package of a rollback may lack an application of cdh.toml.
    names = dict.fromkeys((*defaults, *((project and project.applications) or ())))
    if name not in names and (project or index is not None):
        yield f"the package has no application {name!r}; it has {', '.join(names) or 'none'}"
    for entry in env_file.open_references(secret_text(path), defaults.get(name, ())):
        yield f"{path}:{entry.line}: Compose would take a $ for a variable; put the value in single quotes"
