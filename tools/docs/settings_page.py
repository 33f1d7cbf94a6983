"""Write the reference of the settings: texts and defaults from settings.toml, valid values from the model."""

import re
import tomllib
import typing
from collections.abc import Iterator, Mapping

from annotated_types import Ge, Le
from pydantic import BaseModel
from pydantic.fields import FieldInfo

from consul_docker_host.commands import inventory_keys
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.host_keys import read_host_keys
from consul_docker_host.settings.mistakes import table_of
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.schema import read_comments
from pyinfra_deploy.inventory.data import DEPLOY_KEYS, name_in_inventory
from tools.docs.markdown import block, code, plain, table

# This table takes any key of Consul.
FURTHER = "consul.extra"


def valid_values(field: FieldInfo) -> str:
    """Return which values a field takes, in the notation of TOML; empty where its default or its text says it."""
    annotation = field.annotation
    if typing.get_origin(annotation) is typing.Literal:
        return ", ".join(
            code(f'"{each}"' if isinstance(each, str) else str(each)) for each in typing.get_args(annotation)
        )
    limits = {type(each): each for each in field.metadata}
    if Ge in limits and Le in limits:
        return f"{limits[Ge].ge} to {limits[Le].le}"
    return ""


def describe_settings(work: Workspace) -> str:
    """Return a section for each table of the settings, in which a key has all its names."""
    text = (work.packaging / "settings.toml").read_text()
    comments, defaults = read_comments(text), tomllib.loads(text)
    on_host = {each.setting: each for each in read_host_keys()}
    parts = []
    for home, values in _tables(defaults):
        if home not in comments.tables:  # the value of a key, such as overlay.modes
            continue
        parts.append(f"## [{home}]")
        if home == FURTHER:
            parts += _further_keys(comments.tables[home])
            continue
        rows = []
        for name, field in _model_of(home).model_fields.items():
            dotted = f"{home}.{name}"
            if dotted not in comments.keys:
                continue
            names, meaning = [name], comments.keys[dotted]
            if key := on_host.get(dotted):
                names, meaning = [name, key.name, name_in_inventory(key.name)], key.explanation
            meaning = _with_values(plain(meaning), valid_values(field))
            rows.append(["<br>".join(map(code, names)), code(_toml(values[name])), meaning])
        parts += [plain(comments.tables[home])] if comments.tables[home] else []
        parts.append(table(["key", "default", "meaning"], rows))
    parts += [*_example("applications", comments.applications), *_example("services", comments.services)]
    return "\n\n".join(parts)


def _further_keys(comment: str) -> Iterator[str]:
    """Yield the part on further keys of Consul, with the examples of settings.toml, one a line."""
    text, _, examples = comment.partition("For example:")
    yield plain(text.strip())
    yield block(f"[{FURTHER}]\n" + re.sub(r" (?=[a-z_]+ = \{ )", "\n", examples.strip()), "toml")


def _example(name: str, comment: str) -> Iterator[str]:
    """Yield the part on a list of tables, with the example of settings.toml."""
    lines = [line.removeprefix("#").removeprefix(" ") for line in comment.splitlines()]
    first = next(number for number, line in enumerate(lines) if line.startswith("[["))
    yield f"## [[{name}]]"
    yield plain(" ".join(lines[:first]).strip().rstrip(":")) + "."
    yield block("\n".join(lines[first:]), "toml")


def _with_values(meaning: str, values: str) -> str:
    """Return what a key means, with its valid values in a line of their own."""
    return "<br>".join(filter(None, [meaning, values and f"Values: {values}"]))


def describe_deploy_keys() -> str:
    """Return the table of the inventory's keys that are no settings of a host."""
    rows = [
        [code(name), code(default), plain(meaning)]
        for name, default, meaning in inventory_keys.rows()
        if name in DEPLOY_KEYS
    ]
    return table(["key", "default", "meaning"], rows)


def _tables(tables: Mapping[str, typing.Any], home: str = "") -> Iterator[tuple[str, Mapping[str, typing.Any]]]:
    for name, value in tables.items():
        if isinstance(value, Mapping):
            yield f"{home}{name}", value
            yield from _tables(value, f"{home}{name}.")


def _model_of(home: str) -> type[BaseModel]:
    model: type[BaseModel] = Settings
    for part in home.split("."):
        model = table_of(model.model_fields[part].annotation) or model
    return model


def _toml(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, str):
        return f'"{value}"'
    if isinstance(value, Mapping):
        return "{}"
    return str(value)
