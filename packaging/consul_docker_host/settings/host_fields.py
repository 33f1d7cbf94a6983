"""Give a table of the model a field for each of its host keys that it does not declare itself."""

import functools
import tomllib
from collections.abc import Mapping
from typing import Annotated, Any, Literal

from pydantic import BaseModel, Field, StrictInt, create_model

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings import values as v

# A key of another kind needs a field in model.py.
TYPES = {"path": v.HostFile, "count": Annotated[StrictInt, Field(ge=0, le=99)], "text": v.Text}


@functools.cache
def read_tables(name: str) -> dict[str, Any]:
    """Return the tables of a file in packaging/."""
    return tomllib.loads((ROOT / "packaging" / name).read_text())


def defaults() -> Mapping[str, Any]:
    """Return the tables of settings.toml."""
    return read_tables("settings.toml")


def host_defaults() -> dict[str, Any]:
    """Return the default of each setting that a host key has, by the setting's dotted name."""
    places = (key["setting"].split(".") for key in read_tables("host-keys.toml")["keys"])
    found = {f"{table}.{name}": defaults()[table][name] for table, name in places}
    return {name: tuple(value) if isinstance(value, list) else value for name, value in found.items()}


def with_host_fields[T: BaseModel](model: type[T]) -> type[T]:
    """Return the model of a table, which has the table's name, with the missing fields and their defaults."""
    fields: dict[str, Any] = {}
    for key in read_tables("host-keys.toml")["keys"]:
        table, name = key["setting"].split(".")
        if table == model.__name__.lower() and name not in model.model_fields:
            fields[name] = (_type_of(key), host_defaults()[key["setting"]])
    if not fields:
        return model
    return create_model(model.__name__, __base__=model, __doc__=model.__doc__, __module__=model.__module__, **fields)


def _type_of(key: Mapping[str, Any]) -> Any:
    if key["kind"] == "choice":
        return Literal[tuple(key["choices"])]
    return v.ShellCommand if key["name"].endswith("_COMMAND") else TYPES[key["kind"]]
