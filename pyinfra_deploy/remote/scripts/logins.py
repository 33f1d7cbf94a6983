"""logins.py compare|write: merge the "auths" on standard input into root's configuration of Docker.

"compare" prints "asked", and then each registry whose login differs, or "refused" with a reason.
"""

from __future__ import annotations

import json
import os
import sys
import tempfile
from pathlib import Path
from typing import Any


def read(path: Path, logins: dict[str, Any]) -> dict[str, Any]:
    """Return the configuration; raise ValueError if Docker would not use these logins in it."""
    try:
        config = {**json.loads((path.read_bytes().strip() if path.exists() else b"") or b"{}")}
        config["auths"], helpers = {**(config.get("auths") or {})}, {**(config.get("credHelpers") or {})}
    except (ValueError, TypeError):
        raise ValueError(f"{path} is not a JSON object as Docker writes it; correct or remove it") from None
    for registry in logins:
        if helpers.get(registry, config.get("credsStore")):
            key = "credHelpers" if registry in helpers else "credsStore"
            remedy = "remove that entry, or the registry from cdh_registry_logins"
            raise ValueError(f"{path}: {key} overrides the login to {registry}; {remedy}")
    return config


def main(action: str) -> str | None:
    """Compare or write, and return the reason of a failure."""
    path = Path(os.environ.get("CONSUL_DOCKER_HOST_ROOT", "") + str(Path("~root/.docker/config.json").expanduser()))
    path, logins = path.resolve(), json.load(sys.stdin)
    try:
        config = read(path, logins)
    except ValueError as error:
        if action == "write":
            return str(error)
        sys.stdout.write(f"asked\nrefused {error}\n")
        return None
    if action == "compare":
        is_open = path.exists() and path.stat().st_mode & 0o077
        other = [name for name in logins if is_open or config["auths"].get(name) != logins[name]]
        sys.stdout.writelines(f"{line}\n" for line in ("asked", *other))
        return None
    config["auths"].update(logins)
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        json.dump(config, file, indent="\t")
    Path(file.name).replace(path)
    return None


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
