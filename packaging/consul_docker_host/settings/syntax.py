"""Read TOML, and explain why a text is not TOML: the line, its key, the cause and the remedy."""

import codecs
import re
import tomllib
import unicodedata
from typing import Any

from consul_docker_host.core.errors import BuildError

# The words that people write for true and false, in lower case.
FLAGS = {**dict.fromkeys(("true", "yes", "on", "1"), True), **dict.fromkeys(("false", "no", "off", "0"), False)}
# UTF-32 is first, because its mark begins with that of UTF-16.
ENCODINGS = {
    (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE): "utf-32",
    (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE): "utf-16",
    (b"",): "utf-8-sig",
}
# A key or the header of a table. The value is not shown, because it may be a secret.
KEY = re.compile(r"\s*+(\[++[\w. \"'-]{1,200}+\]*+|[\w.\"'-]{1,200}+)\s*+(?:[=:#].*)?")
# The beginnings of tomllib's messages about a key or table that the file has already.
TWICE = ("Cannot declare", "Cannot mutate", "Cannot overwrite", "Cannot redefine", "Duplicate inline table key")
TYPOGRAPHIC_QUOTES = re.compile("[\u2018-\u201f\u00ab\u00bb\u00b4\u2033\uff02]")
QUOTES = "write strings in quotes and lists in [ ]"
UNCLOSED_LITERAL = "Expected \"'"
END_OF_STRING = ("Illegal character '\\n'", "Found invalid character '\\n'", "Unterminated string", UNCLOSED_LITERAL)
BEHIND_VALUE = ("Expected newline", "Unclosed array", "Unclosed inline table")
VALUE = ("Invalid value", *BEHIND_VALUE)
# The first entry that fits explains an error: the beginnings of tomllib's message, a pattern for the line with a NUL at
# the position of the error, the cause, and the remedy.
CAUSES: tuple[tuple[tuple[str, ...], str, str, str], ...] = (
    (END_OF_STRING, "", "a string has no closing quote", "end the string in this line with the quote that begins it"),
    (("Unescaped", "Invalid hex", "Escaped character"), "", "a backslash in double quotes begins an escape",
     "write \\\\ for a backslash, or the string in single quotes"),
    (("",), r"\0(//|/\*|;\s*\S)", "a comment begins with #", "write # before the comment"),
    (("Invalid statement",), r"\0(```|~~~)", "this is the fence of a Markdown block", "remove the lines of the fence"),
    (("Expected ']",), "", "the header of a table is incomplete", "write [TABLE] in a line of its own"),
    (("Invalid statement",), r"^\s*\0(\{|---)", "this is JSON or YAML", "write [TABLE], and KEY = VALUE below it"),
    (("Expected '='",), r"\0(:\s*$|\{)", "this is YAML or HCL", "write [TABLE], and KEY = VALUE below it"),
    (("Expected '='", "Invalid statement"), "", "expected a key and =", "write KEY = VALUE"),
    (("Invalid initial character",), r",\s*\0,", "a table in { } has two commas in a row", "remove one"),
    (("Invalid initial character",), r"\0$|^\s*\0\[", "a key or the closing } of a table is missing",
     "write the key, or } behind the table's last value"),
    (VALUE, r"=\s*\0(#|$)", "the value is missing", 'write it behind the =, "" for an empty one, or remove the line'),
    (VALUE, r"=\s*\0(?i:off)\b", "off needs quotes", 'write "off" for a choice, or false for a switch'),
    (VALUE, r"=\s*\0(?i:true|yes|on|y)\s*([#,}]|$)", "a switch is true or false, in lower case", "write true"),
    (VALUE, r"=\s*\0(?i:false|no|n)\s*([#,}]|$)", "a switch is true or false, in lower case", "write false"),
    (VALUE, r"=\s*\0(?i:null|none|nil)\s*(#|$)", "there is no null", "remove the line to get the default"),
    (BEHIND_VALUE, r"[=\[,\s]0\0[0-9]+\s*([#,\]}]|$)", "a number cannot begin with 0",
     "remove the leading 0, or write the value in quotes"),
    (("Expected newline",), r"^\s*\[.*\0", "there is text behind the header", "write [TABLE] in a line of its own"),
    (("Expected newline",), r"\0[,;]\s*(#|$)", "the line ends with a comma or semicolon", "remove it"),
    (("Expected newline",), r"[\"']\s*\0,", "several values need a list", 'write them in [ ]: ["a", "b"]'),
    (BEHIND_VALUE, r"[\"']\0[\w<]", "a quote within the string ends it",
     "write the string in the other kind of quotes, or \\\" for a quote within double quotes"),
    (("Expected newline",), r"\s\0[\w.-]+\s*=", "there are two keys in the line", "write each in a line of its own"),
    (BEHIND_VALUE, r"[0-9]\0[^\s\"']", "the value is not a number, and has no quotes", QUOTES),
    (("Unclosed array",), "", "a list lacks a comma or its ] before this place", "write , between entries and ] last"),
    (("Unclosed inline table",), "", "a table in { } lacks a comma or its }", "write , between keys and } last"),
    (("Invalid value",), r",\s*\0,", "a list has two commas in a row", "remove one"),
    (("Invalid value",), r"\0$|^\s*\0[\w.-]+\s*=", "a list has no closing ]", "write ] behind its last entry"),
    (("Invalid value",), "", "the value has no quotes", QUOTES),
)  # fmt: skip


