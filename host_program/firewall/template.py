"""Expand the notation in which rules.py writes nft's text.

# text             a comment
$name              a value; if it is a tuple, the line is repeated for each item
%if a !b ... %end    only if a is true and b is not
%for a b in c ... %end
%use name          the lines of another template
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

VARIABLE = re.compile(r"\$(\w+)")


def render(template: str, values: Mapping[str, Any]) -> str:
    """Return the text, indented by its braces."""
    text, depth = "", 0
    for line in _expand(_lines(template), values):
        depth -= line == "}"
        text += f"{'    ' * depth}{line}\n"
        depth += line.endswith("{")
    return text


def _lines(template: str) -> list[str]:
    return [line for line in map(str.strip, template.splitlines()) if line and not line.startswith("#")]


def _expand(template: list[str], values: Mapping[str, Any]) -> Iterator[str]:
    lines = iter(template)
    for line in lines:
        word, *names = line.split()
        if word == "%use":
            yield from _expand(_lines(values[names[0]]), values)
        elif word == "%if":
            body = _block(lines)
            if all(bool(values[name.lstrip("!")]) != name.startswith("!") for name in names):
                yield from _expand(body, values)
        elif word == "%for":
            body, (*variables, _, source) = _block(lines), names
            for item in values[source]:
                yield from _expand(body, {**values, **dict(zip(variables, item if variables[1:] else [item]))})
        else:
            yield from _fill(line, values)


def _block(lines: Iterator[str]) -> list[str]:
    """Take the lines up to the matching %end."""
    body, depth = [], 1
    for line in lines:
        depth += line.startswith(("%if", "%for")) - (line == "%end")
        if not depth:
            break
        body.append(line)
    return body


def _fill(line: str, values: Mapping[str, Any]) -> list[str]:
    pattern = VARIABLE.split(line)
    texts = [pattern[0]]
    for name, rest in zip(pattern[1::2], pattern[2::2]):
        items = values[name] if isinstance(values[name], tuple) else (values[name],)
        texts = [f"{text}{item}{rest}" for text in texts for item in items]
    return texts
