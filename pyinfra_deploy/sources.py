"""Find what the deploy shares with the builder, in a checkout and in an installation."""

import importlib
import importlib.util
import sys
from collections.abc import Callable
from pathlib import Path
from types import ModuleType

ROOT = Path(__file__).absolute().parents[1]
IS_CHECKOUT = (ROOT / "packaging" / "host-keys.toml").is_file()
if not IS_CHECKOUT:
    ROOT = ROOT / "consul_docker_host" / "data"
HOST_PROGRAM = "host_program"
# The builder adds a function that knows how it was started.
COMMANDS: list[Callable[[], str]] = [lambda: "./inv" if IS_CHECKOUT else "cdh"]
# The builder adds a directory in which the modules of the host's program keep their bytecode.
BYTECODE: list[str] = []


def command() -> str:
    """Return the builder's command, with which a remedy starts."""
    return COMMANDS[-1]()


def host_module(name: str) -> ModuleType:
    """Import a module of the host's program, without writing bytecode into the payload."""
    former = sys.dont_write_bytecode
    former_prefix = sys.pycache_prefix
    if BYTECODE and not (former or former_prefix):
        sys.pycache_prefix = BYTECODE[-1]
    sys.dont_write_bytecode = former or not sys.pycache_prefix
    try:
        if HOST_PROGRAM not in sys.modules:
            _import_package(ROOT / "files" / "usr" / "lib" / "consul-docker-host" / HOST_PROGRAM)
        return importlib.import_module(f"{HOST_PROGRAM}.{name}")
    finally:
        sys.dont_write_bytecode = former
        sys.pycache_prefix = former_prefix


def _import_package(directory: Path) -> None:
    spec = importlib.util.spec_from_file_location(directory.name, directory / "__init__.py")
    if spec is None or spec.loader is None:
        raise ImportError(f"{directory} is not a Python package")
    sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(sys.modules[spec.name])
