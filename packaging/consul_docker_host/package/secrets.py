"""Recognise secrets by the names, modes and content of files, and refuse them unless package.harmless names them."""

import codecs
import contextlib
import json
import os
import re
import shlex
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from consul_docker_host.core.checkout import ask_git, deciding_rule, find_ignored
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.description import TEMPLATE_SUFFIX
from consul_docker_host.package.overlay_files import Found, is_private
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.sources import PROJECT_FILE
lazy from host_program.applications import env_file

PUBLIC = "everybody who gets the package can read it"
# A script may name the first line of a PEM file, so the key's text must follow. DER begins with the version, 0 or 1.
PRIVATE_KEY = re.compile(
    rb"-----BEGIN [A-Z0-9 ]*PRIVATE KEY( BLOCK)?-----(?>(\\[rn]|\s|[A-Za-z-]+: [^\n]*\n)*)[A-Za-z0-9+/]{16}"
    rb"|AGE-SECRET-KEY-1[0-9A-Z]{58}|\APuTTY-User-Key-File-|\A\x30(?s:\x82..|\x81.|.)\x02\x01[\x00\x01][\x02\x04\x30]"
)
JOIN_TOKEN = re.compile(rb"CDH[0-9]+-(client|server)-[A-Za-z0-9_-]{40}")
# `cdh init` keeps these out of git, and a build refuses them.
SECRET_DIRECTORIES = ("secrets/", "gossip-keys/")
# A pattern that begins with a slash holds only at the top. Below it, files of such names belong into the package:
# an application's settings, or a public key.
SECRET_FILES = (".env", "/*.env", "/*.key", "*.token", "*.dump", "*.dump.new", "*.tfstate", "*.tfstate.*")
SECRET_PATTERNS = (*SECRET_DIRECTORIES, *SECRET_FILES)
EXAMPLES = frozenset({"example", "sample", "template", "dist"})
SECRET_NAME = re.compile(
    r"[\w.-]*(PASSWORD|PASSWD|PASSPHRASE|SECRET|TOKEN|SECRET_KEY_BASE|\w_(PASS|PWD)"
    r"|(API|ACCESS|SECRET|PRIVATE|APP|MASTER|ENCRYPTION)_?KEY)",
    re.IGNORECASE,
)
# Nothing, a switch, the path of the file that has the secret, or a text with a variable that hosts set.
NO_SECRET = re.compile(
    r"|(?i:true|false|yes|no|on|off|none|null|0|1)|\.{0,2}(/[a-z0-9_.-]+)+|\$.*|.*(\$\{|\W\$[A-Z]).*", re.DOTALL
)
PASSWORD_IN_URL = re.compile(r"://[^\s:/@]*:[^\s$/@]+@")
# A line by itself, which also finds a variable behind one with an open quote.
VARIABLE_LINE = re.compile(
    r"""[ \t]*(?:export +)?(?P<name>\w+) *[=:] *(?P<quote>["']?)(?P<value>.*?)(?:(?P=quote) *(?: #.*)?)"""
)


@dataclass(slots=True, kw_only=True)
class Suspects:
    """The files and variables that a build refuses. ``declared`` is package.harmless, and ``found`` what it lacks.

    A file is given by its path in the ``project``; a directory stands for all files in it.
    """

    project: Path
    declared: Sequence[str]
    found: list[str] = field(default_factory=list)
    _refused: set[Path] = field(default_factory=set)

    def is_harmless(self, origin: str) -> bool:
        """Return whether the settings declare a file harmless."""
        path = self._path(origin)
        return any(path.is_relative_to(self._path(each)) for each in self.declared if each)

    def file(self, origin: str, error: BuildError) -> Iterator[BuildError]:
        """Yield the error of a file, unless the file is declared harmless or has been refused already."""
        path = self._path(origin)
        if not self.is_harmless(origin) and self._refused.isdisjoint((path, *path.parents)):
            self.never(origin)
            self.found.append(origin)
            yield error

    def never(self, origin: str) -> None:
        """Record that a file has an error which no declaration lifts, so that the advice does not name it."""
        self._refused.add(self._path(origin))

    def variables(self, names: Sequence[str], error: BuildError) -> Iterator[BuildError]:
        """Yield an error, unless all of its variables are declared harmless."""
        if undeclared := [name for name in names if name not in self.declared]:
            self.found += undeclared
            yield error

    def _path(self, name: str) -> Path:
        return Path(os.path.normpath(self.project / name))


