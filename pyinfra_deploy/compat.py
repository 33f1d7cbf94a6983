"""Give the modules what they had in earlier releases, as they are loaded. Only the top-level package imports this."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from pathlib import Path
from types import ModuleType
from typing import Any

from pyinfra_deploy._instructions import FORMER_KEYS
from pyinfra_deploy.deprecated import warn_deprecated

PREFIX = "pyinfra_deploy."
# The constants of each module that are in compat.toml.
TEXTS = {"facts": ("PROBE",), "gossip": ("LOOK", "CHANGE"), "lock": ("TAKE",), "operations": ("APT", "WAIT")}

# The constants that named a key of a host's data, each with the instruction that the key held.
_KEYS = {
    "cluster": {"ENTRY": "entry"},
    "consul": {"SETTING": "consul_version"},
    "data": {"PROJECT": "project"},
    "host": {"WITHOUT_PACKAGE": "without_package"},
    "operations": {"UPLOADED": "uploaded", "MAY_REMOVE": "may_remove", "ONLY_APPLICATIONS": "only_applications"},
    "rollback": {"WANTED": "release", "GOAL": "goal", "CHOOSES": "chooses"},
}


def _add_texts(module: ModuleType, own: str) -> None:
    def look_up(name: str) -> object:
        if name not in TEXTS[own]:
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}", name=name, obj=module)
        import tomllib  # noqa: PLC0415 - today's deploy asks for none of them

        return tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))[own][name]

    vars(module)["__getattr__"] = look_up


def _content(module: Any) -> None:
    def file_in(package: Path, family: str, path: str) -> bytes | None:
        """Return the content of the file that the package installs at ``path``; None if it has none."""
        return next((content for name, content in module.files_in(package, family) if name == path), None)

    module.file_in = file_in


def _data(module: Any) -> None:
    module.GOSSIP_KEY = re.compile(rb"\s*([A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{32}|[A-Za-z0-9+/]{43}=)\s*")


def _host(module: Any) -> None:
    today = module.questions

    def questions(
        data: dict[str, Any], applied: Iterable[str] = (), *, secrets: Iterable[str] | None = None, **more: Any
    ) -> Any:
        """Yield what the steps ask of every host; ``secrets``, or anything but a tuple, lack the settings file."""
        if secrets is None and isinstance(applied, tuple):
            return today(data, applied, **more)
        paths = dict.fromkeys((module.SETTINGS_FILE, *applied, *(secrets or ())))
        return today({**module.DEFAULTS, **data}, tuple(paths), **more)

    module.questions = questions


def _lock(module: Any) -> None:
    def default(self: Any = None) -> bool | None:
        """Return what no answer means: a session that was asked for by itself is not lost."""
        return True if self is None or self.is_session_only else None

    module.RenewedLock.default = default


def _operations(module: Any) -> None:
    def install_command(family: str, targets: Iterable[str]) -> str:
        """Return the command that installs exactly these packages (deprecated)."""
        warn_deprecated("operations.install_command", 'script.command("install.sh", family, *targets)')
        return str(module.script.command("install.sh", family, *targets))

    def room_command(size: int) -> str:
        """Return the command that creates CACHE, and fails without space for ``size`` bytes (deprecated)."""
        warn_deprecated("operations.room_command", 'script.command("free-space.sh", directory, kib)')
        return str(module.script.command("free-space.sh", module.CACHE, str(size // 1024 + module.SPARE_KIB)))

    module.install_command = install_command
    module.room_command = room_command


ADAPTERS = {"content": _content, "data": _data, "host": _host, "lock": _lock, "operations": _operations}


class _Amending(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        own = self.name.removeprefix(PREFIX)
        vars(module).update({constant: FORMER_KEYS[name] for constant, name in _KEYS.get(own, {}).items()})
        if own in TEXTS:
            _add_texts(module, own)
        if own in ADAPTERS:
            ADAPTERS[own](module)


class Finder:
    """Finds the modules that have lost something."""

    def find_spec(self, name: str, path: Sequence[str] | None = None, *_: object) -> ModuleSpec | None:
        """Return how to import one of them; None for any other module."""
        is_amended = name.startswith(PREFIX) and name.removeprefix(PREFIX) in {*TEXTS, *ADAPTERS, *_KEYS}
        spec = PathFinder.find_spec(name, path) if is_amended else None
        if spec and spec.origin:
            spec.loader = _Amending(name, spec.origin)
        return spec
