"""Parse the arguments of a command by its entry in commands.py."""

from __future__ import annotations

import argparse
import re
from typing import Any, NoReturn

from host_program.cli.commands import USAGE, Command
from host_program.settings.values import shown
from host_program.system.output import PROGRAM, Failure


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        # An argument may be a secret that was pasted in the wrong place.
        reason = re.sub(r"(choice:|explicit argument) '(.*?)'", lambda found: f"{found[1]} {shown(found[2])}", message)
        raise Failure(f"{self.prog}: {reason}; see {PROGRAM} {self.prog} --help", USAGE)


def parse_arguments(name: str, command: Command, arguments: list[str]) -> dict[str, Any]:
    """Return the keyword arguments of the command's function; raise Failure with 3 for a mistake."""
    parser = _Parser(prog=name, add_help=False, allow_abbrev=False, argument_default=argparse.SUPPRESS)
    if command.is_word_needed:
        parser.add_argument("action", choices=[*(word.name for word in command.words), *command.hidden])
    elif command.words:
        options = parser if command.takes_several else parser.add_mutually_exclusive_group()
        for word in command.words:
            if word.value:
                options.add_argument(word.name, type=_require_text, action="append" if word.is_repeated else "store")
            else:
                options.add_argument(word.name, action="store_true")
        for hidden in command.hidden:
            options.add_argument(hidden, action="store_true")
    if command.operand:
        parser.add_argument(command.operand, nargs=command.operand_count, type=_require_text, metavar=command.usage)
    parsed, unknown = parser.parse_known_intermixed_args(arguments)
    if unknown:
        parser.error(f"does not take {shown(unknown[0], 'that argument')}")
    return {key: value for key, value in vars(parsed).items() if value not in (None, argparse.SUPPRESS)}


def _require_text(text: str) -> str:
    if not text:
        raise argparse.ArgumentTypeError("is empty")
    return text
