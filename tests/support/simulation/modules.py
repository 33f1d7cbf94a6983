"""Keep the modules of a release beside those of the checkout, in one process."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import ModuleType
from unittest import mock

PACKAGES = ("consul_docker_host", "pyinfra_deploy", "host_program")


def our_modules() -> dict[str, ModuleType]:
    return {name: module for name, module in sys.modules.items() if name.startswith(PACKAGES)}


class OtherModules:
    """The modules and import hooks of another source tree."""

    def __init__(self, source: Path) -> None:
        self.modules: dict[str, ModuleType] = {}
        self.path = [str(source / "packaging"), str(source), *sys.path]
        self.finders = [each for each in sys.meta_path if not each.__module__.startswith(PACKAGES)]

    @contextmanager
    def imported(self) -> Iterator[None]:
        """Let every import in the block find these modules."""
        self._swap()
        try:
            with mock.patch.multiple(sys, path=self.path, meta_path=self.finders):
                yield
        finally:
            self._swap()

    def _swap(self) -> None:
        former = {name: sys.modules.pop(name) for name in our_modules()}
        sys.modules.update(self.modules)
        self.modules = former
