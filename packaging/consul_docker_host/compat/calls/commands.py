"""The functions of 7ecead3 in commands whose names are submodules today."""

from __future__ import annotations

from types import ModuleType


class _Deploy(ModuleType):
    def __call__(
        self, *, inventory: str = "", limit: str = "", waves: str = "1,10%", dry: bool = False, json: bool = False
    ) -> None:
        self.deploy(inventory=inventory, limit=limit, waves=waves, dry=dry, json=json)


class _Verify(ModuleType):
    def __call__(self, *, settings: str = "") -> None:
        from consul_docker_host.settings.sources import Given  # noqa: PLC0415

        self.verify(settings=Given(files=(str(settings),) if settings else ()), strict=True)


ADAPTERS = {
    "commands.deploy": lambda module: setattr(module, "__class__", _Deploy),
    "commands.verify": lambda module: setattr(module, "__class__", _Verify),
}
