"""Read a TOML file within limits, explain why a text is not TOML, and find the line of each key."""

import bisect
import json
import re
import tomllib
from collections.abc import Iterator, Mapping
from typing import IO, Any

from consul_docker_host.core.errors import BuildError

# The words that people write for true and false, in lower case.
FLAGS = {**dict.fromkeys(("true", "yes", "on", "1"), True), **dict.fromkeys(("false", "no", "off", "0"), False)}
# A key or the header of a table. The value is not shown, because it may be a secret.
KEY = re.compile(r"\s*+(\[++[\w. \"'-]{1,200}+\]*+|[\w.\"'-]{1,200}+)\s*+(?:[=:#].*)?")
REMEDY = (
    'write KEY = VALUE once below its [TABLE], with strings in straight quotes ("), lists in [ ], and true or false'
)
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
Location = tuple[str | int, ...]

BLANK = re.compile(r"(?:[ \t\r\n]|#[^\n]*)*")
SPACE = re.compile(r"[ \t]*")
KEY_PART = re.compile(r"""[A-Za-z0-9_-]+|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'""")
# A string of several lines may end with up to two quotes of its own before the three that close it.
STRING = re.compile(
    r'"""(?:[^\\]|\\.)*?"{3,5}(?!")|' + r"'''.*?'{3,5}(?!')|" + r'"(?:[^"\\\n]|\\.)*"|' + r"'[^'\n]*'", re.DOTALL
)
OTHER_VALUE = re.compile(r"[^,\]}\n#]+")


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
    """Raise BuildError if the text, which need not be valid TOML, is nested too deeply or has too long a word.

    This precedes tomllib, whose time and memory grow fast with the nesting.
    """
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


def find_lines(text: str) -> Mapping[Location, int]:
    """Return the line, counted from 1, of each table, key and list item of valid TOML; tomllib reports none."""
    return _Scanner(text.replace("\r\n", "\n")).scan()


class _Scanner:
    """One pass over a text that tomllib has accepted; ``at`` is the offset of the next character."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.at = 0
        self.line_ends = [end.start() for end in re.finditer("\n", text)]
        self.lines: dict[Location, int] = {}
        # The number of elements that each array of tables has so far.
        self.counts: dict[Location, int] = {}

    def scan(self) -> Mapping[Location, int]:
        table: Location = ()
        self.skip(BLANK)
        while self.at < len(self.text):
            if self.text.startswith("[", self.at):
                table = self.header()
            else:
                self.pair(table)
            self.skip(BLANK)
        return self.lines

    def skip(self, pattern: re.Pattern[str]) -> str:
        match = pattern.match(self.text, self.at)
        if not match:
            raise ValueError(f"offset {self.at}: not the TOML that was expected")
        self.at = match.end()
        return match[0]

    def is_next(self, mark: str) -> bool:
        """Return whether ``mark`` follows, and move behind it."""
        is_next = self.text.startswith(mark, self.at)
        self.at += len(mark) if is_next else 0
        return is_next

    def note(self, location: Location, offset: int) -> None:
        """Remember the line of a location and of the tables above it that have no header of their own."""
        line = bisect.bisect_left(self.line_ends, offset) + 1
        for depth in range(1, len(location) + 1):
            self.lines.setdefault(location[:depth], line)

    def header(self) -> Location:
        offset, is_array = self.at, self.text.startswith("[[", self.at)
        self.at += 2 if is_array else 1
        *parents, name = self.dotted_key()
        self.at += 2 if is_array else 1
        table: Location = ()
        for part in parents:
            table = self.last_element((*table, part))
        table = (*table, name)
        if is_array:
            self.counts[table] = self.counts.get(table, 0) + 1
        table = self.last_element(table)
        # A header is a better position than an earlier key that only implied its table.
        self.lines.pop(table, None)
        self.note(table, offset)
        return table

    def last_element(self, table: Location) -> Location:
        """Return the table that a header's part means: of an array of tables, its last element."""
        return (*table, self.counts[table] - 1) if table in self.counts else table

    def dotted_key(self) -> list[str]:
        parts = []
        while True:
            self.skip(SPACE)
            raw = self.skip(KEY_PART)
            parts.append(next(iter(tomllib.loads(f"{raw} = 0"))))
            self.skip(SPACE)
            if not self.is_next("."):
                return parts

    def pair(self, table: Location) -> None:
        offset = self.at
        location = (*table, *self.dotted_key())
        self.note(location, offset)
        self.at += 1  # the equals sign
        self.skip(SPACE)
        self.value(location)

    def value(self, location: Location) -> None:
        if self.is_next("["):
            self.array(location)
        elif self.is_next("{"):
            self.inline_table(location)
        elif self.text.startswith(('"', "'"), self.at):
            self.skip(STRING)
        else:
            self.skip(OTHER_VALUE)

    def array(self, location: Location) -> None:
        index = 0
        self.skip(BLANK)
        while not self.is_next("]"):
            self.note((*location, index), self.at)
            self.value((*location, index))
            self.skip(BLANK)
            self.is_next(",")
            self.skip(BLANK)
            index += 1

    def inline_table(self, location: Location) -> None:
        self.skip(BLANK)
        while not self.is_next("}"):
            self.pair(location)
            self.skip(BLANK)
            self.is_next(",")
            self.skip(BLANK)
