"""The former arguments of functions in core; this runs before a virtual environment exists."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any


def _environment(module: Any) -> None:
    today = module.missing

    def missing(names: Sequence[str], *, folder: Path | None = None, **keywords: Any) -> Any:
        """Return the packages that are missing from ``folder``; without it, those that this Python cannot import."""
        if folder is None:
            return today(names, **keywords)
        from importlib.metadata import distributions  # noqa: PLC0415 - slow to import

        present = {module._normal(package.name) for package in distributions(path=[str(folder)]) if package.name}
        return [name for name in names if name not in present]

    module.missing = missing


ADAPTERS = {"core.environment": _environment}
