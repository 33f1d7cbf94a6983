"""Load the settings of a build: a commented TOML file with every default, and the user's file that overrides keys.

Only this module reads these files. It reports every mistake in them with file, line, key, value and remedy, and
translates the keys of earlier versions.
"""

import copy
import functools
import itertools
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter, ValidationError

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import warn
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.files import missing_files
from consul_docker_host.settings.mistakes import key_location, meant_keys, mistake_reason
from consul_docker_host.settings.model import Fault, Registrator, Service, Settings, Table
from consul_docker_host.settings.sources import SINGLE_KEYS, Source, default_of, explained, merge, read_toml
from consul_docker_host.settings.syntax import Location, find_lines
from consul_docker_host.settings.translations import FORMER_ACCESS

CONSULS_SERVICE = "service"
# A report has at most this many lines of this length, because the wrong file has mistakes without end.
MOST_MISTAKES = 100
LONGEST_LINE = 600
# Yields the faults of the files that settings name.
FileCheck = Callable[[Settings], Iterator[Fault]]
IMAGE_ONLY = ("image", "resync", "ttl", "ttl_refresh", "deregister")


@dataclass(frozen=True, slots=True, kw_only=True)
class Mistake:
    """One mistake: its location, the reason, and the keys that the broken rule compares, its own first."""

    location: Location
    reason: str
    keys: tuple[Location, ...]


def load_settings(defaults: Path, *overrides: Path | Source, check_files: FileCheck | None = None) -> Settings:
    """Return the settings of ``defaults`` with the keys of ``overrides`` in place; of these, the last one wins.

    Every mistake is collected into one BuildError, one per line: ``file:line: key: reason``. ``check_files`` adds the
    faults of the files that the settings name.
    """
    base = read_toml(defaults)
    own, merged = [], dict(base.tables)
    for each in overrides:
        source, merged = _apply(_translate_write_access(read_toml(each) if isinstance(each, Path) else each), merged)
        own.append(source)
    settings, mistakes = _validate(_translate_empty_selection(merged, own), base.tables)
    if settings:
        wrong = [key for mistake in mistakes for key in mistake.keys]
        of_files = (_mistake((), fault) for fault in check_files(settings)) if check_files else ()
        broken = [*broken_rules(settings), *of_files]
        mistakes += [mistake for mistake in broken if not _depends_on(mistake, wrong)]
    if settings is None or mistakes:
        lines = _lines(mistakes[:MOST_MISTAKES], base, own)
        number = f"more than {MOST_MISTAKES}" if len(mistakes) > MOST_MISTAKES else len(lines)
        count = f"{number} mistake{'' if number == 1 else 's'}"
        raise BuildError("\n".join(lines), hint=f"{count}; {explained(f'{defaults} explains every key')}")
    _warn_without_effect(settings.registrator, base, own)
    return settings


def load_values(defaults: Path, *overrides: Path) -> Settings:
    """Return the settings with valid values. The rules between keys are not checked, because a build may --set some."""
    base, own = read_toml(defaults), [_translate_write_access(read_toml(each)) for each in overrides]
    merged = functools.reduce(merge, (each.tables for each in own), dict(base.tables))
    settings, mistakes = _validate(_translate_empty_selection(merged, own), base.tables)
    if settings is None or mistakes:
        raise BuildError("\n".join(_lines(mistakes[:MOST_MISTAKES], base, own)), hint=explained())
    return settings


def project_settings(work: Workspace, *overrides: Path | Source) -> Settings:
    """Return the default settings, with the keys of ``overrides`` in place."""
    check = functools.partial(missing_files, root=work.project)
    return load_settings(work.packaging / "settings.toml", *overrides, check_files=check)


def _apply(source: Source, tables: Mapping[str, Any]) -> tuple[Source, dict[str, Any]]:
    """Return the source, and the tables with its keys in place.

    --set selects an application by its name. The returned source has the index instead, as a mistake's location does.
    """
    named, entries = source.tables.get("applications"), tables.get("applications", [])
    if source.name != SINGLE_KEYS or not isinstance(named, Mapping) or not isinstance(entries, list):
        return source, merge(tables, source.tables)
    names = [str(each.get("name")) if isinstance(each, Mapping) else "" for each in entries]
    for name, keys in named.items():
        if name not in names or not isinstance(keys, Mapping):
            known = ", ".join(names) or "none"
            raise BuildError(
                f"{SINGLE_KEYS}: applications.{name}: names no key of an application; the settings have {known}",
                hint=f"write {SINGLE_KEYS} applications.NAME.variables.VARIABLE=VALUE",
            )
    changes = {names.index(name): keys for name, keys in named.items()}
    entries = [merge(each, changes[index]) if index in changes else each for index, each in enumerate(entries)]
    merged = merge(tables, {**source.tables, "applications": entries})
    return replace(source, tables={**source.tables, "applications": changes}), merged


