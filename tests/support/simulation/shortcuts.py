"""Spare the simulation the work of libraries that has the same result each time, or serves only a log."""

from __future__ import annotations

import functools
import sys
import tomllib
from collections.abc import Iterable, Iterator
from types import ModuleType, SimpleNamespace

from pyinfra.api import arguments, connectors, util
from pyinfra.api.config import Config
from pyinfra.api.host import Host

# An object, the name of its attribute, and the new value.
Patch = tuple[object, str, object]
OF_STANDARD_LIBRARY = {tomllib: SimpleNamespace(loads=functools.lru_cache(tomllib.loads))}
_pop_global_arguments = arguments.pop_global_arguments
_defaults: dict[str, object] = {}


def wherever_imported(replacements: dict, modules: Iterable[ModuleType]) -> Iterator[Patch]:
    """Yield a patch for each name by which the modules know one of the objects to replace."""
    by_id = {id(real): fake for real, fake in replacements.items()}
    for module in modules:
        yield from ((module, name, by_id[id(value)]) for name, value in vars(module).items() if id(value) in by_id)


def of_pyinfra() -> Iterator[Patch]:
    replacements = {
        connectors.get_all_connectors: functools.cache(connectors.get_all_connectors),
        arguments.pop_global_arguments: _global_arguments,
        util.get_kwargs_str: lambda _arguments: "",
    }
    users = [module for name, module in sys.modules.items() if name.startswith(("pyinfra", "consul_docker_host"))]
    yield from wherever_imported(replacements, users)
    yield Config, "copy", lambda config: config
    yield Host, "print_prefix", ""


def _global_arguments(state, host, given: dict) -> tuple[dict, list[str]]:
    """Do what pyinfra's function does for an inventory that sets no argument such as _sudo."""
    if not _defaults:
        _defaults.update(_pop_global_arguments(state, host, {})[0])
    found = {key: given.pop(key) for key in given.keys() & _defaults.keys()}
    return {**_defaults, **(host.current_deploy_kwargs or {}), **found}, list(found)
