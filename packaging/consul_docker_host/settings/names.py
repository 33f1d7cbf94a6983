"""Suggest the key that a user meant: our name for one of another file, the right table, or the nearest.

``translations`` has the names that people know from other files.
"""

import difflib
import re
import types
import typing
from collections.abc import Iterator

from pydantic import BaseModel

from consul_docker_host.settings.host_keys import read_host_keys
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.translations import TRANSLATIONS

Location = tuple[str | int, ...]

# A message lists at most this many names; its hint names the file that explains all of them.
FEW = 8


def suggest_key(location: Location, *, is_table: bool = False) -> str:
    """Return what to write instead of the unknown key at ``location``, which with ``is_table`` names a table there."""
    *parents, last = (part for part in location if isinstance(part, str))
    table, key = tuple(parents), last.lower().replace("-", "_")
    fields = list(fields_of(table))
    if key in fields and not is_table:
        return f"unknown key; did you mean {key}?"
    if translated := TRANSLATIONS.get(table, {}).get(key):
        return f"unknown key; {translated}" if translated.startswith(("use ", "write ")) else translated
    if setting := next((each.setting for each in read_host_keys() if each.name == last), ""):
        return f"unknown key; use {setting}; {last} is a key of /etc/default/consul-docker-host on a host"
    homes = [home for home, names in all_tables() if key in names and home != table]
    if homes:
        return f"unknown key here; {_belongs(homes, key)}"
    dotted = {name: ".".join((*home, name)) for home, names in all_tables() for name in names}
    # A likely key of this table, else a likely one of another table, else whatever is nearest here.
    for choices, cutoff in ((fields, 0.8), (list(dotted), 0.8), (fields, 0.5)):
        if near := difflib.get_close_matches(key, choices, n=1, cutoff=cutoff):
            return f"unknown key; did you mean {near[0] if choices is fields else dotted[near[0]]}?"
    return f"unknown key; known here: {', '.join(fields)}" if len(fields) < FEW else "unknown key"


def meant_keys(location: Location, suggestion: str) -> tuple[Location, ...]:
    """Return the keys that a suggestion names: rules about them mean nothing until the unknown key is corrected."""
    table = tuple(part for part in location[:-1] if isinstance(part, str))
    words = set(re.findall(r"[a-z_]+(?:\.[a-z_]+)*", suggestion))
    dotted = {(*home, name) for home, names in all_tables() for name in names}
    absolute = [tuple(word.split(".")) for word in words]
    relative = [(*table, word) for word in words] if "did you mean" in suggestion else []
    moved = [(*home, location[-1]) for home, names in all_tables() if f"[{'.'.join(home)}]" in suggestion]
    return tuple(key for key in (*absolute, *relative, *moved) if len(key) > 1 and key in dotted)


def _belongs(homes: list[tuple[str, ...]], key: str) -> str:
    shown = [_brackets(home) for home in homes]
    if () in homes:
        return f"write {_brackets((key,))} at the top level"
    if len(homes) == 1 and (*homes[0], key) in dict(all_tables()):
        return f"write {_brackets((*homes[0], key))}"
    return f"it is a key of {' and '.join(word for word in shown if word)}"


def _brackets(table: tuple[str, ...]) -> str:
    if not table:
        return ""
    return f"[[{'.'.join(table)}]]" if table[0] in {"services", "applications"} else f"[{'.'.join(table)}]"


def fields_of(table: tuple[str, ...]) -> Iterator[str]:
    """Yield the names of the fields of a table, found through the models' annotations."""
    model: type[BaseModel] = Settings
    for part in table:
        model = table_of(model.model_fields[part].annotation) or model
    yield from model.model_fields


def all_tables() -> Iterator[tuple[tuple[str, ...], tuple[str, ...]]]:
    """Yield each table of the settings with the names of its fields, the top level first."""
    waiting: list[tuple[tuple[str, ...], type[BaseModel]]] = [((), Settings)]
    while waiting:
        home, model = waiting.pop(0)
        yield home, tuple(model.model_fields)
        for name, field in model.model_fields.items():
            inner = table_of(field.annotation)
            if inner:
                waiting.append(((*home, name), inner))


def table_of(annotation: object) -> type[BaseModel] | None:
    """Return the model within an annotation such as ``tuple[Service, ...]``; None where it holds plain values."""
    if isinstance(annotation, type) and not isinstance(annotation, types.GenericAlias):
        return annotation if issubclass(annotation, BaseModel) else None
    inner = (table_of(argument) for argument in typing.get_args(annotation))
    return next((model for model in inner if model), None)
