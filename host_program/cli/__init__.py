"""Run the commands of commands.py: validate their arguments, print their help, and import their modules on demand.

argparse is not used, because importing it takes longer than most commands.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from importlib import import_module

from host_program.cli.commands import COMMANDS, INTERNAL, OPTIONS, Command, Word
from host_program.settings import Host, load_host
from host_program.system.output import PROGRAM, Failure, say, warn
from host_program.system.process import widen_path

# Monitoring plugins exit with 3 if they could not check, and so does every usage error.
USAGE = 3
HELP_OPTIONS = {"-h", "--help"}


def main(argv: list[str]) -> int:
    """Run one command and return its exit code; report errors without a traceback."""
    os.umask(0o022)
    try:
        return dispatch(argv)
    except Failure as failure:
        warn(str(failure))
        return failure.code
    except KeyboardInterrupt:
        return 130
    except OSError as error:
        warn(f"{error.filename}: {error.strerror}" if error.filename else str(error))
        return 1


def dispatch(argv: list[str]) -> int:
    """Run the command that the arguments name; raise Failure with 3 if there is no such command."""
    root = os.environ.get("CONSUL_DOCKER_HOST_ROOT", "")
    if not root:
        widen_path()
    name, *arguments = argv or ["--help"]
    if name in {*HELP_OPTIONS, "help"}:
        print_help(load_host(root))
        return 0
    if name == "--version":
        say(f"{PROGRAM} {load_host(root).built_in.version}")
        return 0
    command = COMMANDS.get(name) or INTERNAL.get(name)
    if command is None:
        raise Failure(unknown_command(name), USAGE)
    # The arguments of "consul" are those of Consul's own command.
    is_help = bool(HELP_OPTIONS.intersection(arguments[:1] if name == "consul" else arguments))
    if name in COMMANDS and is_help:
        print_command_help(name, command)
        return 0
    refuse_wrong_arguments(name, command, arguments)
    return resolve(command.target)(load_host(root), arguments)


def resolve(target: str) -> Callable[[Host, list[str]], int]:
    """Import MODULE:FUNCTION and return the function."""
    module, _, function = target.partition(":")
    imported: Callable[[Host, list[str]], int] = getattr(import_module(f"host_program.{module}"), function)
    return imported


def refuse_wrong_arguments(name: str, command: Command, arguments: list[str]) -> None:
    """Raise Failure with 3 unless the arguments are valid for the command."""
    if command.parses:
        return
    names = tuple(word.name for word in command.words)
    wrong = [each for each in arguments if each not in (*names, *command.hidden)]
    if wrong or len(arguments) > 1 or (command.is_word_needed and not arguments):
        *others, last = names or command.hidden or ("no argument",)
        takes = f"{', '.join(others)} or {last}" if others else last
        given = f', not "{wrong[0]}"' if wrong else ""
        raise Failure(f"{name} takes {takes}{given}; see {PROGRAM} {name} --help", USAGE)


def unknown_command(name: str) -> str:
    """Return the message for an unknown command, with the nearest known one."""
    from difflib import get_close_matches  # noqa: PLC0415 - only a mistake needs it

    near = get_close_matches(name.lower(), COMMANDS, n=1)
    hint = f'did you mean "{near[0]}"?' if near else f"see {PROGRAM} --help"
    return f'unknown command "{name}"; {hint}'


def print_help(host: Host) -> None:
    """Print the list of commands."""
    say(
        f"Usage: {PROGRAM} COMMAND [{OPTIONS[0].name}] | {OPTIONS[1].name}; see also its man page",
        f"Consul and DNS at {host.built_in.address} for this host and its containers. Commands:",
        *(f"  {name:11}  {command.summary}" for name, command in COMMANDS.items()),
    )


def print_command_help(name: str, command: Command) -> None:
    """Print the help of one command."""
    say(f"Usage: {PROGRAM} {name} {command.synopsis}", "", command.summary)
    if command.words:
        heading = "Options:" if command.words[0].name.startswith("-") else "Actions:"
        say("", heading, *explain(command.words))
    say(*command.details.splitlines())


def explain(words: tuple[Word, ...]) -> list[str]:
    """Return a line for each word: its name with its value, and what it does."""
    names = [f"{word.name} {word.value}".rstrip() for word in words]
    width = max(map(len, names))
    return [f"  {name:{width}}  {word.meaning}" for name, word in zip(names, words)]
