"""Read TOML, and explain why a text is not TOML with its line and key."""

import json
import re
import tomllib
from typing import Any

from consul_docker_host.core.errors import BuildError

# The words that people write for true and false, in lower case.
FLAGS = {**dict.fromkeys(("true", "yes", "on", "1"), True), **dict.fromkeys(("false", "no", "off", "0"), False)}
# A key or the header of a table. The value is not shown, because it may be a secret.
KEY = re.compile(r"\s*+(\[++[\w. \"'-]{1,200}+\]*+|[\w.\"'-]{1,200}+)\s*+(?:[=:#].*)?")
REMEDY = (
    'write KEY = VALUE once below its [TABLE], with strings in straight quotes ("), lists in [ ], and true or false'
)


class WrittenFloat(float):
    """A number that remembers how it was written, because version = 1.10 is not version = 1.1."""

    text: str

    def __init__(self, text: str) -> None:
        self.text = text


def load_toml(text: str) -> dict[str, Any]:
    """Return the tables of a TOML text; raise ValueError for another."""
    return tomllib.loads(text, parse_float=WrittenFloat)


def decode(name: str, content: bytes) -> str:
    """Return the text of a file in UTF-8 or UTF-16, with line feeds as line ends."""
    try:
        text = content.decode(json.detect_encoding(content))
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        raise BuildError(f"{name}:{line}: is not UTF-8 text (byte {error.start})", hint="save it as UTF-8") from error
    if "\0" in text:
        line = text.count("\n", 0, text.index("\0")) + 1
        raise BuildError(f"{name}:{line}: has NUL bytes, as UTF-16 and binary files do", hint="save it as UTF-8")
    return re.sub(r"\r\n?", "\n", text)


def explain_syntax(name: str, text: str, error: Exception) -> BuildError:
    """Return tomllib's error about the text of the file ``name`` as one for the user."""
    if not isinstance(error, tomllib.TOMLDecodeError):
        return BuildError(f"{name}: {error}", hint=REMEDY)
    number = min(error.lineno, text.rstrip().count("\n") + 1)
    key = KEY.fullmatch(text.split("\n")[number - 1])
    place = f"{name}:{number}: {f'{key[1]}: ' if key else ''}"
    return BuildError(f"{place}is not TOML: {error.msg} (column {error.colno})", hint=REMEDY)
