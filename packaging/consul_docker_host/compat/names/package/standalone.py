"""Read constants of the host's program from a payload, as 0.2.0 did."""

from __future__ import annotations

import re
from ast import literal_eval
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.standalone import LIBRARY


def host_constant(files: Path, module: str, name: str) -> list[str]:
    """Return a tuple of a module of the host's program below ``files``."""
    path = files / LIBRARY / "host_program" / module
    found = re.search(rf"^{name} = (\([^)]*\))", path.read_text(encoding="utf-8"), re.MULTILINE)
    if not found:
        raise BuildError(f"{path}: has no tuple {name}")
    return list(literal_eval(found[1]))


def blocked_endpoints(files: Path, name: str) -> list[str]:
    """Return a list of the host's access.py."""
    return host_constant(files, "consul/access.py", name)


def metadata_addresses(files: Path) -> dict[str, list[str]]:
    """Return the addresses of the clouds' metadata services in the package's guard, as SERVICES and SERVICES6."""
    return {name: host_constant(files, "firewall/rules.py", name) for name in ("SERVICES", "SERVICES6")}
