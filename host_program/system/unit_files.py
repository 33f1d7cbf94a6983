"""Read systemd's unit files, from the disk and not from systemd, which may know an older version of them.

This works as well below a prefix, and in a maintainer script, before systemd has read the files again. The rules are
those of systemd.unit(5), systemd.exec(5) and systemd.service(5).
"""

from __future__ import annotations

import glob
import os
import re
import stat
from typing import NamedTuple

from host_program.system.chroot import is_chroot
from host_program.system.files import Prefixed, matching, read_text

# In the order of precedence: https://www.freedesktop.org/software/systemd/man/latest/systemd.unit.html
DIRECTORIES = (
    "/etc/systemd/system.control",
    "/run/systemd/system.control",
    "/run/systemd/transient",
    "/run/systemd/generator.early",
    "/etc/systemd/system",
    "/run/systemd/system",
    "/run/systemd/generator",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
    "/run/systemd/generator.late",
)
# Every drop-in of this package has this text in its name, wherever it lies.
OURS = "consul-docker-host"
# The prefixes of a command line that change how systemd runs it: systemd.service(5), "Command lines".
PREFIXES = "@-:+!|"
VARIABLE = re.compile(r"\$\$|\$\{([A-Za-z_]\w*)\}")
WHOLE_VARIABLE = re.compile(r"\$([A-Za-z_]\w*)")
SPECIFIER = re.compile(r"%(.)")
ESCAPED = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v", "s": " "}
ESCAPE = re.compile(r"\\(?:x([0-9a-fA-F]{2})|([0-7]{3})|u([0-9a-fA-F]{4})|(.))", re.DOTALL)
# A word consists of parts in double quotes, in single quotes, and without quotes. The last quote may be missing.
PART = re.compile(r""" "((?:\\.|[^"])*)"? | '((?:\\.|[^'])*)'? | ((?:\\.|[^\s"'])+) """, re.DOTALL | re.VERBOSE)
WORD = re.compile(f"(?:{PART.pattern})+", PART.flags)
LINE_LIMIT = 1024 * 1024


class Entry(NamedTuple):
    """A line of a unit file: its section, key and value, and where it stands."""

    section: str
    key: str
    value: str
    path: str
    line: int

    @property
    def place(self) -> str:
        """The file and the line."""
        return f"{self.path}:{self.line}"


class UnitFile(NamedTuple):
    """A unit with its drop-ins: the path of its own file and all lines in systemd's order."""

    name: str
    path: str
    is_masked: bool
    entries: tuple[Entry, ...]

    def all(self, key: str, section: str = "Service") -> list[Entry]:
        """Return the lines of a key that may be given more than once; an empty value resets it."""
        entries: list[Entry] = []
        for entry in self.entries:
            if (entry.section, entry.key) == (section, key):
                entries = [*entries, entry] if entry.value else []
        return entries

    def last(self, key: str, section: str = "Service") -> str:
        """Return the value of a key of which the last line counts; empty if there is none."""
        values = [entry.value for entry in self.entries if (entry.section, entry.key) == (section, key)]
        return values[-1] if values else ""


def load(host: Prefixed, name: str, *, with_ours: bool = False) -> UnitFile | None:
    """Read a unit and its drop-ins, without those of this package unless ``with_ours``; None if there is no unit."""
    places = (f"{directory}/{each}" for each in _with_template(name) for directory in _directories(host))
    path = next((place for place in places if os.path.lexists(host.path(place))), "")
    if not path:
        return None
    if _is_mask(host.path(path)):
        return UnitFile(name, path, is_masked=True, entries=())
    entries = _parse(host, path)
    for place in _drop_ins(host, name):
        if with_ours or OURS not in os.path.basename(place):
            entries += _parse(host, place)
    return UnitFile(name, path, is_masked=False, entries=tuple(entries))


def names(host: Prefixed) -> list[str]:
    """Return the names of all service units that have a file, without duplicates."""
    paths = matching(host, *(f"{directory}/*.service" for directory in _directories(host)))
    return sorted({os.path.basename(path) for path in paths})


def command_words(value: str, environment: dict[str, str], specifiers: dict[str, str]) -> list[str]:
    """Return the program and the arguments of a command line as systemd runs them, without systemd's own prefixes."""
    stripped = value.lstrip(PREFIXES)
    is_expanded = ":" not in value[: len(value) - len(stripped)]
    words: list[str] = []
    for word, is_quoted in split(stripped):
        if word == ";" and not is_quoted:
            break
        text = expand_specifiers(word, specifiers)
        whole = WHOLE_VARIABLE.fullmatch(text)
        if is_expanded and whole:
            words += [each for each, _ in split(environment.get(whole[1], ""), has_escapes=False)]
        elif is_expanded:
            words.append(VARIABLE.sub(lambda match: environment.get(match[1], "") if match[1] else "$", text))
        else:
            words.append(text)
    return words


