"""The program of a host: it observes the host, decides, renders the configuration, applies it, and reports.

It uses only the standard library of Python 3.9 and later. The shell scripts beside it start it, and fall back to its
last results if Python is broken.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec


class _FormerNames:
    """Lets compat give the names of earlier releases to a script that imports this package."""

    def find_spec(self, name: str, path: Sequence[str] | None = None, *_: object) -> ModuleSpec | None:
        package, _dot, rest = name.partition(".")
        if package != __name__ or rest.partition(".")[0] in {"", "compat"}:
            return None
        from host_program import compat  # noqa: PLC0415

        return compat.find(name, path)


# A command uses no former name, so it does not pay for them.
if getattr(sys.modules.get("__main__"), "__file__", "") != f"{__path__[0].rpartition('/')[0]}/__main__.py":
    sys.meta_path.insert(0, _FormerNames())
