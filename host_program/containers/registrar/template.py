"""Fill Go templates in tags: fields of the container, function calls and pipelines.

https://pkg.go.dev/text/template
"""

from __future__ import annotations

import json
import re
from typing import Any

from host_program.containers.registrar.keys import is_secret
from host_program.containers.registrar.template_functions import (
    CALL_STEPS,
    TEXT_LIMIT,
    Functions,
    TemplateError,
    as_text,
)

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
        for view in self._read():
            tokens = TOKEN.findall(action)[::-1]
            try:
                results.add(as_text(self._pipeline(tokens, view)))
            except RecursionError:
                raise TemplateError("it has too many parentheses") from None
            if tokens:
                raise TemplateError("( is missing")
        if len(results) > 1:
            raise TemplateError("it reads a variable that may be a secret; use a label")
        return results.pop()

    def _read(self) -> list[dict[str, Any]]:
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
        try:
            if token.startswith('"'):
                return json.loads(token, strict=False)
        except ValueError:
            pass
        raise TemplateError(f"{token} is not supported")


def _field(value: Any, path: str) -> Any:
    """Return the value at a path such as .Config.Hostname; None if a map lacks the key."""
    for name in filter(None, path.split(".")):
        if value is not None and not isinstance(value, Map) and not (isinstance(value, dict) and name in value):
            raise TemplateError(f"the field {path} is not supported")
        value = None if value is None else value.get(name)
    return value
