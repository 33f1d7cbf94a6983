"""How the builder was started: the command that messages name, and the user's project."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

# Links are not followed, because the launcher's may stand for a path with a colon.
PACKAGE = Path(__file__).absolute().parents[1]
# A wheel has the payload in this directory, laid out as in the checkout.
DATA = PACKAGE / "data"
IS_INSTALLED = DATA.is_dir()
LAUNCHER = "./inv"


@dataclass(frozen=True, slots=True, kw_only=True)
class Invocation:
    """The command as the user types it, and the directory of cdh.toml, build/ and dist/; None for the checkout."""

    command: str
    project: Path | None = None


# Not a ContextVar, which threads would not inherit.
_started: list[Invocation] = []


def invocation() -> Invocation:
    """Return how the running task was started."""
    if _started:
        return _started[-1]
    return Invocation(command="cdh", project=Path.cwd()) if IS_INSTALLED else Invocation(command=LAUNCHER)


def command() -> str:
    """Return the command that a remedy starts with: ./inv, cdh or invoke."""
    return invocation().command


@contextlib.contextmanager
def started_as(way: Invocation) -> Iterator[None]:
    """Let the block run as started in this way."""
    _started.append(way)
    try:
        yield
    finally:
        _started.pop()
