"""The packages that a host keeps for a rollback, and its record of the deploys that have brought them."""

import json
import re
from collections.abc import Iterator
from dataclasses import asdict, fields, replace
from datetime import UTC, datetime
from typing import Any

from pyinfra_deploy.facts import observe, pairs_in
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import package_name
from pyinfra_deploy.record.history import KEPT_ATTEMPTS, KEPT_PACKAGES, History, Release, Result
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.questions import ask_once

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


def read_history() -> History:
    """Return the history of the current host."""
    state = observe("content")
    have = state.package
    first, _, text = state.releases.partition("\n")
    seconds, *files = first.split()
    history = History(
        family=have.family,
        recorded=tuple(releases_in(text, files)),
        partial=have.partial,
        record=state.record,
        data_id=state.data_id,
    )
    if not (have.version or have.other):
        return history
    content = pairs_in(ask_once("content.sh", have.other)) if have.other else state.content
    installed = Release(
        name=have.other or package_name(host_data()),
        version=have.any_version,
        family=have.family,
        time=timestamp(datetime.fromtimestamp(int(seconds), UTC)),
        result=Result.FOUND,
        digest=content.get(have.family, ""),
    )
    return replace(history, installed=installed)
