"""Run the commands of commands.py: validate their arguments, print their help, and import their modules on demand."""

from __future__ import annotations

import os
from collections.abc import Callable
from importlib import import_module

from host_program.cli.commands import COMMANDS, INTERNAL, OPTIONS, USAGE, Command, Word
from host_program.settings import Host, load_host
from host_program.system.output import PROGRAM, Failure, say, warn
from host_program.system.process import widen_path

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
    is_passed_on = name == "consul"
    if name in COMMANDS and HELP_OPTIONS.intersection(arguments[:1] if is_passed_on else arguments):
        print_command_help(name, command)
        return 0
    if is_passed_on or name in INTERNAL:
        if not (command.takes_several or (len(arguments) < 2 and all(each in command.hidden for each in arguments))):
            raise Failure(f"{name} takes {' or '.join(command.hidden) or 'no argument'}", USAGE)
        return resolve(command.target)(load_host(root), arguments)
    from host_program.cli.arguments import parse_arguments  # noqa: PLC0415 - see INTERNAL

    options = parse_arguments(name, command, arguments)
    return resolve(command.target)(load_host(root), **options)


def resolve(target: str) -> Callable[..., int]:
    """Import MODULE:FUNCTION and return the function."""
    module, _, function = target.partition(":")
    imported: Callable[..., int] = getattr(import_module(f"host_program.{module}"), function)
    return imported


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
