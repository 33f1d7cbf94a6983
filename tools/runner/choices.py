"""Which suites the options of `./inv test` select, and how they are run."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from consul_docker_host.core.errors import BuildError

# What runs unless an option selects other tests.
DEFAULT = ("lint", "unit", "package", "smoke")
DEFAULT_ARGS = dict.fromkeys(("unit", "package"), "-m 'not slow'")


@dataclass(frozen=True, slots=True, kw_only=True)
class Choice:
    """How suites are run: ``at_once`` of them side by side; ``shard`` is K/N, or empty for all tests."""

    shard: str = ""
    is_kept: bool = False
    is_long: bool = False
    is_default: bool = False
    is_strict: bool = False
    at_once: int = 1


def chosen_suites(text: str, known: Sequence[str]) -> tuple[str, ...]:
    """Return the suites that --suite names, in the order of ``known``; all of them for an empty text."""
    names = [name.strip() for name in text.split(",")] if text else known
    if unknown := [name for name in names if name not in known]:
        raise BuildError(f"--suite {','.join(unknown)}: unknown suite", hint=f"use {', '.join(known)}")
    return tuple(name for name in known if name in names)


def check_shard(text: str) -> None:
    """Refuse a --shard that is not K/N with K between 1 and N."""
    match = re.fullmatch(r"([1-9][0-9]*)/([0-9]+)", text)
    if text and not (match and int(match[1]) <= int(match[2])):
        raise BuildError(f"--shard {text}: must be K/N with K between 1 and N", hint="such as --shard 2/4")
