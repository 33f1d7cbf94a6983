"""Order versions as dpkg does; for local packages here, and for the page of the repository."""

import re
from collections.abc import Iterable

# A text without digits and the number after it; one of them may be empty, and both are empty at the end.
PAIRS = re.compile(r"(?=.)(\D*)(\d*)")
END = 0
# The series that installers, images, the deploy and `cdh test` take if the settings name none.
DEFAULT_CONSUL = "2.1"
# Consul 2.0 follows 1.22.
SERIES_OF_CONSUL_1 = 23


def version_key(version: str) -> tuple[tuple[tuple[int, ...], int], ...]:
    """Return the sort key of a version, in dpkg's order (deb-version(7)).

    python-debian's Version gives the same order, but takes two seconds for 2,000 packages, four times as long as a
    complete publication may take. The tests compare the two.
    """
    upstream, dash, revision = version.rpartition("-")
    return part_key(upstream) + part_key(revision) if dash else part_key(version)


def part_key(version: str) -> tuple[tuple[tuple[int, ...], int], ...]:
    """Return the sort key of a version or a revision: texts and numbers in turn; its end precedes all but `~`."""
    pairs = PAIRS.findall(version)
    return (*(((*map(character_key, text), END), int(number or 0)) for text, number in pairs), ((END,), 0))


def character_key(character: str) -> int:
    """Return the sort key of a character: `~` before the end, letters before all others."""
    if character == "~":
        return END - 1
    return ord(character) + (0 if character.isalpha() else 256)


def is_within(version: str, wanted: str) -> bool:
    """Return whether a version, with or without a revision, is of the wanted series or is the wanted release."""
    return bool(re.match(rf"{re.escape(wanted)}([.+-]|$)", version))


def series_in(version: str) -> str:
    """Return the series of a release of Consul, such as 2.0 for 2.0.3-1."""
    return ".".join(version.split(".")[:2])


def newest_within(versions: Iterable[str], wanted: str) -> str:
    """Return the highest of the versions of a series or release; empty if there is none."""
    return max((version for version in versions if is_within(version, wanted)), key=version_key, default="")


def series_between(version: str, wanted: str) -> str:
    """Return the next series on the way if the wanted Consul is more than two series ahead; else an empty text."""
    found = [re.match(r"([12])\.([0-9]+)", each) for each in (version, wanted)]
    places = [(int(each[1]) - 1) * SERIES_OF_CONSUL_1 + int(each[2]) for each in found if each]
    if not all(found) or (step := places[0] + 2) >= places[1]:
        return ""
    return f"1.{step}" if step < SERIES_OF_CONSUL_1 else f"2.{step - SERIES_OF_CONSUL_1}"