@contextlib.contextmanager
def collecting(settings: Settings, work: Workspace, outer: Suspects | None = None) -> Iterator[Suspects]:
    """Yield the suspects, and add the line for all of them to the block's BuildError.

    A table has the key only once, so the line is left to the block of ``outer`` if there is one.
    """
    suspects = outer or Suspects(project=work.project, declared=settings.package.harmless)
    try:
        yield suspects
    except BuildError as error:
        if outer or not suspects.found:
            raise
        names = json.dumps(list(dict.fromkeys((*suspects.declared, *suspects.found))), ensure_ascii=False)
        advice = f"if everybody may read these, write in [package] of {PROJECT_FILE}:\n  harmless = {names}"
        raise BuildError(error.message, hint=f"{error.hint}\n  {advice}" if error.hint else advice) from None


def secret_pattern(name: str) -> str:
    """Return the pattern that makes a file of the project a secret; empty if there is none."""
    parts = name.split("/")
    depths = range(1, len(parts) + 1)
    found = (deciding_rule(SECRET_PATTERNS, parts[:depth], is_directory=depth < len(parts)) for depth in depths)
    return next(filter(None, found), "")


def find_private_files(project: Path, directory: Path, found: Iterable[Found]) -> set[str]:
    """Return the names of the directory's files that are private on purpose.

    With umask 077 the settings file and the directory are private as well, and a file's mode says nothing. Then only
    the files that git ignores count. Git records no such mode, so one of these two signs is enough for a tracked file.
    """
    private = [file for file in found if file.is_private]
    if not private:
        return set()
    settings = project / PROJECT_FILE
    signs = [is_private(each.stat().st_mode) for each in (settings if settings.exists() else project, directory)]
    if not any(signs):
        return {file.name for file in private}
    tracked = set(ask_git(directory, "ls-files", "-z", "--cached", "--recurse-submodules").split("\0"))
    untracked = [file for file in private if file.source not in tracked]
    if not all(signs):
        return {file.name for file in untracked}
    ignored = find_ignored(project.resolve(), [directory.resolve() / file.source for file in untracked])
    return {file.name for file in untracked if directory.resolve() / file.source in ignored}


def refuse_secret_files(
    work: Workspace, directory: Path, found: Sequence[Found], suspects: Suspects, removal: Callable[[str], str]
) -> Iterator[BuildError]:
    """Yield the errors of a directory's files; ``removal`` says how to leave out the file of a name."""
    private = find_private_files(work.project, directory, found)
    for file in (each for each in found if not each.fault):
        path = directory / file.name
        origin, hint = work.shown(path), removal(file.name)
        if pattern := secret_pattern(os.path.relpath(path, work.project).removesuffix(TEMPLATE_SUFFIX)):
            reason = f"has the name of a secret ({pattern})"
        elif file.name in private:
            reason = f"is private (mode {path.stat().st_mode & 0o777:04o})"
            hint += f"\n  if the mode is an accident, run: chmod a+r {shlex.quote(origin)}"
        else:
            continue
        yield from suspects.file(origin, BuildError(f"{origin}: {reason}, but {PUBLIC}", hint=hint))


def is_secret(name: str, value: str) -> bool:
    """Return whether a variable has a secret; a $ in its value begins a reference."""
    if PASSWORD_IN_URL.search(value):
        return True
    # PROXY_PASS is nginx's word for an address.
    is_address = name.upper().endswith("PROXY_PASS")
    return bool(SECRET_NAME.fullmatch(name)) and not is_address and not NO_SECRET.fullmatch(value.strip())


def is_env_file(path: str) -> bool:
    """Return whether a file has the name of an env file, and not that of an example."""
    base = PurePosixPath(path).name
    return (base.endswith(".env") or base.startswith(".env.")) and EXAMPLES.isdisjoint(base.split("."))


def secrets_of_env_file(content: bytes) -> dict[str, int]:
    """Return the first line of each variable that has a secret, by its name."""
    text = decoded(content)
    found = [
        (entry.line, entry.name)
        for entry in env_file.entries(text)
        if is_secret(entry.name, entry.value.replace("$" if entry.is_literal else "$$", "_"))
        and not (entry.value.startswith("# ") and not entry.is_literal)
    ]
    for number, line in enumerate(text.split("\n"), 1):
        match = VARIABLE_LINE.fullmatch(line)
        if match and not match["value"].startswith("#") and is_secret(match["name"], match["value"]):
            found.append((number, match["name"]))
    lines: dict[str, int] = {}
    for number, name in sorted(found):
        lines.setdefault(name, number)
    return lines


def decoded(content: bytes) -> str:
    """Return a file's text with line feeds. Without its zero bytes, the ASCII in UTF-16 reads as it does in UTF-8."""
    plain = content.replace(b"\0", b"").removeprefix(codecs.BOM_UTF16_LE).removeprefix(codecs.BOM_UTF16_BE)
    return re.sub(r"\r\n?", "\n", plain.decode("utf-8-sig", errors="replace"))
