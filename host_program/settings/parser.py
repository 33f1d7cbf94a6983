"""Split the settings file into lines, and a line into name, value and comment. Nothing is expanded or executed.

It accepts `export`, either letter case, quotes and comments, and the last valid line of a key counts. values.py has
the rules for the values.
"""

from __future__ import annotations

import re
from typing import NamedTuple

# A byte order mark is in the middle of a file after two files were joined.
SPACES = " \t\v\f\ufeff"
BYTE_ORDER_MARK = "\ufeff"


class Line(NamedTuple):
    """A line: its name as written (empty for a comment), its value without quotes, and why it cannot be read."""

    name: str = ""
    value: str = ""
    comment: str = ""
    fault: str = ""
    is_exported: bool = False

    @property
    def key(self) -> str:
        """The name in upper case."""
        return self.name.upper() if self.name.isascii() else self.name


def find_encoding(content: bytes) -> str:
    """Return the encoding of a text that begins with a byte order mark or an ASCII character."""
    if content.startswith(b"\xff\xfe") or re.match(rb"[^\0]\0[^\0]\0", content):
        return "utf-16-le"
    return "utf-16-be" if content.startswith(b"\xfe\xff") or re.match(rb"\0[^\0]\0[^\0]", content) else "utf-8"


def decode(content: bytes) -> str:
    """Return the text of a file, with its byte order mark; raise ValueError if it is damaged UTF-16."""
    encoding = find_encoding(content)
    if encoding == "utf-8":
        return content.decode(encoding, "surrogateescape")
    # A line that a shell has appended would be read as Chinese characters.
    if not re.search(rb"[A-Za-z_]{3} ?=", content):
        try:
            return content.decode(encoding)
        except UnicodeDecodeError:
            pass
    raise ValueError("is UTF-16 only in part; save it as UTF-8")


def split_lines(text: str) -> list[str]:
    """Return the lines, each with its line end: LF, CRLF or CR."""
    return re.findall(r"[^\r\n]*(?:\r\n|\r|\n)|[^\r\n]+", text)


def parse_line(text: str) -> Line:
    """Return the parts of a line."""
    text = text.replace("\0", "").strip(f"{SPACES}\r\n")
    if not text or text[0] in "#;":
        return Line(comment=text)
    export = re.match(r"(?i)export[ \t]+", text)
    name, equals, rest = text[export.end() if export else 0 :].partition("=")
    name = name.rstrip(SPACES)
    if not equals or not name:
        return Line(name, fault="has no key before =" if equals else "has no =; write KEY=VALUE, or # before a comment")
    value, comment, fault = _split_value(rest)
    return Line(name, value.replace('\\"', '"'), comment, fault, bool(export))


def _split_value(text: str) -> tuple[str, str, str]:
    """Return the value, the comment and the fault in what follows the equals sign."""
    stripped = text.lstrip(SPACES)
    quote = stripped[:1]
    if quote in {'"', "'"}:
        # Other quotes belong to the value, as in "provider=k8s label_selector="app=consul"".
        quoted = re.fullmatch(rf"{quote}(.*?)(?<!\\){quote}(?:[ \t]+(#.*))?", stripped)
        if not quoted:
            is_closed = re.search(rf"(?<!\\){quote}", stripped[1:])
            reason = "has text after the closing quote" if is_closed else "has an open quote"
            return "", "", f"{reason}; put the complete value in quotes, on one line"
        value, comment = quoted[1], quoted[2] or ""
    else:
        # A comment begins after a space, so 10.0.0.1#5353 is a value.
        signs = re.finditer(r""""[^"]*"|'[^']*'|(?<=[ \t])#""", text)
        end = next((sign.start() for sign in signs if sign[0] == "#"), len(text))
        value, comment = text[:end].strip(SPACES), text[end:]
        if value.endswith("\\"):
            return "", comment, "ends with \\, but a line cannot be continued; write the value on one line"
    if quote != "'" and _has_expansion(value):
        return "", comment, "has $ or `, which no shell expands here; write the value itself, or use single quotes"
    return value, comment, ""


def _has_expansion(value: str) -> bool:
    if "$" not in value and "`" not in value:
        return False
    # Go's templates have variables of their own, and a cloud's password may contain anything.
    rest = re.sub(r"\{\{[^{}]*\}\}|(?:secret|password|token|api_key)\w{0,20}=\S*", "", value)
    return re.search(r"\$[A-Za-z_{(]|`", rest) is not None


def format_line(key: str, value: str) -> str:
    """Return the line, without a line end, that gives a key this value."""
    if re.fullmatch(r"[\w./:@-]*", value):
        return f"{key}={value}"
    quote = "'" if _has_expansion(value) else '"'
    escaped = value.replace('"', '\\"')
    return f"{key}={quote}{escaped}{quote}"