def _validate(merged: dict[str, Any], defaults: Mapping[str, Any]) -> tuple[Settings | None, list[Mistake]]:
    """Return the settings and the mistakes in single values; defaults replace them so that rules can still be checked.

    Return no settings if the defaults themselves are wrong.
    """
    try:
        return Settings.model_validate(merged), []
    except ValidationError as error:
        details = error.errors()[: MOST_MISTAKES + 1]
    mistakes = []
    for detail in details:
        location, reason = key_location(detail["loc"]), mistake_reason(detail)
        meant = meant_keys(location, reason) if detail["type"] == "extra_forbidden" else ()
        mistakes.append(Mistake(location=location, reason=reason, keys=(location, *meant)))
    mistakes += _service_mistakes(merged.get(CONSULS_SERVICE))
    repaired = copy.deepcopy(merged)
    for mistake in mistakes:
        _replace(repaired, mistake.location, defaults)
    try:
        return Settings.model_validate(repaired), mistakes
    except ValidationError:
        return None, mistakes


def _service_mistakes(tables: object) -> Iterator[Mistake]:
    """Yield the mistakes in tables that have Consul's own heading, [[service]], instead of ours."""
    if not isinstance(tables, list):
        return
    try:
        TypeAdapter(tuple[Service, ...]).validate_python(tables)
    except ValidationError as error:
        for detail in error.errors()[:MOST_MISTAKES]:
            reason = mistake_reason({**detail, "loc": ("services", *detail["loc"])})
            location = (CONSULS_SERVICE, *key_location(detail["loc"]))
            yield Mistake(location=location, reason=reason, keys=(location,))


def _replace(tables: dict[str, Any], location: Location, defaults: Mapping[str, Any]) -> None:
    """Replace a wrong value by its default, and remove an unknown key."""
    match location:
        case ["services" | "applications" as name]:
            tables[name] = []
        case ["services", *_]:
            _replace_in_services(tables, location)
        case ["applications", *_]:
            _replace_in_applications(tables, location)
        case _:
            _replace_by_default(tables, location, defaults)


def _replace_by_default(tables: dict[str, Any], location: Location, defaults: Mapping[str, Any]) -> None:
    # An item of a list is replaced with its list.
    *parents, key = itertools.takewhile(lambda part: isinstance(part, str), location)
    node, default = tables, defaults
    for part in parents:
        node, default = node[str(part)], default.get(str(part), {})
    if key in default:
        node[str(key)] = copy.deepcopy(default[str(key)])
    else:
        node.pop(str(key), None)


def _replace_in_services(tables: dict[str, Any], location: Location) -> None:
    """Remove a wrong value of a service; its name, which has no default, becomes one that no rule refers to."""
    _, index, *keys = location
    if not keys:
        tables["services"][index] = {"name": f"service-{index}"}
    elif keys[0] == "name":
        tables["services"][index]["name"] = f"service-{index}"
    elif keys[0] == "checks" and len(keys) > 2:
        checks = tables["services"][index].get("checks", {})
        if checks:
            checks[keys[1]].pop(keys[2], None)
    else:
        tables["services"][index].pop(keys[0], None)


def _replace_in_applications(tables: dict[str, Any], location: Location) -> None:
    """Remove a wrong value of an application; a key without a default gets a placeholder."""
    entries, index = tables["applications"], location[1]
    kept = {key: value for key, value in entries[index].items() if key != location[2]} if location[2:] else {}
    entries[index] = {"name": f"application-{index}", "directory": ""} | kept


def broken_rules(table: Table, home: Location = ()) -> Iterator[Mistake]:
    """Yield the broken rules between keys of a table, and of the tables within it."""
    for fault in table.faults():
        yield _mistake(home, fault)
    for name, value in table:
        if isinstance(value, Table):
            yield from broken_rules(value, (*home, name))
        elif isinstance(value, tuple):
            for index, item in enumerate(value):
                if isinstance(item, Table):
                    yield from broken_rules(item, (*home, name, index))


def _mistake(home: Location, fault: Fault) -> Mistake:
    keys = tuple((*home, *_parts(key)) for key in (fault.key, *fault.others))
    return Mistake(location=keys[0], reason=fault.reason, keys=keys)


def _parts(key: str) -> Iterator[str | int]:
    yield from (int(part) if part.isdecimal() else part for part in key.split(".") if part)


def _depends_on(mistake: Mistake, wrong: Sequence[Location]) -> bool:
    """Return whether a rule compares a value that is wrong itself, so that its result means nothing yet."""
    pairs = itertools.product(mistake.keys, wrong)
    return any(key[: len(other)] == other or other[: len(key)] == key for key, other in pairs)


def _lines(mistakes: Sequence[Mistake], base: Source, own: Sequence[Source]) -> list[str]:
    """Return one line per mistake, in the order of the sources, the defaults last."""
    placed = []
    sources = (*own, base)
    lines = [_key_lines(source) for source in sources]
    for mistake in mistakes:
        index, line = _position(mistake, lines)
        position = f"{sources[index].name}:{line}" if line else sources[index].name
        placed.append((index, line, f"{position}: {_dotted(mistake.location)}: {mistake.reason}"))
    return list(dict.fromkeys(_shortened(text) for _, _, text in sorted(placed)))