def split(text: str, *, has_escapes: bool = True) -> list[tuple[str, bool]]:
    """Return the words of a value as systemd splits it, each with whether a part of it was quoted.

    A backslash before a letter is an escape, as in C, or without ``has_escapes`` only keeps the next character.
    """
    words = []
    for word in WORD.finditer(text):
        parts = (part[1] or part[2] or part[3] or "" for part in PART.finditer(word[0]))
        plain = (ESCAPE.sub(_unescape if has_escapes else lambda escape: escape[0][1:], part) for part in parts)
        words.append(("".join(plain), word[1] is not None or word[2] is not None))
    return words


def _unescape(escape: re.Match[str]) -> str:
    if escape[4]:
        return ESCAPED.get(escape[4], escape[4])
    return chr(int(escape[1] or escape[2] or escape[3], 8 if escape[2] else 16))


def expand_specifiers(text: str, specifiers: dict[str, str]) -> str:
    """Replace systemd's % specifiers; one that is not known is kept."""
    return SPECIFIER.sub(lambda match: specifiers.get(match[1], match[0]), text)


def specifiers_of(unit: str) -> dict[str, str]:
    """Return the values of systemd's specifiers for a unit of the system's manager."""
    base = unit.rpartition(".")[0]
    prefix, _, instance = base.partition("@")
    node = os.uname().nodename
    ours = {"%": "%", "n": unit, "N": base, "p": prefix, "i": instance, "H": node, "l": node.partition(".")[0]}
    manager = {"t": "/run", "S": "/var/lib", "C": "/var/cache", "L": "/var/log", "E": "/etc", "h": "/root", "u": "root"}
    return {**ours, **manager}


def environment_of(host: Prefixed, unit: UnitFile) -> dict[str, str]:
    """Return the variables that the unit itself sets: its Environment= lines, then its files, as systemd does."""
    specifiers = specifiers_of(unit.name)
    variables: dict[str, str] = {}
    for entry in unit.all("Environment"):
        for word, _ in split(entry.value):
            name, has_value, value = expand_specifiers(word, specifiers).partition("=")
            if has_value:
                variables[name] = value
    for entry in unit.all("EnvironmentFile"):
        place = expand_specifiers(entry.value.lstrip("-").strip("\"'"), specifiers)
        for path in matching(host, place):
            variables.update(read_environment_file(read_text(host.path(path), LINE_LIMIT)))
    return variables


def read_environment_file(text: str) -> dict[str, str]:
    """Return the variables of a file of EnvironmentFile=: quotes may surround a value, and lines may be continued.

    Which backslashes are removed depends on the quotes: systemd.exec(5).
    """
    variables = {}
    for line in map(str.strip, re.sub(r"\\\r?\n", "", text).splitlines()):
        name, has_value, value = line.partition("=")
        if line[:1] in {"#", ";"} or not has_value:
            continue
        value = value.strip()
        quote = value[0] if len(value) > 1 and value[0] in "\"'" and value[-1] == value[0] else ""
        if quote:
            value = value[1:-1]
        if quote != "'":
            value = re.sub(r'\\(["\\`$])' if quote else r"\\(.)", r"\1", value)
        variables[name.strip()] = value
    return variables


def _with_template(name: str) -> list[str]:
    # The file of an instance, such as consul@server.service, is its template if it has none of its own.
    return list(dict.fromkeys((name, re.sub(r"@.+(?=\.)", "@", name))))


def _is_mask(path: str) -> bool:
    if os.path.islink(path) and os.readlink(path) == "/dev/null":
        return True
    try:
        state = os.stat(path)
    except OSError:
        return False
    return state.st_size == 0 or not stat.S_ISREG(state.st_mode)


def _drop_ins(host: Prefixed, name: str) -> list[str]:
    """Return the drop-ins in the order in which they apply; of the same name the one of the first directory counts."""
    chosen: dict[str, str] = {}
    for each in (*_with_template(name), "service"):
        for path in matching(host, *(f"{directory}/{glob.escape(each)}.d/*.conf" for directory in _directories(host))):
            chosen.setdefault(os.path.basename(path), path)
    return [chosen[base] for base in sorted(chosen) if not _is_mask(host.path(chosen[base]))]


def _parse(host: Prefixed, path: str) -> list[Entry]:
    entries: list[Entry] = []
    section, pending, start = "", "", 0
    for number, raw in enumerate(read_text(host.path(path), LINE_LIMIT).splitlines(), start=1):
        line = raw.strip()
        # Comments and nothing else may stand between the parts of a continued line.
        if line[:1] in {"#", ";"} or (not line and not pending):
            continue
        start = start if pending else number
        if line.endswith("\\"):
            pending += line[:-1] + " "
            continue
        line, pending = pending + line, ""
        if line.startswith("["):
            section = line.strip("[]")
        else:
            key, has_value, value = line.partition("=")
            if has_value:
                entries.append(Entry(section, key.strip(), value.strip(), path, start))
    return entries


def _directories(host: Prefixed) -> tuple[str, ...]:
    """Return the directories of units; in a chroot, those in /run are the build machine's."""
    return tuple(each for each in DIRECTORIES if not (each.startswith("/run/") and is_chroot(host.root)))
