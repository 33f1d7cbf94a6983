"""``verify.packages`` was a function in 0.1.0, and is a module now."""

from __future__ import annotations

from types import ModuleType
from typing import Any


class _Packages(ModuleType):
    def __call__(self, work: Any, plan: Any) -> Any:
        """Build the packages with both backends, and yield the result of each one's validator."""
        from consul_docker_host.backends import choose_backend  # noqa: PLC0415

        yield from self.packages(work, plan, {name: choose_backend(name).backend.build for name in ("nfpm", "fpm")})


def _packages(module: ModuleType) -> None:
    module.__class__ = _Packages


ADAPTERS = {"verify.packages": _packages}
