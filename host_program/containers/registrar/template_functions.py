"""The functions of a template in tags: Registrator's own, and the ordinary ones of Go."""

from __future__ import annotations

import math
import re
import warnings
from collections.abc import Callable
from typing import Any

TEXT_LIMIT = 64 * 1024
PATTERN_LIMIT = 200
# The steps that all templates of a container may take; a fraction of a second.
STEPS = 50_000_000
CALL_STEPS = 10_000
# What Go reads otherwise than Python or not at all, and a repeated group, whose time in Python has no bound.
ODD_PATTERN = re.compile(r"\[:|\\[0-9]|\(\?(?!:)|\)[*+{]")
ESCAPED = re.compile(r"\\[^0-9]")
VERB = re.compile("%(.?)")


class TemplateError(Exception):
    """A template cannot be filled; the message says why, without a value of the container."""


def as_text(value: Any) -> str:
    """Return a value as Go prints it."""
    if value is None:
        raise TemplateError("the container has no such value")
    if isinstance(value, dict):
        raise TemplateError("a whole map or structure cannot be printed; name one of its fields")
    if isinstance(value, list):
        return f"[{' '.join(map(as_text, value))}]"
    return str(value).lower() if isinstance(value, bool) else str(value)


def _element(position: int, items: list[str]) -> str:
    """Return an element, counted from the end if the position is negative; beyond an end, the one at that end."""
    return items[max(-len(items), min(position, len(items) - 1))]


def _split(separator: str, text: str) -> list[str]:
    return text.split(separator) if separator else list(text)


def _str_slice(text: str, begin: int = 0, end: int | None = None) -> str:
    """Return a part of a text, counted in bytes; all of it if a position lies beyond its end."""
    data = text.encode()
    if begin < 0 or (not begin and (end or 0) < 0):
        raise IndexError
    if max(begin, end or 0) > len(data):
        return text
    return data[begin : None if end is None or end < begin else end].decode(errors="replace")


def _slice(value: Any, begin: int = 0, end: int | None = None) -> Any:
    data = value.encode() if isinstance(value, str) else value
    if not 0 <= begin <= (len(data) if end is None else end) <= len(data):
        raise IndexError
    return data[begin:end].decode(errors="replace") if isinstance(value, str) else data[begin:end]


def _index(value: Any, *keys: Any) -> Any:
    for key in keys:
        if not isinstance(value, dict) and (not isinstance(value, list) or key < 0):
            raise IndexError
        value = value.get(key, "") if isinstance(value, dict) else value[key]
    return value


def _replace(count: int, old: str, new: str, text: str) -> str:
    if (text.count(old) * len(new)) > TEXT_LIMIT:
        raise TemplateError("its result is too long")
    return text.replace(old, new, count)


def _join(separator: str, items: list[str]) -> str:
    if len(separator) * len(items) > TEXT_LIMIT:
        raise TemplateError("its result is too long")
    return separator.join(items)


def _printf(form: str, *values: Any) -> str:
    verbs = [verb for verb in VERB.findall(form) if verb != "%"]
    if len(verbs) != len(values) or not {"s", "d", "v"}.issuperset(verbs):
        raise TemplateError("printf supports only %s, %d and %v, each with a value")
    texts = map(as_text, values)
    return VERB.sub(lambda match: "%" if match[1] == "%" else next(texts), form)


class Functions:
    """Calls functions for one container, whose author must not keep the registrar from all others."""

    def __init__(self) -> None:
        self._steps = STEPS
        # Each with the types of its first arguments.
        self._known: dict[str, tuple[Callable[..., Any], tuple[type, ...]]] = {
            "index": (_index, ()),
            "join": (_join, (str, list)),
            "len": (lambda value: len(value.encode() if isinstance(value, str) else value), ()),
            "mIndex": (lambda key, values: values.get(key, ""), (str, dict)),
            "matchAllElements": (self._matching, (str, list)),
            "matchFirstElement": (lambda pattern, items: [*self._matching(pattern, items), ""][0], (str, list)),
            "or": (lambda first, *others: next(filter(None, (first, *others)), (first, *others)[-1]), ()),
            "printf": (_printf, (str,)),
            "replace": (_replace, (int, str, str, str)),
            "sIndex": (_element, (int, list)),
            "slice": (_slice, ()),
            "split": (_split, (str, str)),
            "splitIndex": (lambda position, *rest: _element(position, _split(*rest)), (int, str, str)),
            "strSlice": (_str_slice, (str,)),
            "toLower": (str.lower, (str,)),
            "toUpper": (str.upper, (str,)),
        }

    def call(self, name: str, arguments: list[Any]) -> Any:
        """Return the result of a function; raise TemplateError if there is none."""
        if name not in self._known:
            raise TemplateError(f"{name} is not supported")
        function, types = self._known[name]
        self.spend(CALL_STEPS + 100 * sum(len(each) for each in arguments if isinstance(each, (str, list))))
        try:
            if all(map(isinstance, arguments, types)):
                return function(*arguments)
        except (TypeError, IndexError, OverflowError, UnicodeError):
            pass
        raise TemplateError(f"{name} has wrong arguments")

    def spend(self, steps: int) -> None:
        """Count work before it is done; raise TemplateError if it is too much."""
        if steps > self._steps:
            raise TemplateError("it would take too long")
        self._steps -= steps

    def _matching(self, pattern: str, items: list[str]) -> list[str]:
        flags = re.ASCII
        if pattern.startswith(("(?i)", "^(?i)")):
            pattern, flags = pattern.replace("(?i)", "", 1), flags | re.IGNORECASE
        plain = ESCAPED.sub("x", pattern)
        if len(pattern) > PATTERN_LIMIT or ODD_PATTERN.search(plain):
            raise TemplateError("its regular expression is too long, or has a repeated group, a flag or a POSIX class")
        # Python tries each length for each repetition, and each beginning unless the pattern has an anchor.
        loops = sum(map(plain.count, "*+{")) + (not plain.startswith("^") or "|" in plain)
        choices = 2 ** plain.count("?") * min(2 ** plain.count("|"), (plain.count("|") + 1) ** (plain.count("(") + 1))
        self.spend(sum(choices * (len(pattern) + 1) * math.comb(len(item) + loops, loops) for item in items))
        try:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                compiled = re.compile(pattern, flags)
        except re.error:
            raise TemplateError("its regular expression is not valid") from None
        return [item for item in items if compiled.search(item)]
