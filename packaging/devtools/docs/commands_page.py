"""Write the reference of the commands: those of a host from its own program, the tasks from their options."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from devtools.docs.markdown import block, code, help_text, page, table

INTRODUCTION = (
    "Each command exits with 0 on success, 1 on failure, and 3 for an unknown command or option, or if python3 is"
    " missing; `check` has exit codes of its own. On a host, see also `man consul-docker-host`."
)


class HostOption(Protocol):
    """An option or an action of a command: see Word in host_program/cli/commands.py."""

    @property
    def name(self) -> str:
        """The option itself."""

    @property
    def meaning(self) -> str:
        """What it does."""

    @property
    def value(self) -> str:
        """The name of its value, if it takes one."""


class HostCommand(Protocol):
    """What the host's program knows of a command: see Command in host_program/cli/commands.py."""

    @property
    def summary(self) -> str:
        """One line for the list."""

    @property
    def words(self) -> Sequence[HostOption]:
        """The options and actions."""

    @property
    def details(self) -> str:
        """Exit codes and explanations."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskHelp:
    """A task as its help shows it; ``options`` are pairs of an option and its text."""

    name: str
    text: str
    options: Sequence[tuple[str, str]]
    programs: Sequence[str] = ()


def host_commands_page(commands: Mapping[str, HostCommand], schemas: Sequence[Path]) -> str:
    """Return the page of the commands on a host, with what they print as JSON."""
    parts = [
        INTRODUCTION,
        table(
            ["command", "does"],
            [
                [code(f"consul-docker-host {name}"), f"{help_text(command.summary)}."]
                for name, command in commands.items()
            ],
        ),
    ]
    for name, command in commands.items():
        if command.words or command.details:
            parts += [f"## {name}", f"{help_text(command.summary)}."]
        if command.words:
            rows = [[code(f"{word.name} {word.value}".strip()), help_text(word.meaning)] for word in command.words]
            parts.append(table(["option", "meaning"], rows))
        if command.details:
            parts.append(block(command.details.strip("\n")))
    parts += ["## JSON", "Keys may be added; existing keys keep their meaning as long as `version` is the same."]
    for path in schemas:
        schema = json.loads(path.read_text(encoding="utf-8"))
        rows = list(schema_rows(schema, schema.get("$defs", {})))
        parts += [f"### {path.name.removesuffix('.schema.json')} --json", table(["key", "type", "meaning"], rows)]
    return page("Commands on a host", "the host's program and tests/host/*.schema.json", *parts)


def schema_rows(schema: Mapping[str, Any], shared: Mapping[str, Any], home: str = "") -> Iterator[list[str]]:
    """Yield a row for each key of a JSON schema, those of inner objects after it; [] stands for an item of a list."""
    for name, given in schema.get("properties", {}).items():
        reference = str(given.get("$ref", "")).rpartition("/")[2]
        value = {**shared.get(reference, {}), **given}
        yield [code(f"{home}{name}"), _type_of(value), _meaning(value)]
        yield from schema_rows(value, shared, f"{home}{name}.")
        others = value.get("additionalProperties")
        if isinstance(others, Mapping):
            yield from schema_rows(others, shared, f"{home}{name}.KEY.")
        if "items" in value:
            yield from schema_rows(value["items"], shared, f"{home}{name}[].")


def _type_of(value: Mapping[str, Any]) -> str:
    if "const" in value:
        return code(json.dumps(value["const"]))
    if "enum" in value:
        return ", ".join(code(json.dumps(each)) for each in value["enum"])
    types = value.get("type", "any value")
    if types == "array":
        return f"list of {value.get('items', {}).get('type', 'value')}s"
    return " or ".join(types) if isinstance(types, list) else str(types)


def _meaning(value: Mapping[str, Any]) -> str:
    return help_text(str(value.get("description", "")))


def tasks_page(tasks: Sequence[TaskHelp]) -> str:
    """Return the page of the tasks of cdh and ./inv."""
    parts = [
        "`cdh` is the installed builder, and `./inv` the builder in a checkout, where `cdh test` is `./inv test.own`.",
        "Without arguments, each prints its common tasks. `--list` prints all, and `--help TASK` a task's options.",
        table(
            ["task", "does"],
            [
                [f"[{task.name}](#{task.name.replace('.', '')})", help_text(task.text.partition("\n")[0])]
                for task in tasks
            ],
        ),
    ]
    for task in tasks:
        parts += [f"## {task.name}", help_text(task.text)]
        if task.programs:
            parts.append(f"A task of {' and '.join(map(code, task.programs))}.")
        if task.options:
            parts.append(
                table(["option", "meaning"], [[code(option), help_text(text)] for option, text in task.options])
            )
    return page("Tasks", "the tasks themselves", *parts)