def _shortened(line: str) -> str:
    """Return a line without the middle of a very long value; the remedy is at its end."""
    half = LONGEST_LINE // 2
    return line if len(line) <= LONGEST_LINE else f"{line[:half]}...{line[-half:]}"


def _key_lines(source: Source) -> Mapping[Location, int]:
    """Return the line of each key of a source; 0 for one without lines."""
    return find_lines(source.text) if source.text else dict.fromkeys(_locations(source.tables), 0)


def _locations(value: object) -> Iterator[Location]:
    items = value.items() if isinstance(value, Mapping) else enumerate(value) if isinstance(value, list) else ()
    for key, inner in items:
        yield (key,)
        yield from ((key, *below) for below in _locations(inner))


def _position(mistake: Mistake, lines: Sequence[Mapping[Location, int]]) -> tuple[int, int]:
    """Return the source and the line to change: where the user sets one of the keys, else where the default is.

    ``lines`` has the positions of the user's sources and, last, those of the defaults.
    """
    above = [mistake.location[:depth] for depth in range(len(mistake.location) - 1, 0, -1)]
    # The defaults have no services or applications: what is missing in one is missing in the user's file.
    is_entry = mistake.location[0] in {"services", "applications", CONSULS_SERVICE}
    *own, base = range(len(lines))
    # The last source that sets a key has the value that counts.
    for indices, keys in (
        (own[::-1], [*mistake.keys, *(above if is_entry else [])]),
        ([base], [*mistake.keys, *above]),
    ):
        for key, index in itertools.product(keys, indices):
            if key in lines[index]:
                return index, lines[index][key]
    return base, 0


def _dotted(location: Location) -> str:
    # Lists count from 1, as a reader does.
    parts = (str(part + 1) if isinstance(part, int) else part for part in location)
    # A key's control characters must not reach the terminal, and an empty key must be visible.
    return ".".join(part if part and part.isprintable() else repr(part) for part in parts)


def _translate_write_access(source: Source) -> Source:
    """Return the source with consul.access in place of consul.write_access."""
    value = default_of(source.tables, ("consul", "write_access"))
    if value is None:
        return source
    where = _place_of(source, "consul", "write_access")
    access = FORMER_ACCESS.get(str(value).lower())
    if not access:
        hint = 'write consul.access = "open" for containers, or "read" for host'
        raise BuildError(f"{where}: {value!r} is neither containers nor host", hint=hint)
    consul = {key: each for key, each in source.tables["consul"].items() if key != "write_access"}
    if str(consul.setdefault("access", access)).lower() != access:
        reason = f"{value!r} contradicts consul.access = {consul['access']!r}"
        raise BuildError(f"{where}: {reason}", hint="remove consul.write_access")
    warn(f'{where}: is deprecated; use consul.access = "{access}"')
    return replace(source, tables={**source.tables, "consul": consul})


def _translate_empty_selection(merged: dict[str, Any], own: Sequence[Source]) -> dict[str, Any]:
    """Return the tables with "none" for a user's own empty docker.applications, which selects no application."""
    key = ("docker", "applications")
    sources = [source for source in own if default_of(source.tables, key) is not None]
    if not (sources and merged.get("applications") and default_of(merged, key) == []):
        return merged
    warn(f'{_place_of(sources[-1], *key)}: [] selects no application; write ["none"], or remove the key')
    return merge(merged, {"docker": {"applications": ["none"]}})


def _warn_without_effect(registrator: Registrator, defaults: Source, own: Sequence[Source]) -> None:
    """Warn about each changed key that only Registrator's image reads, if the built-in registrar runs instead."""
    if not registrator.enabled or registrator.engine != "native":
        return
    for key in IMAGE_ONLY:
        sources = [source for source in own if key in source.tables.get("registrator", {})]
        if sources and getattr(registrator, key) != defaults.tables["registrator"][key]:
            where = _place_of(sources[-1], "registrator", key)
            warn(f'{where}: has no effect on the built-in registrar; remove it, or set registrator.engine = "image"')


def _place_of(source: Source, *key: str) -> str:
    return f"{source.place(*key)}: {'.'.join(key)}"


def effective_lines(work: Workspace, sources: Sequence[Source]) -> Iterator[str]:
    """Yield `KEY = VALUE  # SOURCE` for each key, with the value as JSON; raise BuildError for mistakes."""
    defaults = dict(_values(project_settings(work).model_dump(mode="json")))
    for key, value in _values(project_settings(work, *sources).model_dump(mode="json")):
        names = [source.name for source in sources if default_of(source.tables, key) is not None]
        origin = names[-1] if names else "default" if defaults.get(key) == value else "follows from another key"
        yield f"{'.'.join(map(_written, key))} = {json.dumps(value, ensure_ascii=False)}  # {origin}"


def _values(table: Mapping[str, Any], above: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    for name, value in table.items():
        if isinstance(value, Mapping) and value:
            yield from _values(value, (*above, name))
        else:
            yield (*above, name), value


def _written(name: str) -> str:
    return name if name.isidentifier() else json.dumps(name, ensure_ascii=False)
