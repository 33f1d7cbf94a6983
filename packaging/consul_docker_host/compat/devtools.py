"""Let a checkout import the maintainers' tools as ``devtools``."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType


def _today(name: str) -> str:
    return f"consul_docker_host.maintainers{name.removeprefix('devtools')}"


class _Finder(Loader):
    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name.startswith("devtools.") and find_spec(_today(name)) else None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(_today(module.__name__))


def install() -> None:
    """Make each module below ``devtools`` the same object as the module of today."""
    # First, or Python would find the files by the path of their aliased package, and load them a second time.
    sys.meta_path.insert(0, _Finder())
