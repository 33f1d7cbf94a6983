"""Check the rendered tree in this process, before any package is written and without other programs."""

import json
import re
import stat
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from consul_docker_host.package.plan import Entry, Plan

UNIT_SUFFIXES = (".service", ".target", ".path", ".timer", ".socket", ".network", ".netdev", ".dns-delegate")
UNIT_FOLDERS = ("usr/lib/systemd/system/", "etc/systemd/system/")
OWN_PREFIX = "consul-docker-host"
# Everything else on a host belongs to other packages or to nobody.
ROOTS = ("etc/", "usr/bin/", "usr/lib/", "usr/share/")
SECTION = re.compile(r"\[[A-Z][A-Za-z-]*\]")
DIRECTIVE = re.compile(r"[A-Z][A-Za-z0-9]*=.*")
ANY_SECTION, ANY_DIRECTIVE = re.compile(r"\[.*\]"), re.compile(".*=.*")
PROGRAM = re.compile(r"^Exec[A-Za-z]*=[@+!:-]*(/\S+)", re.MULTILINE)
# Only disk images have it.
PRELOAD_UNIT = "consul-docker-host-preload.service"
OWN_UNIT = re.compile(rf"\b{OWN_PREFIX}[a-z-]*\.(?:service|socket|target|path|timer)\b")
VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*=.*")


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """A fault of one file: its path on the host, the line (0: the file as a whole) and the reason."""

    path: str
    line: int
    reason: str

    def __str__(self) -> str:
        position = f"/{self.path}:{self.line}" if self.line else f"/{self.path}"
        return f"{position}: {self.reason}"


def check_tree(plan: Plan) -> list[Finding]:
    """Return every fault of the tree that can be found without another program."""
    findings: list[Finding] = []
    for entry in plan.entries:
        if entry.origin:
            findings += check_own_file(plan, entry)
            continue
        content = (plan.tree / entry.path).read_bytes()
        findings += check_path(entry, content)
        if not entry.path.endswith(".gz"):
            findings += check_text(entry.path, content)
            checker = checker_for(entry.path)
            if checker:
                findings += checker(entry.path, content.decode(errors="replace"))
    return findings + list(check_units_together(plan))


def check_own_file(plan: Plan, entry: Entry) -> Iterator[Finding]:
    """Yield what Consul or systemd could not read in a file of the user's overlay; our style does not apply to it."""
    path = PurePosixPath(entry.path)
    is_consuls = path.parent == PurePosixPath("etc/consul.d") and path.suffix == ".json"
    if not is_consuls and not is_own_unit(entry):
        return
    text = (plan.tree / path).read_text(encoding="utf-8-sig", errors="replace")
    if is_consuls:
        yield from check_json(entry.path, text)
    else:
        # systemd allows more than we write: spaces around a line and its =, and X- names.
        yield from _check_lines(entry.path, map(str.strip, text.split("\n")), ANY_SECTION, ANY_DIRECTIVE)


def is_own_unit(entry: Entry) -> bool:
    """Return whether a file is a unit or a drop-in of the user's overlay."""
    suffixes = (*UNIT_SUFFIXES, ".conf", ".mount", ".automount", ".slice", ".swap")
    return bool(entry.origin) and entry.path.startswith(UNIT_FOLDERS) and entry.path.endswith(suffixes)


def check_path(entry: Entry, content: bytes) -> Iterator[Finding]:
    """Yield the faults of a file's path and mode."""
    if not entry.path.startswith(ROOTS) or ".." in PurePosixPath(entry.path).parts:
        yield Finding(path=entry.path, line=0, reason=f"lies outside {', '.join(ROOTS)}")
    if entry.mode & (stat.S_IWGRP | stat.S_IWOTH):
        yield Finding(path=entry.path, line=0, reason=f"mode {entry.mode:04o} lets users other than root write")
    is_script, is_executable = content.startswith(b"#!"), bool(entry.mode & stat.S_IXUSR)
    if is_script != is_executable:
        reason = "is a script without the executable bit" if is_script else "is executable but not a script"
        yield Finding(path=entry.path, line=0, reason=f"mode {entry.mode:04o}: {reason}")


