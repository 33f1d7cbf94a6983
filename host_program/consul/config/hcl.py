"""Parse the files of Consul's configuration: HCL version 1 as HashiCorp's own parser reads it, and JSON.

Consul reads version 1 of the language, which differs from the one of today's Terraform: there are no expressions, a
newline ends nothing, and ${ } is a part of a string. The reference is https://github.com/hashicorp/hcl/tree/hcl1.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from json.decoder import JSONDecodeError, JSONDecoder
from typing import Any, NamedTuple, Optional

# Consul's own files have three levels; a file with many more would exhaust the stack of this program.
DEPTH_LIMIT = 64
# Python cannot print an integer of thousands of digits.
DIGIT_LIMIT = 400
BLANK = re.compile(r"[ \t\r\n]*")
COMMENT = re.compile(r"(?://|#)[^\n]*|/\*.*?\*/", re.DOTALL)
WORD = re.compile(r"[^\W\d][\w.-]*")
NUMBER = re.compile(r"-?(?:0[xX][0-9a-fA-F]+|(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]+)?)")
JSON_NUMBER = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?")
WORDS = {"true": True, "false": False}
JSON_WORDS = {**WORDS, "null": None}
ESCAPE = re.compile(r"[abfnrtv\\\"]|[0-7]{3}|x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}")
ESCAPED = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v", "\\": "\\", '"': '"'}
ANCHOR = re.compile(r"<<(-?)([^\W_]\w*|_\w*)\r?\n")
UNICODE_LIMIT = 0x10FFFF
# The keys that lead to a value; None within a list.
Path = Optional[tuple[str, ...]]


class HclError(ValueError):
    """A text that Consul cannot read: the line of the mistake, and the reason."""

    def __init__(self, line: int, reason: str) -> None:
        super().__init__(f"{line}: {reason}")
        self.line = line
        self.reason = reason


class Document(NamedTuple):
    """A parsed text, and the line on which each key stands.

    ``lines`` has the path of each key outside of lists. ``comment_line`` is the line of the first comment in JSON,
    which Consul refuses, and ``comma_line`` the one of the first comma after which nothing follows, which it refuses
    in a file whose name ends with .json; 0 if there is none.
    """

    values: dict[str, Any]
    lines: dict[tuple[str, ...], int]
    comment_line: int = 0
    comma_line: int = 0


def read_document(text: str, *, is_json: bool = False) -> Document:
    """Return the values of a text in HCL or JSON with their lines; raise HclError if it is neither.

    A block is a dictionary, and blocks of the same name are a list of dictionaries.
    """
    # Consul takes the content of a .hcl file for JSON if it begins with a brace.
    is_json = is_json or text.lstrip()[:1] == "{"
    parser: _Json | _Hcl = _Json(text) if is_json else _Hcl(text)
    if "\0" in text:
        raise parser.fault("has a zero byte, as in UTF-16; save the file as UTF-8", text.index("\0"))
    parser.skip()
    values = parser.read()
    parser.skip()
    if parser.peek():
        raise parser.fault(f"unexpected {_name(parser.peek())}")
    return (
        Document(values, parser.lines, parser.comment_line, parser.comma_line)
        if is_json
        else Document(values, parser.lines)
    )


class _Reader:
    """A text, the position in it, and what the parsers of both languages share."""

    # What each language reads in its own way.
    _object: Callable[..., dict[str, Any]]
    _string: Callable[..., str]
    _scalar: Callable[..., Any]

    def __init__(self, text: str) -> None:
        self.text = text
        self.at = 0
        self.depth = 1
        self.lines: dict[tuple[str, ...], int] = {}
        self.comment_line = 0
        self.comma_line = 0
        # Lines are counted on demand from the last position, because most positions are never reported.
        self._counted = (0, 1)

    def line(self, at: int) -> int:
        start, number = self._counted
        if at < start:
            start, number = 0, 1
        number += self.text.count("\n", start, at)
        self._counted = (at, number)
        return number

    def fault(self, reason: str, at: int = -1) -> HclError:
        return HclError(self.line(self.at if at < 0 else at), reason)

    def skip(self) -> None:
        """Skip spaces and comments."""
        while True:
            self.match(BLANK)
            comment = COMMENT.match(self.text, self.at)
            if not comment:
                if self.text.startswith("/*", self.at):
                    raise self.fault("the comment is not closed")
                return
            self.comment_line = self.comment_line or self.line(self.at)
            self.at = comment.end()

    def peek(self) -> str:
        """Return the next character; empty at the end."""
        return self.text[self.at : self.at + 1]

    def take(self, character: str) -> bool:
        """Skip spaces, and the character if it follows; return whether it does."""
        self.skip()
        is_there = self.peek() == character
        self.at += is_there
        return is_there

    def match(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        """Skip the pattern if it follows."""
        matched = pattern.match(self.text, self.at)
        self.at = matched.end() if matched else self.at
        return matched

    def value(self, path: Path) -> Any:
        """Read any value; ``path`` has the keys above it."""
        self.skip()
        first = self.peek()
        if first not in {"{", "["}:
            return self._string() if first == '"' else self._scalar()
        self.at += 1
        self.depth += 1
        if self.depth > DEPTH_LIMIT:
            raise self.fault(f"more than {DEPTH_LIMIT} levels are nested")
        value = self._object(path) if first == "{" else [self.value(None) for _ in self.until("]")]
        self.depth -= 1
        return value

    def until(self, end: str) -> Iterator[None]:
        """Yield before each of the items that commas separate, up to the character ``end``, which is skipped."""
        comma_line = 0
        while not self.take(end):
            yield
            comma_line = self.line(self.at) if self.take(",") else 0
            if not comma_line and self.peek() != end:
                raise self.fault(f"expected , or {end}, not {_name(self.peek())}")
        self.comma_line = self.comma_line or comma_line

    def word(self, words: Mapping[str, Any]) -> Any:
        """Read one of the language's words, such as true."""
        word = self.match(WORD)
        if not word or word[0] not in words:
            raise self.fault(f"expected a value, not {_name(word[0] if word else self.peek())}")
        return words[word[0]]

    def number(self, text: str) -> int | float:
        if len(text) > DIGIT_LIMIT:
            raise self.fault("the number is too long")
        try:
            if re.fullmatch(r"-?0[xX].*", text):
                return int(text, 16)
            # A leading zero means an octal number in HCL; JSON has none.
            return int(text, 8 if re.fullmatch(r"-?0[0-7]+", text) else 10)
        except ValueError:
            return float(text)


