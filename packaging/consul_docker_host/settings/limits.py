"""The limits of a settings file, checked before tomllib reads it: its time and memory grow fast with the nesting."""

import re
from collections.abc import Iterator
from typing import IO

from consul_docker_host.core.errors import BuildError

MOST_MEGABYTES = 4
MOST_LEVELS = 32
# Of a number or a key without quotes; Python refuses to print far longer numbers.
LONGEST_WORD = 1000
# A comment, a string (also one without its end, so that no text is scanned twice), a word, or a mark of the structure.
TOKEN = re.compile(
    r'#[^\n]*|"""(?:[^"\\]++|\\.|"(?!""))*+"{0,5}|"(?:[^"\\\n]++|\\[^\n])*+"?|'
    r"'''(?:[^']++|'(?!''))*+'{0,5}|'[^'\n]*+'?|(?P<word>\w++)|(?P<mark>[\[\]{}.,=\n])",
    re.DOTALL,
)


def read_limited(name: str, stream: IO[bytes], *, is_settings: bool = True) -> bytes:
    """Return the content of a file, pipe or device; stop reading and raise BuildError beyond the limit."""
    most = MOST_MEGABYTES * 2**20
    content = stream.read(most + 1)
    if len(content) > most and not is_settings:
        raise BuildError(f"{name}: is larger than {MOST_MEGABYTES} MB", hint="check that it is the right file")
    if len(content) > most:
        hint = "check that it is the right file; split longer settings, and give each part with --settings"
        raise BuildError(f"{name}: is larger than {MOST_MEGABYTES} MB, the limit of a settings file", hint=hint)
    return content


def check_structure(name: str, text: str, *, has_lines: bool = True) -> None:
    """Raise BuildError if the text, which need not be valid TOML, is nested too deeply or has too long a word."""
    for token, level in _levels(text):
        if level > MOST_LEVELS:
            reason = f"is nested more than {MOST_LEVELS} levels deep"
            hint = "use fewer levels: each part of a dotted key, each [ and each { is one"
        elif len(token["word"] or "") > LONGEST_WORD:
            reason = f"has a number or a key of more than {LONGEST_WORD} characters"
            hint = "shorten it, or write it in quotes"
        else:
            continue
        line = text.count("\n", 0, token.start()) + 1
        raise BuildError(f"{name}:{line}: {reason}" if has_lines else f"{name}: {reason}", hint=hint)


def _levels(text: str) -> Iterator[tuple[re.Match[str], int]]:
    """Yield each token with the number of keys and lists that it is within."""
    opened: list[tuple[str, int]] = []
    table, level, in_key = 0, 1, True
    for token in TOKEN.finditer(text):
        match token["mark"]:
            case "." if in_key:
                level += 1
            case "=":
                in_key = False
            case "[" if in_key and not opened:  # a table's header
                level = 1
            case "]" if in_key and not opened:
                table = level
            case "[" | "{" as mark:
                opened.append((mark, level))
                level, in_key = level + 1, mark == "{"
            case "]" | "}" if opened:
                level, in_key = opened.pop()[1], False
            case "," if opened:
                level, in_key = opened[-1][1] + 1, opened[-1][0] == "{"
            case "\n" if not opened:
                level, in_key = table + 1, True
                continue
        yield token, level
