"""Read what the build has found out about the package's applications."""

from __future__ import annotations

import json
from typing import Any

from host_program.system.files import Prefixed, read_text
from host_program.system.output import PROGRAM

SHIPPED = f"/usr/share/{PROGRAM}/applications"


def read_index(host: Prefixed) -> dict[str, dict[str, Any]]:
    """Return the entry of each application, by its name."""
    try:
        return {each["name"]: each for each in json.loads(read_text(host.path(f"{SHIPPED}/index.json")))}
    except (ValueError, TypeError, KeyError):
        return {}