class _Json(_Reader):
    def read(self) -> dict[str, Any]:
        if not self.take("{"):
            raise self.fault(f"expected {{, not {_name(self.peek())}")
        return self._object(())

    def _object(self, path: Path) -> dict[str, Any]:
        values = {}
        for _ in self.until("}"):
            line = self.line(self.at)
            if self.peek() != '"':
                raise self.fault(f"expected a key in quotes, not {_name(self.peek())}")
            key = self._string()
            if not self.take(":"):
                raise self.fault(f'expected : after "{key}"')
            place = None if path is None else (*path, key)
            if place is not None:
                self.lines[place] = line
            values[key] = self.value(place)
        return values

    def _scalar(self) -> Any:
        number = self.match(JSON_NUMBER)
        return self.number(number[0]) if number else self.word(JSON_WORDS)

    def _string(self) -> str:
        try:
            value, self.at = JSONDecoder().raw_decode(self.text, self.at)
        except JSONDecodeError as error:
            raise self.fault(f"the string is not valid: {error.msg.lower()}", error.pos) from None
        return str(value)


class _Hcl(_Reader):
    def read(self) -> dict[str, Any]:
        return self._object((), end="")

    def _object(self, path: Path, end: str = "}") -> dict[str, Any]:
        """Return the items up to the character ``end``, which is skipped."""
        values: dict[str, Any] = {}
        blocks: set[str] = set()
        while not (self.take(end) if end else self.peek() == ""):
            self._item(values, blocks, path)
            # Commas between items are permitted, because a list of objects may be written in this way.
            self.take(",")
        return values

    def _item(self, values: dict[str, Any], blocks: set[str], path: Path) -> None:
        self.skip()
        line = self.line(self.at)
        keys = self._keys()
        place = None if path is None else (*path, *keys)
        if place is not None:
            for length in range(len(place) - len(keys) + 1, len(place) + 1):
                self.lines[place[:length]] = line
        if self.take("="):
            if len(keys) > 1:
                raise self.fault(f"{' '.join(keys)} = is not allowed; only a block has more than one name")
        elif self.peek() != "{":
            raise self.fault(f"expected = or {{ after {keys[-1]}, not {_name(self.peek())}")
        value = self.value(place)
        is_block = isinstance(value, dict)
        for key in reversed(keys[1:]):
            value = {key: value}
        name = keys[0]
        if is_block and name in blocks:
            before = values[name]
            values[name] = [*(before if isinstance(before, list) else [before]), value]
            return
        if is_block:
            blocks.add(name)
        elif isinstance(value, list) and isinstance(values.get(name), list):
            # A list that is given twice in a file is appended to the first one; of other values the last one counts.
            value = [*values[name], *value]
        values[name] = value

    def _keys(self) -> list[str]:
        keys = []
        while True:
            self.skip()
            word = self.match(WORD)
            if word:
                keys.append(word[0])
            elif self.peek() == '"':
                keys.append(self._string())
            elif keys:
                return keys
            else:
                raise self.fault(f"expected a key, not {_name(self.peek())}")

    def _scalar(self) -> Any:
        if self.peek() == "<":
            return self._heredoc()
        number = self.match(NUMBER)
        if number and re.fullmatch(r"-?0[0-9]*[89][0-9]*", number[0]):
            raise self.fault(f"{number[0]} is not an octal number, as its leading zero means", number.start())
        return self.number(number[0]) if number else self.word(WORDS)

    def _string(self) -> str:
        """Return a string in quotes. Within ${ } everything is copied, including quotes and newlines."""
        text, start = self.text, self.at
        self.at += 1
        parts: list[str] = []
        braces = 0
        while True:
            character = self.peek()
            if not character or (character == "\n" and not braces):
                raise self.fault("the string is not closed", start)
            if character == '"' and not braces:
                self.at += 1
                return "".join(parts)
            if not braces and text.startswith("${", self.at):
                parts.append("$")
                self.at += 1
                braces, character = 1, "{"
            elif braces:
                braces += (character == "{") - (character == "}")
            elif character == "\\":
                parts.append(self._escape())
                continue
            parts.append(character)
            self.at += 1

    def _escape(self) -> str:
        self.at += 1
        first = self.peek()
        escape = self.match(ESCAPE)
        code = escape[0] if escape else ""
        if code in ESCAPED:
            return ESCAPED[code]
        number = int(code.lstrip("xuU"), 8 if code[:1].isdigit() else 16) if code else UNICODE_LIMIT + 1
        if number > UNICODE_LIMIT:
            raise self.fault(f"the escape sequence \\{first} is not valid")
        return chr(number)

    def _heredoc(self) -> str:
        start = self.at
        anchor = self.match(ANCHOR)
        if not anchor:
            raise self.fault("expected <<NAME at the end of a line")
        end = re.compile(rf"^([ \t\r\f\v]*){re.escape(anchor[2])}\r*$\n?", re.MULTILINE).search(self.text, self.at)
        if not end:
            raise self.fault(f"the text after <<{anchor[2]} is not closed", start)
        text, self.at = self.text[self.at : end.start()], end.end()
        # The last line's indentation is removed if every line has it.
        lines = text.splitlines(keepends=True)
        if anchor[1] and all(line.startswith(end[1]) for line in lines):
            return "".join(line[len(end[1]) :] for line in lines)
        return text


def _name(character: str) -> str:
    return f'"{character}"' if character else "the end of the file"
