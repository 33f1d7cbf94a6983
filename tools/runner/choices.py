"""What a user chose of all tests: suites, a shard, retries, a report. All mistakes are reported at once."""

import difflib
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from tools.runner.shards import Shard

MOST_SHARDS = 99
MOST_RETRIES = 9
MOST_AT_ONCE = 8
# What runs unless an option selects other tests.
DEFAULT = ("lint", "unit", "package", "smoke")
DEFAULT_ARGS = dict.fromkeys(("unit", "package"), "-m 'not slow'")
QUICK = ("lint", "unit", "package", "install")
# Of the installs, one on the current Debian, whose host must have everything that the documentation promises.
QUICK_ARGS = {"install": "tests/install/test_host.py --distro=debian-13"}
# What tests a package of other settings; all other tests know the defaults.
FLAVOUR = ("verify", "install", "deploy", "vm")
FLAVOUR_ARGS = {name: f"tests/{name}/test_flavour.py --long" for name in FLAVOUR[1:]}
QUICK_FLAVOUR = ("verify", "install")
QUICK_FLAVOUR_ARGS = {"install": "tests/install/test_flavour.py --distro=debian-13"}
# These check the sources, so --suite may name them with any settings.
OF_SOURCES = ("lint", "unit", "package")


@dataclass(frozen=True, slots=True, kw_only=True)
class Choice:
    """How suites are run: ``at_once`` of them side by side; ``junit`` is the directory for reports.

    ``settings`` has the options that make the package under test, quoted for a shell.
    """

    shard: Shard | None = None
    junit: Path | None = None
    retries: int = 0
    is_kept: bool = False
    is_long: bool = False
    is_quick: bool = False
    is_flavour: bool = False
    is_default: bool = False
    is_strict: bool = False
    at_once: int = 1
    settings: str = ""

    @property
    def args(self) -> dict[str, str]:
        """The arguments by which pytest selects the tests of each suite."""
        if self.is_flavour:
            return QUICK_FLAVOUR_ARGS if self.is_quick else FLAVOUR_ARGS
        if self.is_quick:
            return QUICK_ARGS
        return DEFAULT_ARGS if self.is_default else {}


def choose(  # noqa: PLR0913 - one for each option
    suites: Sequence[str],
    *,
    suite: str = "",
    shard: str = "",
    junit: str = "",
    retries: str = "0",
    keep: bool = False,
    long: bool = False,
    quick: bool = False,
    all: bool = False,  # noqa: A002 - the option's name
    strict: bool = False,
    at_once: str = "1",
    is_flavour: bool = False,
    settings: str = "",
) -> tuple[tuple[str, ...], Choice]:
    """Return the chosen names, in the order of ``suites``, and how to run them; BuildError has all mistakes."""
    mistakes: list[str] = []
    names = chosen_suites(suite, suites, mistakes)
    is_default = not (all or quick or suite or shard or long or is_flavour)
    if is_default:
        names = DEFAULT
    if quick:
        given = (("--suite", suite), ("--shard", shard), ("--long", long), ("--all", all))
        mistakes += [f"--quick {option}: use one of the two" for option, value in given if value]
        names = QUICK
    if is_flavour:
        names = QUICK_FLAVOUR if quick else with_settings(names, settings, mistakes) if suite else FLAVOUR
    choice = Choice(
        shard=shard_of(shard, mistakes),
        junit=junit_folder(junit, mistakes),
        retries=retries_of(retries, mistakes),
        is_kept=keep,
        is_long=long,
        is_quick=quick,
        is_flavour=is_flavour,
        is_default=is_default,
        is_strict=strict,
        settings=settings,
        # Whoever looks at a failed machine reads what the suite prints at that moment.
        at_once=1 if keep else number_at_once(at_once or ("1" if long or shard else "2"), mistakes),
    )
    if mistakes:
        raise BuildError("\n".join(mistakes), hint="./inv --help test shows the options")
    return names, choice


def with_settings(names: tuple[str, ...], settings: str, mistakes: list[str]) -> tuple[str, ...]:
    """Return the suites of --suite; it is a mistake if one of them expects a package of the default settings."""
    mistakes += [
        f"--suite {name}: tests only the default settings; with {settings or '--settings'} use {', '.join(FLAVOUR)}"
        for name in names
        if name not in (*FLAVOUR, *OF_SOURCES)
    ]
    return names


def chosen_suites(text: str, suites: Sequence[str], mistakes: list[str]) -> tuple[str, ...]:
    """Return the suites that a list names; all of them for an empty text."""
    if not text:
        return tuple(suites)
    names = [name.strip() for name in text.split(",")]
    for name in dict.fromkeys(names):
        if name not in suites:
            near = difflib.get_close_matches(name.lower(), suites, n=1)
            nearest = f"did you mean {near[0]}?" if near else f"use {', '.join(suites)}"
            place = f"{text}: {name or 'an empty name'}" if len(names) > 1 else name
            mistakes.append(f"--suite {place}: unknown suite; {nearest}")
        elif names.count(name) > 1:
            mistakes.append(f"--suite {text}: {name} is given twice")
    return tuple(name for name in suites if name in names)


def shard_of(text: str, mistakes: list[str]) -> Shard | None:
    """Return the shard that K/N names."""
    if not text:
        return None
    match = re.fullmatch(r"([0-9]{1,4})/([0-9]{1,4})", text)
    if not match:
        mistakes.append(f"--shard {text}: must be K/N, such as 2/4")
        return None
    number, count = int(match[1]), int(match[2])
    if not 1 <= count <= MOST_SHARDS:
        mistakes.append(f"--shard {text}: the number of shards must be between 1 and {MOST_SHARDS}")
    elif not 1 <= number <= count:
        mistakes.append(f"--shard {text}: the shard must be between 1 and {count}")
    return Shard(number=number, count=count)


def junit_folder(text: str, mistakes: list[str]) -> Path | None:
    """Return the directory for reports, which need not exist yet."""
    if not text:
        return None
    path = Path(text).absolute()
    existing = next(parent for parent in (path, *path.parents) if parent.exists())
    if not existing.is_dir():
        mistakes.append(f"--junit {text}: {existing} is not a directory")
    return path


def retries_of(text: str, mistakes: list[str]) -> int:
    """Return how often a failed group of tests is run again."""
    if text.isascii() and text.isdigit() and int(text) <= MOST_RETRIES:
        return int(text)
    mistakes.append(f"--retries {text}: must be between 0 and {MOST_RETRIES}")
    return 0


def number_at_once(text: str, mistakes: list[str]) -> int:
    """Return how many suites run side by side."""
    if text.isascii() and text.isdigit() and 1 <= int(text) <= MOST_AT_ONCE:
        return int(text)
    mistakes.append(f"--at-once {text}: must be between 1 and {MOST_AT_ONCE}")
    return 1
