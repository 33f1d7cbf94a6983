"""The program of a host: it observes the host, decides, renders the configuration, applies it, and reports.

It uses only the standard library of Python 3.9 and later. The shell scripts beside it start it, and fall back to its
last results if Python is broken.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec


class _FormerNames:
    """Lets compat.py find modules that have moved; no command pays for importing it."""

    def __init__(self, current: set[str]) -> None:
        self.current = current

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        parts = name.split(".")
        if parts[0] != __name__ or len(parts) < 2 or parts[1] in self.current:
            return None
        from host_program import compat  # noqa: PLC0415

        return compat.find(name)


_SUBPACKAGES = ("cli", "cluster", "consul", "containers", "dns", "firewall", "health", "settings", "system")
_CURRENT = {*_SUBPACKAGES, "compat", "reconcile", "restarts", "state"}
sys.meta_path.insert(0, _FormerNames(_CURRENT))
# This one is asked only for what a current subpackage lacks.
sys.meta_path.append(_FormerNames(set()))
