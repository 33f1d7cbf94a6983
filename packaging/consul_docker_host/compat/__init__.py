"""Keep every public name of earlier releases working. Only the import hook of the top-level package imports this.

- ``MOVED`` gives a module a former name.
- ``names/`` mirrors the former modules. A file there holds what its module has lost, and is loaded when a program asks
  for such a name. If the module itself is gone, the file takes its place. If one module of today has all of these
  names, a row of ``MOVED`` stands for the file.
- ``calls/`` has a file for each subpackage in which a function or class takes other arguments than it did.
- ``former_*.py`` have behaviour that such a file adds to a module of today.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from pathlib import Path
from types import ModuleType
from typing import Any

PREFIX = "consul_docker_host."
MOVED = {
    "commands.bench": "consul_docker_host.maintainers.commands.bench",
    "commands.docs": "consul_docker_host.maintainers.commands.docs",
    "commands.release": "consul_docker_host.maintainers.commands.release",
    "commands.test": "consul_docker_host.maintainers.commands.test",
    "compat.names.fleet.host_keys": "consul_docker_host.fleet.ssh.paramiko_login",
    "compat.names.fleet.proxy": "consul_docker_host.fleet.ssh.paramiko_login",
    "compat.names.fleet.quorum": "consul_docker_host.fleet.observing.server_watch",
    "compat.names.fleet.ssh_config": "consul_docker_host.fleet.ssh.paramiko_login",
    "compat.former_connections": "consul_docker_host.fleet.ssh.paramiko_connections",
    "docs.commands_page": "consul_docker_host.maintainers.docs.commands_page",
    "docs.figures": "consul_docker_host.maintainers.docs.figures",
    "docs.inventory_keys": "consul_docker_host.commands.inventory_keys",
    "docs.markdown": "consul_docker_host.maintainers.docs.markdown",
    "docs.performance_page": "consul_docker_host.maintainers.docs.performance_page",
    "docs.pictures": "consul_docker_host.maintainers.docs.pictures",
    "docs.settings_page": "consul_docker_host.maintainers.docs.settings_page",
    "docs.site": "consul_docker_host.maintainers.docs.site",
    "fleet.advice": "consul_docker_host.fleet.ssh.advice",
    "fleet.closing": "consul_docker_host.fleet.reports.closing",
    "fleet.cluster": "consul_docker_host.fleet.clusters.cluster",
    "fleet.comparable": "consul_docker_host.fleet.observing.comparable",
    "fleet.connections": "consul_docker_host.fleet.ssh.connections",
    "fleet.connector": "consul_docker_host.fleet.ssh.connector",
    "fleet.former_release": "consul_docker_host.fleet.planning.former_release",
    "fleet.gossip": "consul_docker_host.fleet.clusters.gossip",
    "fleet.history": "consul_docker_host.fleet.executing.history",
    "fleet.host_state": "consul_docker_host.fleet.observing.host_state",
    "fleet.hosts": "consul_docker_host.fleet.planning.hosts",
    "fleet.instances": "consul_docker_host.fleet.planning.instances",
    "fleet.left": "consul_docker_host.fleet.reports.left",
    "fleet.lock": "consul_docker_host.fleet.clusters.lock",
    "fleet.new_key": "consul_docker_host.fleet.clusters.new_key",
    "fleet.new_package": "consul_docker_host.fleet.observing.new_package",
    "fleet.observation": "consul_docker_host.fleet.observing.observation",
    "fleet.openssh": "consul_docker_host.fleet.ssh.openssh",
    "fleet.paramiko_login": "consul_docker_host.fleet.ssh.paramiko_login",
    "fleet.placement": "consul_docker_host.fleet.planning.placement",
    "fleet.plan": "consul_docker_host.fleet.planning.plan",
    "fleet.plan_report": "consul_docker_host.fleet.reports.plan_report",
    "fleet.preparation": "consul_docker_host.fleet.executing.preparation",
    "fleet.progress": "consul_docker_host.fleet.reports.progress",
    "fleet.prompts": "consul_docker_host.fleet.ssh.prompts",
    "fleet.quorum": "consul_docker_host.fleet.planning.quorum",
    "fleet.risks": "consul_docker_host.fleet.planning.risks",
    "fleet.rollback": "consul_docker_host.fleet.executing.rollback",
    "fleet.rollout": "consul_docker_host.fleet.executing.rollout",
    "fleet.rotation": "consul_docker_host.fleet.clusters.rotation",
    "fleet.running": "consul_docker_host.fleet.reports.running",
    "fleet.schedule": "consul_docker_host.fleet.planning.schedule",
    "fleet.session": "consul_docker_host.fleet.ssh.session",
    "fleet.shell": "consul_docker_host.fleet.ssh.shell",
    "fleet.ssh_config": "consul_docker_host.fleet.ssh.ssh_config",
    "fleet.status": "consul_docker_host.fleet.reports.status",
    "fleet.sudo": "consul_docker_host.fleet.ssh.sudo",
    "fleet.waves": "consul_docker_host.fleet.planning.waves",
    "fleet.witness": "consul_docker_host.fleet.observing.witness",
    "image.proof": "consul_docker_host.image.boot_test",
    "prove.bench_build": "consul_docker_host.maintainers.bench.bench_build",
    "prove.bench_image": "consul_docker_host.maintainers.bench.bench_image",
    "prove.bench_repository": "consul_docker_host.maintainers.bench.bench_repository",
    "prove.budget": "consul_docker_host.maintainers.runner.budget",
    "prove.cache": "consul_docker_host.maintainers.runner.cache",
    "prove.choices": "consul_docker_host.maintainers.runner.choices",
    "prove.consul_binary": "consul_docker_host.testbed.consul_binary",
    "prove.distributions": "consul_docker_host.testbed.distributions",
    "prove.figures": "consul_docker_host.maintainers.bench.figures",
    "prove.golang": "consul_docker_host.testbed.golang",
    "prove.image_digests": "consul_docker_host.maintainers.release.image_digests",
    "prove.junit": "consul_docker_host.maintainers.runner.junit",
    "prove.lint": "consul_docker_host.maintainers.lint",
    "prove.load": "consul_docker_host.maintainers.runner.load",
    "prove.lock_files": "consul_docker_host.maintainers.release.lock_files",
    "prove.repeat": "consul_docker_host.maintainers.runner.repeat",
    "prove.results": "consul_docker_host.maintainers.runner.results",
    "prove.shards": "consul_docker_host.maintainers.runner.shards",
    "prove.shell_style": "consul_docker_host.maintainers.shell_style",
    "prove.suites": "consul_docker_host.maintainers.runner.suites",
    "prove.summary": "consul_docker_host.maintainers.runner.summary",
    "prove.system_packages": "consul_docker_host.testbed.system_packages",
    "prove.times": "consul_docker_host.maintainers.runner.times",
    "prove.together": "consul_docker_host.maintainers.runner.together",
    "prove.tools": "consul_docker_host.testbed.tools",
    "release.notes": "consul_docker_host.maintainers.release.notes",
    "release.sbom": "consul_docker_host.maintainers.release.sbom",
    "release.status": "consul_docker_host.maintainers.release.status",
    "release.tag": "consul_docker_host.maintainers.release.tag",
    "testbed.bed": "consul_docker_host.testbed.lab",
    "release.version": "consul_docker_host.maintainers.release.version",
}
_HERE = Path(__file__).parent


def _has(directory: str, name: str) -> bool:
    path = _HERE.joinpath(directory, *name.split("."))
    return (
        f"compat.{directory}.{name}" in MOVED or path.with_suffix(".py").is_file() or (path / "__init__.py").is_file()
    )


def _public(module: ModuleType) -> list[str]:
    return [name for name, value in vars(module).items() if not (name.startswith("_") or isinstance(value, ModuleType))]


def _add_lost_names(former: str, module: ModuleType) -> None:
    """Let the module answer for the names in its file of ``names/``, which stays unloaded until then."""
    earlier = vars(module).get("__getattr__")

    def lost() -> ModuleType:
        return import_module(f"{__name__}.names.{former}")

    def look_up(name: str) -> Any:
        if name == "__all__":
            return sorted({*_public(module), *_public(lost())})
        # `from package import submodule` asks here first.
        if "__path__" in vars(module) and PathFinder.find_spec(name, module.__path__):
            return import_module(f"{module.__name__}.{name}")
        if not name.startswith("_") and not isinstance(value := getattr(lost(), name, module), ModuleType):
            return value
        if earlier:
            return earlier(name)
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}", name=name, obj=module)

    vars(module)["__getattr__"] = look_up


def _amend(former: str, module: ModuleType) -> None:
    """Give a module, which has just been loaded by this name, what releases had there."""
    if _has("names", former):
        _add_lost_names(former, module)
    subpackage = former.partition(".")[0]
    if _has("calls", subpackage) and (adapt := import_module(f"{__name__}.calls.{subpackage}").ADAPTERS.get(former)):
        adapt(module)


class _Amending(SourceFileLoader):
    """Loads a module of today."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        _amend(self.name.removeprefix(PREFIX), module)


class Alias(Loader):
    """Loads a module that exists only by its former name."""

    def exec_module(self, module: ModuleType) -> None:
        """Put the moved module in the place of the empty one, or else fill that from ``names/``."""
        former = module.__name__.removeprefix(PREFIX)
        if target := MOVED.get(former):
            sys.modules[module.__name__] = import_module(target)
            _amend(former, sys.modules[module.__name__])
        elif _has("names", former):
            lost = import_module(f"{__name__}.names.{former}")
            vars(module).update({name: getattr(lost, name) for name in _public(lost)})


def find(name: str, path: Sequence[str] | None = None) -> ModuleSpec | None:
    """Return how to import a module that needs this subpackage; ``path`` is that of its package."""
    former = name.removeprefix(PREFIX)
    if path and (spec := PathFinder.find_spec(name, path)):
        if spec.origin and (_has("names", former) or _has("calls", former.partition(".")[0])):
            spec.loader = _Amending(name, spec.origin)
        return spec
    is_package = any(each.startswith(f"{former}.") for each in MOVED)
    is_known = is_package or former in MOVED or _has("names", former)
    return ModuleSpec(name, Alias(), is_package=is_package) if is_known else None
