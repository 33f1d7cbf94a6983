"""Read YAML as Compose does, into values that know their file and line.

PyYAML's own loader follows YAML 1.1, in which `no` is false and `22:22` is a number, and it accepts a key twice.
"""

import json
import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Any

import yaml

from consul_docker_host.core.errors import BuildError

PLAIN = {
    "empty": "|~|null|Null|NULL",
    "boolean": "true|True|TRUE|false|False|FALSE",
    "number": r"[-+]?(0x[0-9a-fA-F]+|0o[0-7]+|[0-9][0-9_]*(\.[0-9]*)?([eE][-+]?[0-9]+)?|\.[0-9]+)",
}
DEEPEST = 100
LARGEST_MIB, MOST_VALUES = 1, 50_000


@dataclass(frozen=True, slots=True, kw_only=True)
class Value:
    """A value of a Compose file; its ``kind`` is string, list, mapping or a key of PLAIN.

    ``place`` is FILE:LINE, and ``home`` is the directory in the application at which a relative path in it begins.
    """

    kind: str = "empty"
    place: str = ""
    home: str = ""
    tag: str = ""
    text: str = ""
    items: tuple[Value, ...] = ()
    keys: dict[str, Value] = field(default_factory=dict)

    @property
    def path(self) -> str:
        """The path that it names, relative to the project's directory unless it is absolute."""
        return posixpath.normpath(posixpath.join(self.home, self.text))

    def get(self, key: str) -> Value:
        """Return the value of a key, which is empty if there is none."""
        return self.keys.get(key) or Value(place=self.place, home=self.home)

    def listed(self) -> tuple[Value, ...]:
        """Return the items of a list, or any other value as the only one."""
        return self.items if self.kind in {"list", "empty"} else (self,)

    def short(self, key: str) -> Value:
        """Return a value that stands by itself in the short syntax, and at this key in the long one."""
        return self.get(key) if self.kind == "mapping" else self

    def named(self) -> dict[str, Value]:
        """Return the keys of a mapping, or the items of a list as keys without values."""
        return self.keys or {each.text.partition("=")[0]: Value(place=each.place) for each in self.items}

    def mistake(self, reason: str, remedy: str = "") -> BuildError:
        """Return an error at this value's line."""
        return BuildError(f"{self.place}: {reason}", hint=remedy)


@dataclass(kw_only=True)
class Reader:
    """Reads one file. ``strings`` collects the values that may have variables, ``errors`` what does not end reading."""

    shown: str
    home: str
    strings: list[Value]
    errors: list[BuildError]
    anchors: dict[str, Value] = field(default_factory=dict)

    def read(self, content: bytes) -> list[Value]:
        """Return the file's documents; raise BuildError if it is not YAML, or beyond a limit."""
        if len(content) > LARGEST_MIB << 20:
            hint = "move large values into files that the services mount"
            raise BuildError(f"{self.shown}: is larger than {LARGEST_MIB} MiB, the limit of a Compose file", hint=hint)
        try:
            text = content.decode(json.detect_encoding(content))
            # Compose's parser is a port of libyaml, which allows tabs in more places than PyYAML's own.
            events = iter(list(self._limited(yaml.parse(text, Loader=getattr(yaml, "CSafeLoader", yaml.SafeLoader)))))
        except UnicodeDecodeError as error:
            line = content.count(b"\n", 0, error.start) + 1
            raise BuildError(f"{self.shown}:{line}: is not UTF-8", hint="save the file as UTF-8") from None
        except yaml.reader.ReaderError as error:
            line = text.encode().count(b"\n", 0, error.position) + 1
            raise BuildError(f"{self.shown}:{line}: has a control character", hint="remove it") from None
        except yaml.MarkedYAMLError as error:
            raise self._not_yaml(error, text.split("\n")) from None
        return [self._value(next(events), events, 0) for each in events if isinstance(each, yaml.DocumentStartEvent)]

    def _limited(self, events: Iterator[Any]) -> Iterator[Any]:
        """Yield the events, and count each alias as all that it repeats, because a few lines can stand for billions."""
        count, begun, sizes = 0, list[tuple[str, int]](), dict[str, int]()
        for event in events:
            if isinstance(event, yaml.CollectionStartEvent):
                begun.append((event.anchor or "", count))
            if isinstance(event, yaml.CollectionEndEvent):
                anchor, before = begun.pop()
                sizes[anchor] = count - before
            else:
                count += sizes.get(event.anchor or "", 1) if isinstance(event, yaml.AliasEvent) else 1
            if count > MOST_VALUES:
                place = f"{self.shown}:{event.start_mark.line + 1}" if event.start_mark else self.shown
                reason = f"has more than {MOST_VALUES:,} keys and values, with all that its aliases repeat"
                raise BuildError(f"{place}: {reason}", hint="nest fewer aliases, or split the file with include:")
            yield event

    def _not_yaml(self, error: yaml.MarkedYAMLError, lines: list[str]) -> BuildError:
        # These are noticed only at a later line.
        is_open = re.search("simple key|quoted|flow", error.context or "")
        mark = error.context_mark if is_open else error.problem_mark
        line = min(mark.line if mark else 0, len(lines) - 1)
        has_tab = re.match(r" *\t", lines[line])
        hint = "indent with spaces, not tabs" if has_tab else "check the indentation, colons and quotes there"
        return BuildError(f"{self.shown}:{line + 1}: is not YAML: {error.problem}", hint=hint)

    def _value(self, event: Any, events: Iterator[Any], depth: int) -> Value:
        value = Value(place=f"{self.shown}:{event.start_mark.line + 1}", home=self.home)
        if depth > DEEPEST:
            raise value.mistake(f"is nested more than {DEEPEST} levels deep")
        if isinstance(event, yaml.AliasEvent):
            if event.anchor not in self.anchors:
                raise value.mistake(f"*{event.anchor} has no anchor", f"define &{event.anchor} above it, in this file")
            return self.anchors[str(event.anchor)]
        if isinstance(event, yaml.ScalarEvent):
            is_plain = not event.style and event.tag != "tag:yaml.org,2002:str"
            kinds = (kind for kind, pattern in PLAIN.items() if is_plain and re.fullmatch(pattern, event.value))
            kind = next(kinds, "string")
            value = replace(value, kind=kind, text="" if kind == "empty" else event.value)
        else:
            inner = []
            while not isinstance(each := next(events), yaml.CollectionEndEvent):
                inner.append(self._value(each, events, depth + 1))
            is_list = isinstance(event, yaml.SequenceStartEvent)
            self.strings += [each for each in (inner if is_list else inner[1::2]) if "$" in each.text]
            parts: dict[str, Any] = {"items": tuple(inner)} if is_list else {"keys": self._keys(inner)}
            value = replace(value, kind="list" if is_list else "mapping", **parts)
        value = replace(value, tag=event.tag or "")
        self.anchors[event.anchor or ""] = value
        return value

    def _keys(self, inner: list[Value]) -> dict[str, Value]:
        own: dict[str, Value] = {}
        merged: dict[str, Value] = {}
        for key, value in zip(inner[::2], inner[1::2], strict=True):
            if key.kind in {"list", "mapping"}:
                self.errors.append(key.mistake("a key is not a string", "put a value that begins with { in quotes"))
            elif key.text == "<<":
                for each in value.listed():
                    merged = each.keys | merged
            elif key.text in own:
                line = own[key.text].place.rpartition(":")[2]
                self.errors.append(key.mistake(f"{key.text} is already set in line {line}", "keep one of them"))
            else:
                own[key.text] = replace(value, place=key.place)
        return merged | own
