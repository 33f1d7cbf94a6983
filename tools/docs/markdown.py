"""Write Markdown that GitHub and the site's parser read in the same way."""

import re
from collections.abc import Iterable, Mapping, Sequence

PART = re.compile(r"^(<!-- written by \./inv docs: (.+) -->\n)(?s:.*?)(?=^<!-- end -->$)", re.MULTILINE)


def with_parts(page: str, parts: Mapping[str, str]) -> str:
    """Return a page in which each generated part stands between the comment that names it and the next end."""
    return PART.sub(lambda found: f"{found[1]}\n{parts[found[2]]}\n\n", page)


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
