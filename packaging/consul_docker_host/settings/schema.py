"""Derive the JSON Schema of a user's settings file, which gives editors completion and a first validation.

It has the keys, types and choices. Formats and rules between keys are left to the builder, so that the schema never
rejects a file that builds.
"""

import re
import typing
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

from pydantic import BaseModel
from pydantic_core import to_jsonable_python

from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.sources import read_toml
from consul_docker_host.settings.spelling import WHOLE_NUMBER, alternatives, choice_spellings
from consul_docker_host.settings.syntax import FLAGS
from consul_docker_host.settings.translations import FORMER_ACCESS

Schema = dict[str, Any]

DRAFT = "http://json-schema.org/draft-07/schema#"
BOUNDS = {"ge": "minimum", "le": "maximum"}
WRITE_ACCESS = 'Deprecated: use access = "open" for "containers", and "read" for "host".'
TABLE = re.compile(r"\[([a-z_.]+)\]\s*(?:#\s*(.*))?")
KEY = re.compile(r"([a-z_]+) = ")
COMMENT = re.compile(r"\s*# ?(.*)")
# A value in quotes may contain a #, so the comment begins behind the last quote or bracket.
TRAILING = re.compile(r"(?:\"[^\"]*\"|\[[^\]]*\]|[^\"#\[])*# (.*)")


def json_schema(defaults: Path) -> dict[str, Any]:
    """Return the JSON Schema of a user's file, with the descriptions and defaults of the file ``defaults``."""
    source = read_toml(defaults)
    comments = read_comments(source.text)
    services = read_example_comments("services", comments.services)
    applications = read_example_comments("applications", comments.applications)
    texts = {
        name: text for each in (services, applications, comments) for name, text in (each.tables | each.keys).items()
    }
    schema = _table(Settings, "", source.tables, texts)
    schema["properties"]["consul"]["properties"]["write_access"] = {
        **_choice(tuple(FORMER_ACCESS)),
        "description": WRITE_ACCESS,
        "deprecated": True,
        "deprecationMessage": WRITE_ACCESS,  # VS Code's own keyword
    }
    return {"$schema": DRAFT, "title": "Settings of consul-docker-host", **schema}


def _table(model: type[BaseModel], home: str, defaults: Mapping[str, Any], texts: Mapping[str, str]) -> Schema:
    """Return the schema of a table; a key is required if neither the file of defaults nor the model has a default."""
    properties, required = {}, []
    for name, field in model.model_fields.items():
        dotted = f"{home}.{name}".lstrip(".")
        schema = properties[name] = _value(field.annotation, dotted, defaults.get(name, {}), texts)
        for mark in field.metadata:
            schema |= {word: getattr(mark, key) for key, word in BOUNDS.items() if hasattr(mark, key)}
        if texts.get(dotted):
            schema["description"] = texts[dotted]
        if name not in defaults and field.is_required():
            required.append(name)
        elif "properties" not in schema:
            schema["default"] = to_jsonable_python(defaults.get(name, field.default))
    closed = {"type": "object", "properties": properties, "additionalProperties": False}
    return closed | ({"required": required} if required else {})


def _value(annotation: Any, dotted: str, default: Any, texts: Mapping[str, str]) -> Schema:
    """Return the schema of a type, with the other spellings that ``spelling`` accepts for it."""
    kind, *others = alternatives(annotation)
    if others:
        return {"anyOf": [_value(each, dotted, default, texts) for each in (kind, *others)]}
    origin, arguments = typing.get_origin(kind), typing.get_args(kind)
    if origin is Literal:
        return _choice(arguments)
    if origin is tuple:
        types = ["array", "string"] if str in alternatives(arguments[0]) else "array"
        return {"type": types, "items": _value(arguments[0], dotted, {}, texts)}
    if origin in {Mapping, dict}:
        return {"type": "object", "additionalProperties": _value(arguments[1], dotted, {}, texts)}
    is_table = isinstance(kind, type) and issubclass(kind, BaseModel)
    return _table(kind, dotted, default, texts) if is_table else _plain(kind)


def _plain(kind: object) -> Schema:
    if kind is bool:
        return {"anyOf": [{"type": "boolean"}, {"type": "integer", "minimum": 0, "maximum": 1}, _words(FLAGS)]}
    if kind is int:
        return {"type": ["integer", "string"], "pattern": f"^{WHOLE_NUMBER}$"}
    return {"type": ["string", "number"]} if kind is str else {}


def _choice(choices: Sequence[object]) -> Schema:
    """Return the choices for completion, and their other spellings."""
    # To pydantic, false and true are the choices 0 and 1.
    flags = [{"type": "boolean"}] if 0 in choices else []
    return {"anyOf": [{"enum": list(choices)}, _words(choice_spellings(tuple(choices))), *flags]}


def _words(words: Iterable[str]) -> Schema:
    """Return the schema of these words in any letter case; the patterns of JSON Schema have no flag for that."""
    patterns = ("".join(f"[{each}{each.upper()}]" if each.isalpha() else each for each in word) for word in words)
    return {"type": "string", "pattern": f"^({'|'.join(patterns)})$"}


@dataclass(kw_only=True)
class Commented:
    """The comments of settings.toml: of each table, and of each key by its dotted name."""

    tables: dict[str, str]
    keys: dict[str, str]
    services: str
    applications: str = ""


def read_comments(text: str) -> Commented:
    """Return the comments; one above several keys belongs to all of them, one behind a key may go on below it."""
    comments = Commented(tables={}, keys={}, services="")
    home, above, last = "", [""], ""
    text, mark, applications = text.partition("# Applications that hosts run")
    comments.applications = f"{mark}{applications}".strip()
    head, mark, services = text.partition("# Services of the host itself")
    comments.services = f"{mark}{services}".strip()
    for line in head.splitlines():
        if match := TABLE.match(line):
            home = match[1]
            comments.tables[home] = match[2] or " ".join(above).strip()
            above, last = [], ""
        elif match := KEY.match(line):
            last = f"{home}.{match[1]}"
            trailing = TRAILING.match(line)
            comments.keys[last] = trailing[1] if trailing else " ".join(above).strip()
            above = above if not trailing else []
        elif line.startswith(" ") and (match := COMMENT.match(line)):
            comments.keys[last] += f" {match[1]}"
        elif match := COMMENT.match(line):
            above = [*above, match[1]] if not last else [match[1]]
            last = ""
        else:
            above, last = [], ""
    return comments


def read_example_comments(name: str, text: str) -> Commented:
    """Return the comments within the example of a list of tables; its first line describes the list."""
    lines = (line.removeprefix("#").removeprefix(" ") for line in text.splitlines())
    example = read_comments("\n".join(re.sub(r"^\[(\[.*?\])\]", r"\1", line) for line in lines))
    example.tables[name] = text.partition("\n")[0].strip("#: ")
    return example
