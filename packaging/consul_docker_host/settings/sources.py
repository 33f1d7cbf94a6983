"""Read the user's settings: files in rising order of precedence, then single keys, and the version of the packages.

This module has no heavy imports, because a build that is up to date reads the same texts to find that out.
"""

import functools
import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.core.checkout import tagged_version
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.incomplete import refuse_incomplete
from consul_docker_host.core.invocation import command
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.metadata import without_query
from consul_docker_host.settings.syntax import (
    check_structure,
    decode,
    explain_syntax,
    find_lines,
    load_toml,
    read_limited,
)

STANDARD_INPUT = "-"
SINGLE_KEYS = "--set"
FROM_GIT = "git"
PROJECT_FILE = "cdh.toml"
VERSION_KEY = "package.version"
EXPLAINED = "packaging/settings.toml explains every key"


@dataclass(frozen=True, slots=True, kw_only=True)
class Source:
    """Settings as read: the name for messages, the text (empty if there are no lines to refer to) and the tables."""

    name: str
    text: str
    tables: Mapping[str, Any]

    def place(self, *key: str | int) -> str:
        """Return FILE:LINE of a key, or only the name if it has no line."""
        line = find_lines(self.text).get(key)
        return f"{self.name}:{line}" if line else self.name


@dataclass(frozen=True, kw_only=True)
class Given:
    """What the user gives on the command line: files, KEY=VALUE pairs, and the version of the packages.

    ``found`` is the project's cdh.toml, which all of them override. Standard input and pipes can be read only once,
    so ``sources`` remembers what it has read.
    """

    files: tuple[str, ...] = ()
    pairs: tuple[str, ...] = ()
    version: str = ""
    found: str = ""

    @functools.cached_property
    def sources(self) -> tuple[Source, ...]:
        """The sources in rising order of precedence; one BuildError has the mistakes of all that cannot be read."""
        mistakes, read = Mistakes(), []
        if self.found:
            with mistakes.collected():
                read.append(read_toml(Path(self.found)))
        for name in self.files:
            with mistakes.collected():
                read.append(read_given_file(name))
        with mistakes.collected():
            pairs = (*self.pairs, *self._version_pair())
            read += [Source(name=SINGLE_KEYS, text="", tables=tables_of(pairs))] if pairs else []
        mistakes.refuse()
        return tuple(read)

    def _version_pair(self) -> Iterator[str]:
        if self.version:
            version = tagged_version(Workspace().project) if self.version == FROM_GIT else self.version
            yield f"{VERSION_KEY}={version}"

    @property
    def summary(self) -> str:
        """The options that the settings come from, as typed but for a URL's signature; else "the defaults"."""
        words = [Path(self.found).name] if self.found else []
        words += [f"--settings {name}" for name in self.files]
        words += [f"{SINGLE_KEYS} {without_query(pair)}" for pair in self.pairs]
        words += [f"--version {self.version}"] if self.version else []
        return " ".join(words) or "the defaults"


NOTHING_GIVEN = Given()


def project_file() -> str:
    """Return the path of cdh.toml from the working directory; empty if the project has none, and in a checkout."""
    own = Workspace().own
    return os.path.relpath(own / PROJECT_FILE) if own and os.path.lexists(own / PROJECT_FILE) else ""


def explained(in_checkout: str = EXPLAINED) -> str:
    """Return the hint at what explains every key; a user's project has no packaging/settings.toml."""
    return f"`{command()} settings` explains every key" if Workspace().own else in_checkout


def read_given_file(name: str) -> Source:
    """Return the settings file that --settings names; ``-`` is standard input."""
    hint = f"give a TOML file; {explained()}"
    if not name:
        raise BuildError("--settings: is empty (a variable without a value?)", hint=hint)
    if name == STANDARD_INPUT:
        source = parse_toml("standard input", read_limited("standard input", sys.stdin.buffer))
    elif Path(name).is_dir():
        raise BuildError(f"--settings {name}: is a directory", hint=hint)
    elif not Path(name).exists():
        refuse_incomplete(Path(name), f"--settings {name}")
        raise BuildError(f"--settings {name}: no such file", hint=hint)
    else:
        source = read_toml(Path(name))
    if not source.text.strip():
        # A command whose output is used may have failed.
        raise BuildError(f"--settings {name}: has no text", hint=hint)
    return source


def read_toml(path: Path) -> Source:
    """Read one settings file; a file that cannot be read or is not TOML raises BuildError with file and line."""
    try:
        with path.open("rb") as stream:
            content = read_limited(str(path), stream)
    except OSError as error:
        raise BuildError(f"{path}: {error.strerror}", hint="give a readable TOML file to --settings") from error
    try:
        return parse_toml(str(path), content)
    except BuildError:
        refuse_incomplete(path, str(path))
        raise


def parse_toml(name: str, content: bytes) -> Source:
    """Return the source with this content; BuildError names the line of a mistake."""
    text = decode(name, content)
    check_structure(name, text)
    try:
        return Source(name=name, text=text, tables=load_toml(text))
    except ValueError as error:
        raise explain_syntax(name, text, error) from error


def merge(defaults: Mapping[str, Any], override: Mapping[str, Any]) -> dict[str, Any]:
    """Return the defaults with the override's keys in place; tables merge, lists and values are replaced."""
    merged = dict(defaults)
    for key, value in override.items():
        default = merged.get(key)
        merged[key] = merge(default, value) if isinstance(default, Mapping) and isinstance(value, Mapping) else value
    return merged


def tables_of(pairs: Sequence[str]) -> dict[str, Any]:
    """Return the tables that KEY=VALUE pairs describe; of a key that is given twice, the last value counts."""
    defaults = read_toml(Workspace().packaging / "settings.toml").tables
    tables: dict[str, Any] = {}
    mistakes = Mistakes()
    for pair in pairs:
        key, equals, text = pair.partition("=")
        with mistakes.collected():
            if not equals or not all(key.split(".")):
                hint = f"write KEY=VALUE, such as consul.datacenter=eu-1; {explained()}"
                raise BuildError(f"{SINGLE_KEYS} {without_query(pair)}: has no {'key' if equals else '='}", hint=hint)
            nested = f"{'.' * key.count('.')}={text}"
            check_structure(f"{SINGLE_KEYS} {key[:60]}", nested, has_lines=False)
            is_variable = re.fullmatch(r"applications\.[^.]+\.variables\..+", key)
            value: Any = value_of(text.strip(), "" if is_variable else default_of(defaults, key.split(".")))
            for part in reversed(key.split(".")):
                value = {part: value}
            tables = merge(tables, value)
    mistakes.refuse()
    return tables


def default_of(defaults: Mapping[str, Any], key: Sequence[str]) -> Any:
    """Return the default of a dotted key; None if it has none."""
    value: Any = defaults
    for part in key:
        value = value.get(part) if isinstance(value, Mapping) else None
    return value


def value_of(text: str, default: Any) -> Any:
    """Return a value in TOML's notation; a string may lack its quotes, and a list with one entry its brackets.

    ``default`` decides for a text that would also be a number or true, such as a version.
    """
    try:
        value = load_toml(f"value = {text}")["value"]
    except ValueError:
        value = text
    if isinstance(default, str) and not isinstance(value, str):
        return text
    return [value] if isinstance(default, list) and not isinstance(value, list) else value
