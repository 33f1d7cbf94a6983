"""Spare the simulation the work of libraries that has the same result each time, or serves only a log."""

import functools
import json
import sys
import tomllib
import typing
from collections.abc import Iterable, Iterator
from types import ModuleType, SimpleNamespace

from pyinfra.api import arguments, connectors
from pyinfra.api.config import Config
from pyinfra.api.host import Host

# An object, the name of its attribute, and the new value.
Patch = tuple[object, str, object]
OF_STANDARD_LIBRARY = {
    tomllib: SimpleNamespace(loads=functools.lru_cache(tomllib.loads)),
    # Python's fast encoder cannot indent.
    json: SimpleNamespace(**vars(json) | {"dumps": lambda value, **how: json.dumps(value, **how | {"indent": None})}),
}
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
        typing.get_type_hints: functools.cache(typing.get_type_hints),
    }
    users = [module for name, module in sys.modules.items() if name.startswith(("pyinfra", "consul_docker_host"))]
    yield from wherever_imported(replacements, users)
    yield Config, "copy", lambda config: config
    yield Host, "print_prefix", ""
    yield Host, "get_fact", _get_fact


def _get_fact(host: Host, kind: type, _stdin=None, _timeout=None, **given):
    """Do what pyinfra does for a fact without preconditions."""
    fact = kind()
    is_ok, output = host.connector.run_shell_command(fact.command(**given), _stdin=_stdin)
    if not is_ok:
        host.state.fail_hosts({host})
    lines = output.stdout_lines
    return fact.process(lines) if lines else fact.default()


def _global_arguments(state, host, given: dict) -> tuple[dict, list[str]]:
    """Do what pyinfra's function does for an inventory that sets no argument such as _sudo."""
    if not _defaults:
        _defaults.update(_pop_global_arguments(state, host, {})[0])
    found = {key: given.pop(key) for key in given.keys() & _defaults.keys()}
    return {**_defaults, **(host.current_deploy_kwargs or {}), **found}, list(found)
