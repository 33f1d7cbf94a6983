"""Write Markdown that GitHub and the site's parser read in the same way."""

import re
from collections.abc import Iterable, Sequence


def page(title: str, sources: str, *parts: str) -> str:
    """Return a page with a note on the command that writes it, and from what; blank lines separate its parts."""
    return "\n\n".join([f"<!-- Written by ./inv docs from {sources}: do not edit. -->", f"# {title}", *parts]) + "\n"


def table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a table; a pipe within a cell is escaped, also in code."""
    lines = [f"| {' | '.join(cell.replace('|', chr(92) + '|') for cell in line)} |" for line in (heads, *rows)]
    return "\n".join([lines[0], "|" + "---|" * len(heads), *lines[1:]])


def code(text: str) -> str:
    """Return a text as code within a line; an empty one stays empty."""
    return f"`{text}`" if text else ""


def plain(text: str) -> str:
    """Return a text in which <WORD> is not taken for a tag, nor * for emphasis."""
    return re.sub(r"([<*])", r"\\\1", text)


def help_text(text: str) -> str:
    """Return a help text with its options as code, so that no line breaks after their dashes."""
    return re.sub(
        r"`[^`]*`|(?<![\w-])(--[a-z][\w-]*)", lambda found: code(found[1]) if found[1] else found[0], plain(text)
    )


def block(text: str, language: str = "text") -> str:
    """Return a block of code."""
    return f"```{language}\n{text.strip(chr(10))}\n```"
