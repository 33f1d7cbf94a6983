"""Accept the usual ways to write a value, by the type of its key: "info" for "INFO", 2 for "2", "a" for ["a"].

A value that could mean two things stays as it is, and the key's validator refuses it.
"""

import re
import types
import typing
from typing import Annotated, Any, Literal

from consul_docker_host.settings.syntax import FLAGS, WrittenFloat

WHOLE_NUMBER = r"[+-]?[0-9]{1,18}"
# Other names of a choice, in lower case.
SYNONYMS = {"warning": "WARN", "err": "ERROR"}


def bare_type(annotation: Any) -> Any:
    """Return a type without its validators."""
    return typing.get_args(annotation)[0] if typing.get_origin(annotation) is Annotated else annotation


def alternatives(annotation: Any) -> tuple[Any, ...]:
    """Return the members of a union without their validators, or the one type that is none."""
    kind = bare_type(annotation)
    is_union = typing.get_origin(kind) in {typing.Union, types.UnionType}
    return tuple(map(bare_type, typing.get_args(kind))) if is_union else (kind,)


def choice_spellings(choices: tuple[object, ...]) -> dict[str, object]:
    """Return the choices by each text that stands for them, in lower case."""
    synonyms = {word: choice for word, choice in SYNONYMS.items() if choice in choices}
    return {str(choice).lower(): choice for choice in choices} | synonyms


def as_text(value: object) -> object:
    """Return a number as the string that the user wrote, and any other value as it is."""
    if isinstance(value, WrittenFloat):
        return value.text
    return str(value) if type(value) is int else value


def as_type(annotation: Any, value: object) -> object:
    """Return the value in the form that the type requires, if it has one meaning there."""
    kind = bare_type(annotation)
    origin, arguments = typing.get_origin(kind), typing.get_args(kind)
    if origin is tuple:
        return _as_list(arguments[0], value)
    if kind is str:
        return as_text(value)
    if kind is bool and isinstance(value, str | int):
        return FLAGS.get(str(value).lower(), value)
    if not isinstance(value, str):
        return value
    if origin is Literal:
        return choice_spellings(arguments).get(value.lower(), value)
    return int(value) if kind is int and re.fullmatch(WHOLE_NUMBER, value) else value


def _as_list(item: Any, value: object) -> object:
    if isinstance(value, list):
        return [as_type(item, each) for each in value]
    # A string with commas or spaces may be one entry or several; cloud auto-join is always one.
    if str in alternatives(item) and isinstance(value, str) and re.fullmatch(r"[^\s,]*|provider=.*", value):
        return [value] if value else []
    return value
