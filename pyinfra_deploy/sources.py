"""Find what the deploy shares with the builder, in a checkout and in an installation."""

from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).absolute().parents[1]
IS_CHECKOUT = (ROOT / "packaging" / "host-keys.toml").is_file()
if not IS_CHECKOUT:
    ROOT = ROOT / "consul_docker_host" / "data"
# The builder adds a function that knows how it was started.
COMMANDS: list[Callable[[], str]] = [lambda: "./inv" if IS_CHECKOUT else "cdh"]


def command() -> str:
    """Return the builder's command, with which a remedy starts."""
    return COMMANDS[-1]()
