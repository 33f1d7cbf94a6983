"""Fill Go templates in tags: fields of the container, pipelines, and the functions of Registrator and of Go.

https://pkg.go.dev/text/template
"""

from __future__ import annotations

import contextlib
import json
import math
import re
import warnings
from collections.abc import Callable
from typing import Any

from host_program.containers.registrar.keys import is_secret

# It stands for what cannot be filled. No tag may contain it, so that tag is left out and the others stay.
UNFILLED = "\0"
LENGTH_LIMIT = 4096
STRING = r'"(?:[^"\\\n]|\\.)*"|`[^`]*`'
ACTION = re.compile(rf"\{{\{{(-\s)?(/\*.*?\*/|(?:{STRING}|[^\"`])*?)(\s-)?\}}\}}", re.DOTALL)
TOKEN = re.compile(rf"{STRING}|\)[.\w]*|[(|]|[^\s()|\"`]+")
NUMBER = re.compile("[-+]?(0|[1-9][0-9]{0,17})")
# These span several actions, so the text between them must not become tags either.
BLOCK = re.compile(r"\s*(if|else|end|range|with|define|block)\b")
# The fields by the names that Registrator's Docker client gives them, which differ from Docker's in their case at most.
# "*" is any key of a map. Other fields are left out: a log driver's options, for one, may contain a token.
ADDRESSES = {"IPAddress": "", "Gateway": "", "GlobalIPv6Address": "", "MacAddress": ""}
FIELDS: dict[str, Any] = {
    **dict.fromkeys(("ID", "Name", "Image", "Path", "Driver", "Platform"), ""),
    "Args": [""],
    "Config": {
        **dict.fromkeys(("Hostname", "Domainname", "Image", "User", "WorkingDir", "StopSignal"), ""),
        **{name: [""] for name in ("Env", "Cmd", "Entrypoint")},
        "Labels": {"*": ""},
    },
    "HostConfig": {"NetworkMode": "", "Memory": 0, "CPUShares": 0, "Privileged": False, "RestartPolicy": {"Name": ""}},
    "NetworkSettings": {
        **ADDRESSES,
        "Networks": {"*": {**ADDRESSES, "NetworkID": "", "Aliases": [""]}},
        "Ports": {"*": [{"HostIP": "", "HostPort": ""}]},
    },
    "State": {"Pid": 0, "Status": ""},
}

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


class Map(dict[str, Any]):
    """A map, in which any key may be looked up, unlike in a structure."""


def _select(value: Any, fields: Any) -> Any:
    """Return those parts of Docker's description that a template may read; a missing one is empty."""
    if isinstance(fields, list):
        return [_select(each, fields[0]) for each in value or ()]
    if not isinstance(fields, dict):
        return value or fields
    if "*" in fields:
        return Map({key: _select(each, fields["*"]) for key, each in (value or {}).items()})
    folded = {key.lower(): each for key, each in (value or {}).items()}
    return {name: _select(folded.get(name.lower()), inner) for name, inner in fields.items()}


