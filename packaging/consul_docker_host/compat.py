"""Keep the modules of release 0.2 importable by their former names. Those of devtools exist only in a checkout."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from types import ModuleType

PREFIX = "consul_docker_host."
MOVED = {
    "commands.bench": "devtools.commands.bench",
    "commands.docs": "devtools.commands.docs",
    "commands.release": "devtools.commands.release",
    "commands.test": "devtools.commands.test",
    "docs.commands_page": "devtools.docs.commands_page",
    "docs.figures": "devtools.docs.figures",
    "docs.inventory_keys": "consul_docker_host.commands.inventory_keys",
    "docs.markdown": "devtools.docs.markdown",
    "docs.performance_page": "devtools.docs.performance_page",
    "docs.pictures": "devtools.docs.pictures",
    "docs.settings_page": "devtools.docs.settings_page",
    "docs.site": "devtools.docs.site",
    "image.proof": "consul_docker_host.image.boot_test",
    "prove.bench_build": "devtools.bench.bench_build",
    "prove.bench_image": "devtools.bench.bench_image",
    "prove.bench_repository": "devtools.bench.bench_repository",
    "prove.budget": "devtools.runner.budget",
    "prove.cache": "devtools.runner.cache",
    "prove.choices": "devtools.runner.choices",
    "prove.consul_binary": "consul_docker_host.testbed.consul_binary",
    "prove.distributions": "consul_docker_host.testbed.distributions",
    "prove.figures": "devtools.bench.figures",
    "prove.golang": "consul_docker_host.testbed.golang",
    "prove.image_digests": "devtools.release.image_digests",
    "prove.junit": "devtools.runner.junit",
    "prove.lint": "devtools.lint",
    "prove.load": "devtools.runner.load",
    "prove.lock_files": "devtools.release.lock_files",
    "prove.repeat": "devtools.runner.repeat",
    "prove.results": "devtools.runner.results",
    "prove.shards": "devtools.runner.shards",
    "prove.shell_style": "devtools.shell_style",
    "prove.suites": "devtools.runner.suites",
    "prove.summary": "devtools.runner.summary",
    "prove.system_packages": "consul_docker_host.testbed.system_packages",
    "prove.times": "devtools.runner.times",
    "prove.together": "devtools.runner.together",
    "prove.tools": "consul_docker_host.testbed.tools",
    "release.notes": "devtools.release.notes",
    "release.sbom": "devtools.release.sbom",
    "release.status": "devtools.release.status",
    "release.tag": "devtools.release.tag",
    "testbed.bed": "consul_docker_host.testbed.lab",
    "release.version": "devtools.release.version",
}


class Alias(Loader):
    """Loads a module under a second name."""

    def exec_module(self, module: ModuleType) -> None:
        """Put the moved module in the place of the empty one; a former subpackage stays empty."""
        if target := MOVED.get(module.__name__.removeprefix(PREFIX)):
            sys.modules[module.__name__] = import_module(target)


def find(name: str) -> ModuleSpec | None:
    """Return how to import a former name; None if it is not one."""
    former = name.removeprefix(PREFIX)
    is_package = any(each.startswith(f"{former}.") for each in MOVED)
    return ModuleSpec(name, Alias(), is_package=is_package) if is_package or former in MOVED else None
