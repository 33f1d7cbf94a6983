"""Translate pydantic's errors: each becomes a sentence with the wrong value and its remedy.

For an unknown key, the remedy is our name for one of another file, the right table, or the nearest key.
"""

import difflib
import json
import re
import types
import typing
from collections.abc import Iterator, Mapping, Sequence

from pydantic import BaseModel
from pydantic.fields import FieldInfo
from pydantic_core import ErrorDetails

from consul_docker_host.settings.host_keys import read_host_keys
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.syntax import Location
from consul_docker_host.settings.translations import ACL, TRANSLATIONS

# A value is shown so that it can be recognised, and is cut to this length.
LONGEST = 60
# By pydantic's name of the error.
REASONS = {
    "missing": "is missing",
    "value_error": "{context[error]}",
    "literal_error": "{value} is not valid; use {context[expected]}",
    "string_type": "must be a string in quotes, not {value}",
    "int_type": "{value} is not a whole number",
    "bool_type": "{value} is not true or false",
}
# A message lists at most this many names; its hint names the file that explains all of them.
FEW = 8


def mistake_reason(detail: ErrorDetails) -> str:
    """Return the reason and the remedy for one of pydantic's errors."""
    error_type, value, location = detail["type"], detail["input"], key_location(detail["loc"])
    context = detail.get("ctx", {})
    match error_type:
        case "extra_forbidden":
            # The value is not shown: it may be a key or a token.
            return suggest_key(location)
        case "literal_error" if location == ("consul", "acl") and isinstance(value, Mapping):
            return f"is a table, as in Consul's own files; {ACL}, and consul.agent_token_file for the agent's token"
        case "tuple_type" | "list_type":
            return _list_reason(value, location)
        case "model_type" | "model_attributes_type" | "dict_type":
            return _table_reason(value, location)
        case "greater_than_equal" | "less_than_equal":
            return _range_reason(value, location)
    return REASONS.get(error_type, "{value}: {message}").format(
        value=shown(value), message=detail["msg"], context=context
    )


def key_location(location: Sequence[int | str]) -> Location:
    """Return the location of the key, without pydantic's own mark for a mapping's key."""
    return tuple(part for part in location if part != "[key]")


def shown(value: object) -> str:
    """Return a value in TOML's notation, shortened and without control characters."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, Mapping):
        return "a table"
    if isinstance(value, list):
        return "a list"
    text = repr(value) if isinstance(value, str | int | float) else str(value)
    return text if len(text) <= LONGEST else f"{text[:LONGEST]}..."


def _list_reason(value: object, location: Location) -> str:
    name = ".".join(str(part) for part in location if isinstance(part, str))
    if table_of(_field(location).annotation):
        return f"must be a list of tables, not {shown(value)}; write [[{name}]], in double brackets, for each entry"
    if isinstance(value, str):
        entries = json.dumps(re.findall(r"[^\s,]+", value))
        return f"{shown(value)} is a string; write a list, with each entry in quotes: {entries}"
    return f"must be a list in [ ], not {shown(value)}"


def _table_reason(value: object, location: Location) -> str:
    name = ".".join(str(part) for part in location if isinstance(part, str))
    # "image" is a table, and also a key of other tables.
    if isinstance(value, str) and any(home and name in keys for home, keys in all_tables()):
        return suggest_key(location, is_table=True)
    if isinstance(location[-1], str) and table_of(_field(location).annotation):
        return f"must be a table, not {shown(value)}; write [{name}] in a line of its own, and its keys below it"
    return f"must be a table in {{ }}, not {shown(value)}"


def _field(location: Location) -> FieldInfo:
    """Return the field at the location, which the models have."""
    *table, name = (part for part in location if isinstance(part, str))
    return fields_of(table)[name]


def _range_reason(value: object, location: Location) -> str:
    # pydantic reports the bound that is broken; a reader wants to know both.
    marks = _field(location).metadata
    low = next(mark.ge for mark in marks if hasattr(mark, "ge"))
    high = next(mark.le for mark in marks if hasattr(mark, "le"))
    return f"{shown(value)} is out of range; it must be between {low} and {high}"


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


def fields_of(table: Sequence[str]) -> Mapping[str, FieldInfo]:
    """Return the fields of a table by name, found through the models' annotations."""
    model: type[BaseModel] = Settings
    for part in table:
        model = table_of(model.model_fields[part].annotation) or model
    return model.model_fields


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
