"""The packages that a host keeps for a rollback, and its record of the deploys that have brought them."""

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import asdict, fields, replace
from datetime import UTC, datetime
from typing import Any

from pyinfra.api.facts import FactBase

from pyinfra_deploy import operations
from pyinfra_deploy.facts import Content, InstalledPackage
from pyinfra_deploy.inventory.data import package_name
from pyinfra_deploy.record.history import KEPT_ATTEMPTS, KEPT_PACKAGES, History, Release, Result
from pyinfra_deploy.record.revision import record_in
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.comparison import Question, ask_at_once, known
from pyinfra_deploy.remote.repository import NAME

DIRECTORY = f"/var/lib/{NAME}-releases"
RECORD = f"{DIRECTORY}/revision.json"
# Like the data, and unlike DIRECTORY, it outlasts a removal.
DATA_ID = f"/var/lib/{NAME}-data-id"
FILE = re.compile(r"[0-9a-f]{64}\.(deb|rpm)")


def pruned(releases: tuple[Release, ...], installed: Release | None) -> tuple[Release, ...]:
    """Return what a host keeps. Only a package that has served pushes out another one that has."""
    served: list[Release] = []
    for each in reversed(releases):
        if each.result is Result.SERVED and not any(map(each.is_same, served)):
            served.append(each)
    kept = served[:KEPT_PACKAGES]
    kept += [each for each in releases if each.is_same(installed)][-1:]
    kept += [each for each in releases[-KEPT_PACKAGES:] if each.result is Result.UNFINISHED]
    # A package that somebody has installed again by hand has its file in an earlier entry.
    for found in [each for each in kept if not each.file]:
        kept += [each for each in releases if each.file and each.is_same(found)][-1:]
    files = {each.file for each in kept}
    remembered = (each for each in releases if each in kept or each in releases[-KEPT_ATTEMPTS:])
    return tuple(each if each.file in files else replace(each, file="") for each in remembered)


def as_text(releases: tuple[Release, ...]) -> str:
    """Return the content of a host's history.json."""
    return json.dumps({"version": 1, "releases": [asdict(each) for each in releases]}, indent=2) + "\n"


def releases_in(text: str, files: list[str]) -> Iterator[Release]:
    """Yield the entries of a history.json; a damaged file has none, and an entry loses a file that is gone."""
    try:
        entries = [_release_of(each) for each in json.loads(text)["releases"]]
    except ValueError, TypeError, KeyError, AttributeError:
        return
    for each in entries:
        yield each if each.file in files and FILE.fullmatch(each.file) else replace(each, file="")


def _release_of(entry: dict[str, Any]) -> Release:
    given = {each.name: entry[each.name] for each in fields(Release) if each.name in entry}
    texts = {key: script.one_line(value) for key, value in given.items() if key not in {"is_rollback", "applications"}}
    given.update(texts, result=Result(entry["result"]))
    return Release(**given)


def timestamp(moment: datetime) -> str:
    """Return a time as the record has it; such texts sort as the times do."""
    return moment.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


class KeptReleases(FactBase[tuple[str, tuple[Release, ...]]]):
    """When the host's package was installed, and the entries of its record."""

    def command(self) -> str:
        """Print the time, the names of the kept files, and the record."""
        return script.command("releases-read.sh", DIRECTORY)

    def process(self, output: list[str]) -> tuple[str, tuple[Release, ...]]:
        """Return the parsed lines."""
        seconds, *files = output[0].split()
        return timestamp(datetime.fromtimestamp(int(seconds), UTC)), tuple(releases_in("\n".join(output[1:]), files))

    @staticmethod
    def default() -> tuple[str, tuple[Release, ...]]:
        """Return the value for a host that prints nothing."""
        return "", ()


class _Text(FactBase[str]):
    """The text of a file."""

    def command(self, path: str) -> str:
        """Print the file."""
        return script.command("settings-read.sh", path)

    default = str  # for a missing file


def history_questions(data: Mapping[str, Any]) -> list[Question]:
    """Return what read_history asks."""
    name = package_name(data)
    installed: Question = InstalledPackage, {"manager": data["cdh_manager"], "package": name}
    return [
        installed,
        (Content, {"package": name}),
        (KeptReleases, {}),
        *((_Text, {"path": path}) for path in (RECORD, DATA_ID)),
    ]


def read_history(data: Mapping[str, Any]) -> History:
    """Return the history of the current host."""
    name = package_name(data)
    ask_at_once(history_questions(data))
    have = operations.installed(data["cdh_manager"], name)
    time, recorded = known(KeptReleases)
    history = History(
        family=have.family,
        recorded=recorded,
        partial=have.partial,
        record=record_in(known(_Text, path=RECORD)),
        data_id=script.one_line(known(_Text, path=DATA_ID)),
    )
    if not (have.version or have.other):
        return history
    installed = Release(
        name=script.one_line(have.other or name),
        version=script.one_line(have.version or have.other_version),
        family=have.family,
        time=time,
        result=Result.FOUND,
        digest=known(Content, package=have.other or name).get(have.family, ""),
    )
    return replace(history, installed=installed)