class WrittenFloat(float):
    """A number that remembers how it was written, because version = 1.10 is not version = 1.1."""

    text: str

    def __init__(self, text: str) -> None:
        self.text = text


def load_toml(text: str) -> dict[str, Any]:
    """Return the tables of a TOML text; raise ValueError for another."""
    return tomllib.loads(text, parse_float=WrittenFloat)


def decode(name: str, content: bytes) -> str:
    """Return the text of a file in UTF-8, or in the encoding of its byte order mark, with line feeds as line ends."""
    encoding = next(encoding for marks, encoding in ENCODINGS.items() if content.startswith(marks))
    try:
        text = content.decode(encoding)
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
        return BuildError(f"{name}: {error}", hint=QUOTES)
    message, is_at_end = error.msg, error.pos >= len(error.doc)
    number = text.rstrip().count("\n") + 1 if is_at_end else error.lineno
    if message.startswith(UNCLOSED_LITERAL) and is_at_end:
        # tomllib has searched the rest of the file for the closing quote.
        number = text.count("\n", 0, text.rfind("'")) + 1
    line = text.split("\n")[number - 1]
    column = len(line) if is_at_end else error.colno - 1
    key = KEY.fullmatch(line)
    where = f"{name}:{number}: {f'{key[1]}: ' if key else ''}"
    if message.startswith(TWICE):
        return BuildError(f"{where}is given twice", hint="keep one of them")
    cause, remedy = _cause(message, line[:column][-200:], line[column:][:200])
    return BuildError(f"{where}is not TOML: {cause}", hint=remedy)


def _cause(message: str, before: str, behind: str) -> tuple[str, str]:
    """Return the cause and the remedy of an error between these two parts of its line."""
    if quote := TYPOGRAPHIC_QUOTES.search(before if message.startswith(END_OF_STRING) else behind[:1]):
        return f"{quote[0]} is a typographic quote", 'replace the typographic quotes with straight ones: "'
    if behind and not behind[0].isprintable():
        character = f"U+{ord(behind[0]):04X} {unicodedata.name(behind[0], '')}".strip()
        return f"the line has the invisible character {character}", "remove it, or replace it with a space"
    for beginnings, pattern, cause, remedy in CAUSES:
        if message.startswith(beginnings) and re.search(pattern, f"{before}\0{behind}"):
            return cause, remedy
    return message, QUOTES