def check_text(path: str, content: bytes) -> Iterator[Finding]:
    """Yield the faults of a file as a text: every shipped file is UTF-8, and each line ends with a line feed."""
    try:
        text = content.decode()
    except UnicodeDecodeError as error:
        yield Finding(path=path, line=content[: error.start].count(b"\n") + 1, reason="is not UTF-8")
        return
    if "\r" in text or "\0" in text:
        yield Finding(path=path, line=0, reason="contains a carriage return or a NUL")
    if text and not text.endswith("\n"):
        yield Finding(path=path, line=text.count("\n") + 1, reason="does not end with a line feed")


def check_json(path: str, text: str) -> Iterator[Finding]:
    """Yield a JSON file's mistake."""
    try:
        json.loads(text)
    except json.JSONDecodeError as error:
        yield Finding(path=path, line=error.lineno, reason=error.msg)
    except RecursionError, ValueError:
        yield Finding(path=path, line=0, reason="is nested too deeply, or has too long a number")


def check_unit(path: str, text: str) -> Iterator[Finding]:
    """Yield the lines of a unit that systemd would ignore (systemd.syntax(7))."""
    return _check_lines(path, text.splitlines(), SECTION, DIRECTIVE)


def _check_lines(
    path: str, lines: Iterable[str], header: re.Pattern[str], directive: re.Pattern[str]
) -> Iterator[Finding]:
    section = continued = False
    for number, line in enumerate(lines, 1):
        # A comment may stand within a continued line.
        if line.startswith(("#", ";")):
            continue
        was_continued, continued = continued, line.endswith("\\")
        if was_continued or not line.strip():
            continue
        if header.fullmatch(line):
            section = True
        elif not directive.fullmatch(line):
            yield Finding(path=path, line=number, reason=f"is neither a section nor Name=value: {line!r}")
        elif not section:
            yield Finding(path=path, line=number, reason="is before the first section")


def check_variables(path: str, text: str) -> Iterator[Finding]:
    """Yield the lines of an environment file that are not NAME=value."""
    for number, line in enumerate(text.splitlines(), 1):
        if line.strip() and not line.startswith("#") and not VARIABLE.fullmatch(line):
            yield Finding(path=path, line=number, reason=f"is not NAME=value: {line!r}")


def checker_for(path: str) -> Callable[[str, str], Iterator[Finding]] | None:
    """Return the check for a file, chosen by its name."""
    name = PurePosixPath(path)
    if name.suffix == ".json":
        return check_json
    if name.suffix in UNIT_SUFFIXES or (name.suffix == ".conf" and path.startswith("usr/lib/systemd/")):
        return check_unit
    if name.suffix == ".env" or name.parent == PurePosixPath("etc/default"):
        return check_variables
    return None


def check_units_together(plan: Plan) -> Iterator[Finding]:
    """Yield our own programs and units that a unit names but the tree does not contain."""
    paths = {entry.path: entry for entry in plan.entries if not entry.origin}
    # A unit that the settings switched off may still be named, because systemd ignores a missing unit.
    unit_paths = (path for path in (*paths, *plan.left_out) if path.startswith("usr/lib/systemd/system/"))
    units = {PurePosixPath(path).name for path in unit_paths} | {PRELOAD_UNIT}
    for path in paths:
        if not path.startswith("usr/lib/systemd/system/"):
            continue
        text = Path(plan.tree / path).read_text(errors="replace")
        for match in PROGRAM.finditer(text):
            program = match[1].lstrip("/")
            if OWN_PREFIX in program and not (program in paths and paths[program].mode & stat.S_IXUSR):
                yield Finding(
                    path=path, line=_line(text, match), reason=f"/{program} is not an executable of this package"
                )
        for match in OWN_UNIT.finditer(text):
            if match[0] not in units:
                yield Finding(path=path, line=_line(text, match), reason=f"{match[0]} is not a unit of this package")


def _line(text: str, match: re.Match[str]) -> int:
    return text.count("\n", 0, match.start()) + 1
