"""Find the programs that consul.join_token_command runs, as far as that is possible without running it."""

import re
import shlex
from collections.abc import Iterator
from pathlib import PurePosixPath

SHELLS = frozenset({"sh", "bash", "dash"})
# The word after one of these is a program again.
KEYWORDS = frozenset({"!", "{", "if", "then", "elif", "else", "while", "until", "do"})
PREFIXES = KEYWORDS | {"command", "env", "exec", "nice", "nohup", "sudo", "timeout"}
# A variable for a program, or a number for a prefix.
SKIPPED = re.compile(r"\w+=.*|[0-9.]+[smh]?", re.DOTALL)
PROGRAM = re.compile(r"/[\w./+-]+|\w[\w.+-]*")
SUBSTITUTION = re.compile(r"\$\(([^()]+)\)")


def programs_of(command: str) -> tuple[str, ...]:
    """Return the names and absolute paths that begin its simple commands; what is not certain is left out."""
    return tuple(dict.fromkeys(_programs(command)))


def _programs(command: str) -> Iterator[str]:
    lexer = shlex.shlex(command, posix=True, punctuation_chars="();|&")
    lexer.whitespace_split, lexer.commenters = True, ""
    try:
        words = list(lexer)
    except ValueError:
        return
    program = ""
    for before, word in zip(["", *words], words, strict=False):
        for inner in SUBSTITUTION.findall(word):
            yield from _programs(inner)
        if word in {"|", "||", "&&", ";"} or (word == "(" and (not program or before.endswith("$"))):
            program = ""
        elif PurePosixPath(program).name in SHELLS and re.fullmatch("-[a-z]*c", before):
            yield from _programs(word)
        elif not program and word not in PREFIXES and not SKIPPED.fullmatch(word):
            # The patterns of a case look like commands.
            if word == "case":
                return
            program = word
            yield from [word] if PROGRAM.fullmatch(word) else []