class Templates:
    """The templates of one container; variables that look like secrets are read only with ``has_all_variables``."""

    def __init__(self, container: dict[str, Any], *, has_all_variables: bool) -> None:
        self._container = container
        self._has_all_variables = has_all_variables
        self._functions = Functions()
        self._filled: dict[str, tuple[str, list[str]]] = {}
        # The container with all variables, and without secrets if it has any.
        self._views: list[dict[str, Any]] = []

    def fill(self, text: str) -> tuple[str, list[str]]:
        """Return the text with its actions filled in or replaced by UNFILLED, and the reasons for the latter."""
        if "{{" not in text:
            return text, []
        if text not in self._filled:
            try:
                self._filled[text] = self._fill(text)
            except TemplateError as error:
                _, end, rest = text.rpartition("}}")
                rest = rest.partition("{{")[0] + UNFILLED if "{{" in rest else rest
                self._filled[text] = text.partition("{{")[0] + UNFILLED + (rest if end else ""), [str(error)]
        return self._filled[text]

    def _fill(self, text: str) -> tuple[str, list[str]]:
        if len(text) > LENGTH_LIMIT:
            raise TemplateError(f"it is longer than {LENGTH_LIMIT} characters")
        filled, reasons = "", []
        while "{{" in text:
            self._functions.spend(CALL_STEPS)
            begin = text.index("{{")
            match = ACTION.match(text, begin)
            if not match:
                raise TemplateError("}} or a quotation mark is missing")
            block = BLOCK.match(match[2])
            if block:
                raise TemplateError(f"{block[1]} is not supported")
            filled += text[:begin].rstrip() if match[1] else text[:begin]
            text = text[match.end() :].lstrip() if match[3] else text[match.end() :]
            try:
                filled += "" if match[2].startswith("/*") else self._action(match[2])
            except TemplateError as error:
                filled += UNFILLED
                reasons.append(str(error))
            if len(filled) > TEXT_LIMIT:
                raise TemplateError("its result is too long")
        return filled + text, reasons

    def _action(self, action: str) -> str:
        results = set()
        for view in self._read_views():
            tokens = TOKEN.findall(action)[::-1]
            try:
                results.add(_as_text(self._pipeline(tokens, view)))
            except RecursionError:
                raise TemplateError("it has too many parentheses") from None
            if tokens:
                raise TemplateError("( is missing")
        if len(results) > 1:
            raise TemplateError("it reads a variable that may be a secret; use a label")
        return results.pop()

    def _read_views(self) -> list[dict[str, Any]]:
        if not self._views:
            whole = _select(self._container, FIELDS)
            lines = whole["Config"]["Env"]
            # The positions stay, so that an index finds the same variable in both.
            masked = [f"{line.partition('=')[0]}=" if is_secret(*line.partition("=")[::2]) else line for line in lines]
            is_same = self._has_all_variables or masked == lines
            self._views = [whole] if is_same else [{**whole, "Config": {**whole["Config"], "Env": masked}}, whole]
        return self._views

    def _pipeline(self, tokens: list[str], view: dict[str, Any]) -> Any:
        """Return the value of the commands at the end of ``tokens``, up to a closing parenthesis."""
        piped: list[Any] = []
        while True:
            name = tokens.pop() if tokens and tokens[-1].isidentifier() else ""
            values = []
            while tokens and tokens[-1][0] not in "|)":
                values.append(self._operand(tokens, view))
            if not name and len(values + piped) != 1:
                raise TemplateError("a command must be one value, or a function with its arguments")
            piped = [self._functions.call(name, values + piped)] if name else values + piped
            if not tokens or tokens[-1] != "|":
                return piped[0]
            tokens.pop()

    def _operand(self, tokens: list[str], view: dict[str, Any]) -> Any:
        token = tokens.pop()
        if token == "(":  # noqa: S105 - a token of the syntax
            value = self._pipeline(tokens, view)
            if not tokens:
                raise TemplateError(") is missing")
            return _field(value, tokens.pop()[1:])
        if token.startswith((".", "$.")):
            return _field(view, token.lstrip("$"))
        if token.startswith("`"):
            return token[1:-1]
        if NUMBER.fullmatch(token):
            return int(token)
        if token.startswith('"'):
            with contextlib.suppress(ValueError):
                return json.loads(token, strict=False)
        raise TemplateError(f"{token} is not supported")


def _field(value: Any, path: str) -> Any:
    """Return the value at a path such as .Config.Hostname; None if a map lacks the key."""
    for name in filter(None, path.split(".")):
        if value is not None and not isinstance(value, Map) and not (isinstance(value, dict) and name in value):
            raise TemplateError(f"the field {path} is not supported")
        value = None if value is None else value.get(name)
    return value


def _as_text(value: Any) -> str:
    """Return a value as Go prints it."""
    if value is None:
        raise TemplateError("the container has no such value")
    if isinstance(value, dict):
        raise TemplateError("a whole map or structure cannot be printed; name one of its fields")
    if isinstance(value, list):
        return f"[{' '.join(map(_as_text, value))}]"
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
    texts = map(_as_text, values)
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
        if all(map(isinstance, arguments, types)):
            with contextlib.suppress(TypeError, IndexError, OverflowError, UnicodeError):
                return function(*arguments)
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
