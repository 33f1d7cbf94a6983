"""Write the reference of the commands: those of a host from its own program, the tasks from their options."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from host_program.cli.commands import Command
from tools.docs.markdown import block, code, help_text, plain, table


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskHelp:
    """A task as its help shows it; ``options`` are pairs of an option and its text."""

    name: str
    text: str
    options: Sequence[tuple[str, str]]


def describe_host_commands(commands: Mapping[str, Command]) -> str:
    """Return a section for each command on a host."""
    parts = []
    for name, command in commands.items():
        usage = f"consul-docker-host {name} {command.synopsis}".strip()
        parts += [f"### {name}", f"{help_text(command.summary)}.", block(f"{usage}\n\n{command.details.strip()}")]
        if command.words:
            parts.append(_options((f"{word.name} {word.value}".strip(), word.meaning) for word in command.words))
    return "\n\n".join(parts)


def _options(options: Iterable[tuple[str, str]]) -> str:
    return "\n".join(f"- {code(option)}: {help_text(text)}" for option, text in options)


def describe_items(docstrings: Mapping[str, str]) -> str:
    """Return the table of the items of `check`; each one's docstring says after a colon what it checks."""
    rows = [[code(name), plain(text.splitlines()[0].partition(": ")[2])] for name, text in docstrings.items()]
    return table(["item", "checks"], rows)


def describe_tasks(tasks: Sequence[TaskHelp]) -> str:
    """Return a section for each task of cdh; an option that several of them share is explained once."""
    uses = Counter(option for task in tasks for option in task.options)
    shared = sorted(option for option, count in uses.items() if count > 1)
    parts = ["### Shared options", _options(shared)]
    for task in tasks:
        parts += [f"### cdh {task.name}", help_text(task.text)]
        if own := [option for option in task.options if option not in shared]:
            parts.append(_options(own))
        if names := [flags.split()[-1].partition("=")[0] for flags, text in task.options if (flags, text) in shared]:
            parts.append(f"Shared options: {', '.join(map(code, names))}.")
    return "\n\n".join(parts)
