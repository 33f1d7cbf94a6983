"""Read packaging/testbed/distributions.toml: the distributions that the packages are tested on."""

import json
import sys
import time
import tomllib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT

FILE = ROOT / "packaging" / "testbed" / "distributions.toml"

JOBS_A_NIGHT = 4
DAY_SECONDS = 86400


class Family(StrEnum):
    """The package format that a distribution installs."""

    DEB = "deb"
    RPM = "rpm"


@dataclass(frozen=True, slots=True, kw_only=True)
class Distribution:
    """One distribution.

    ``suite`` is mmdebstrap's name for it (empty: mmdebstrap does not support it), ``image`` the official container
    image. A plain `pytest` tests it if ``is_local``, `--long` also if ``is_long``, and the workflow if ``is_official``,
    from its image and on ``architectures``. ``manager`` is the package manager, if it is not apt or dnf. ``title`` is
    its name for people, with the version at its end; ``has_passed`` says that its short tests have passed. One that
    ``has_ended`` is not supported, and can be tested only while its archive answers.
    """

    name: str
    title: str = ""
    has_passed: bool = False
    has_ended: bool = False
    family: Family
    image: str
    suite: str = ""
    is_local: bool = False
    is_long: bool = False
    is_official: bool = False
    manager: str = ""
    architectures: tuple[str, ...] = ("amd64", "arm64")


def read_distributions(path: Path = FILE) -> tuple[Distribution, ...]:
    """Return all distributions of the file, in its order."""
    distributions = []
    for table in tomllib.loads(path.read_text())["distribution"]:
        try:
            lists = {key: tuple(value) for key, value in table.items() if isinstance(value, list)}
            distributions.append(Distribution(**{**table, **lists, "family": Family(table["family"])}))
        except (KeyError, TypeError, ValueError) as error:
            raise BuildError(f"{path.name}: {table.get('name', table)}: {error}", hint="see the first entry") from error
    return tuple(distributions)


def select(name: str, *, is_long: bool = False) -> tuple[Distribution, ...]:
    """Return the distribution of that name; for an empty name those of the short form, or of the long one."""
    everything = read_distributions()
    if not name:
        return tuple(item for item in everything if item.is_local or (is_long and item.is_long))
    chosen = tuple(item for item in everything if item.name == name)
    if not chosen:
        raise BuildError(
            f"--distro {name}: no such distribution", hint="known: " + ", ".join(d.name for d in everything)
        )
    return chosen


def workflow_matrix() -> dict[str, list[dict[str, str]]]:
    """Return the matrix of the workflow: one job for each official distribution and architecture."""
    runners = {"amd64": "ubuntu-24.04", "arm64": "ubuntu-24.04-arm"}
    return {
        "include": [
            {"distro": distribution.name, "architecture": architecture, "runner": runners[architecture]}
            for distribution in read_distributions()
            if distribution.is_official
            for architecture in distribution.architectures
        ]
    }


def nightly_matrix(day: int) -> dict[str, list[dict[str, str]]]:
    """Return the jobs whose turn it is on a day; the next day has the following ones."""
    jobs = workflow_matrix()["include"]
    return {"include": [jobs[(day * JOBS_A_NIGHT + turn) % len(jobs)] for turn in range(JOBS_A_NIGHT)]}


def titles(distributions: Iterable[Distribution]) -> str:
    """Return the names of distributions for people: Debian 12, 13; Fedora 44."""
    versions: dict[str, list[str]] = {}
    for distribution in distributions:
        name, _, version = distribution.title.rpartition(" ")
        versions.setdefault(name, []).append(version)
    return "; ".join(f"{name} {', '.join(sorted(numbers, key=number))}" for name, numbers in versions.items())


def number(version: str) -> tuple[int, ...]:
    """Return a version as numbers, for the order of versions."""
    return tuple(int(part) for part in version.split("."))


def platform_rows(distributions: Sequence[Distribution]) -> list[tuple[str, str]]:
    """Return the rows of the table of platforms: systems, and what ran on them."""
    shown = [each for each in distributions if each.title and not each.has_ended]
    rows = {
        "`./inv test --all` and `--long`, most scenarios on one system": [each for each in shown if each.has_passed],
        "in the workflow `20-distributions.yml`, but not run": [each for each in shown if not each.has_passed],
        "not supported: past its end of life": [each for each in distributions if each.title and each.has_ended],
    }
    return [(titles(systems), state) for state, systems in rows.items() if systems]


if __name__ == "__main__":
    today = int(time.time() // DAY_SECONDS)
    print(json.dumps(nightly_matrix(today) if sys.argv[1:] == ["tonight"] else workflow_matrix()))
