"""List the files of the user's overlay, or of an application's directory.

This module has no heavy imports, because a build that is up to date lists them to find that out.
"""

import codecs
import fnmatch
import itertools
import os
import re
import stat
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from consul_docker_host.core.content import read_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.incomplete import content_fault, find_gaps
from consul_docker_host.core.workspace import content_key, file_digest
lazy from host_program.applications import data_files

# What git, editors and Python leave beside the user's files.
IGNORED = (
    *(".git", ".gitkeep", ".keep", ".DS_Store", "__pycache__"),
    *("*~", "#*#", ".#*", ".*.sw[a-p]", "*.swp", "*.bak", "*.orig"),
)
IGNORED_AT_TOP = ("README.md", ".gitignore", ".gitattributes", ".editorconfig")
# rpmbuild takes these for patterns, macros or quotes.
SPECIAL = re.compile(r"""[*?%${}"'\\]""")
LARGEST_MIB = 256
# The limits of one application.
MOST_FILES, MOST_MIB = 10_000, 512
# Each link to a directory becomes a copy, so a few of them can multiply a tree.
MOST_COPIED_DIRECTORIES = 1000
# In bytes. dpkg, rpm and an update add endings to a name, and dpkg reads a path of up to 1,000 bytes.
LONGEST_NAME, LONGEST_PATH = 240, 800
PROGRAMS = (b"#!", b"\x7fELF", codecs.BOM_UTF8 + b"#!")


@dataclass(frozen=True, slots=True, kw_only=True)
class Found:
    """A file of the overlay, by its path in there; ``fault`` says why it cannot be shipped, with the remedy.

    A symlink has its text in ``link``. ``source`` is the name of the file behind all symlinks, and ``copied_directory``
    that of the symlink to a directory through which it was found.
    """

    name: str
    fault: str = ""
    size: int = 0
    is_executable: bool = False
    is_private: bool = False
    link: str = ""
    source: str = ""
    copied_directory: str = ""


def list_overlay(
    directory: Path, without: Iterable[Path] = (), exclude: Sequence[str] = (), *, application: str = ""
) -> list[Found]:
    """Return the files except ``without``, sorted; symlinks within the directory are followed.

    What the patterns ``exclude`` name is not entered, because live data is often large or unreadable. With
    ``application``, which is what messages call the directory, raise BuildError beyond an application's limits.
    """
    top = Path(os.path.realpath(directory))
    skipped = set(map(os.path.realpath, without))
    gaps = _gaps(top, skipped, exclude)
    found = (file for file in _walk(top, "", (top,), exclude, itertools.count(1)) if file.name not in gaps)
    wanted = (file for file in found if not skipped or os.path.realpath(top / file.name) not in skipped)
    files = itertools.chain(gaps.values(), wanted)
    return list(_within_limits(files, application) if application else files)


def is_private(mode: int) -> bool:
    """Return whether only its owner can read a file of this mode."""
    return not mode & (stat.S_IRGRP | stat.S_IROTH)


def overlay_key(
    directory: Path, without: Iterable[Path] = (), exclude: Sequence[str] = (), *, application: str = ""
) -> str:
    """Return a key that changes with each file's name, content, symlink and the bits of its mode that count."""
    files = list_overlay(directory, without, exclude, application=application)
    return content_key(f"{file!r} {'' if file.fault else file_digest(directory / file.name)}" for file in files)


def _within_limits(files: Iterable[Found], shown: str) -> Iterator[Found]:
    size = 0
    for count, file in enumerate(files, 1):
        size += file.size
        if count > MOST_FILES or size > MOST_MIB << 20:
            limit = f"{MOST_FILES:,} files" if count > MOST_FILES else f"{MOST_MIB} MiB"
            raise BuildError(
                f"{shown}/{file.name}: with this file, the application has more than {limit}",
                hint=f'add what hosts do not need, such as "{file.name.partition("/")[0]}" if it is data,'
                " to exclude in [[applications]], or move it into an image",
            )
        yield file


def _gaps(top: Path, skipped: Collection[str], exclude: Sequence[str]) -> dict[str, Found]:
    """Return what a complete checkout would add to the files, by name; a missing directory stands for all in it."""
    gaps = {}
    for path, fault in find_gaps(top).items():
        parts = path.relative_to(top).parts if path.is_relative_to(top) else ()
        names = ["/".join(parts[: depth + 1]) for depth in range(len(parts))]
        if str(path) not in skipped and not any(_is_left_out(name, exclude) for name in names):
            name = next((name for name in names if not os.path.lexists(top / name)), "/".join(parts))
            gaps[name] = Found(name=name, fault=fault)
    return gaps


def _is_left_out(name: str, exclude: Sequence[str]) -> bool:
    directory, _, base = name.rpartition("/")
    ignored = IGNORED if directory else (*IGNORED, *IGNORED_AT_TOP)
    return any(fnmatch.fnmatchcase(base, pattern) for pattern in ignored) or _is_excluded(name, exclude)


def _is_excluded(name: str, exclude: Sequence[str]) -> bool:
    return bool(exclude and data_files.is_excluded(name, exclude))


def _walk(
    top: Path, below: str, above: tuple[Path, ...], exclude: Sequence[str], copies: Iterator[int]
) -> Iterator[Found]:
    """Yield the files in ``top/below``; ``above`` are the real paths of that directory and of those that lead to it.

    ``copies`` counts the directories that are reached through a link.
    """
    _count_copy(top / below, above[-1], copies)
    try:
        paths = sorted((top / below).iterdir())
    except OSError as error:
        yield Found(name=below, fault=f"{error.strerror}; make it a readable directory")
        return
    for path in paths:
        name = str(path.relative_to(top))
        if _is_left_out(name, exclude):
            continue
        real = Path(os.path.realpath(path))
        link = str(path.readlink()) if path.is_symlink() else ""
        if real != path and top in real.parents and _is_excluded(target := str(real.relative_to(top)), exclude):
            yield Found(name=name, fault=f"leads to {target}, which is excluded; remove the link")
        elif fault := _name_fault(path.name) or _length_fault(name):
            yield Found(name=name, fault=fault)
        elif fault := _file_fault(path, real, above):
            yield Found(name=name, fault=fault, link=link)
        elif fault := content_fault(path):
            yield Found(name=name, fault=fault)
        elif real.is_dir():
            for file in _walk(top, name, (*above, real), exclude, copies):
                yield replace(file, copied_directory=name) if link else file
        else:
            status = real.stat()
            yield Found(
                name=name,
                size=status.st_size,
                is_executable=_is_executable(real, status.st_mode),
                is_private=is_private(status.st_mode),
                link=link,
                source=str(real.relative_to(top)),
            )


def _count_copy(directory: Path, real: Path, copies: Iterator[int]) -> None:
    if directory != real and next(copies) > MOST_COPIED_DIRECTORIES:
        raise BuildError(
            f"{directory}: links to directories would become more than {MOST_COPIED_DIRECTORIES:,} copies",
            hint="remove the links to directories that have such links themselves",
        )


def _is_executable(file: Path, mode: int) -> bool:
    """Return whether a file is a program. On a drive of Windows, every file has the mode of one."""
    if not mode & stat.S_IXUSR:
        return False
    is_named_so = file.suffix in {"", ".sh"} and stat.S_IMODE(mode) != 0o777
    return is_named_so or read_content(file, 8).startswith(PROGRAMS)


def _length_fault(name: str) -> str:
    if len(name.rpartition("/")[2].encode()) > LONGEST_NAME:
        return f"the name has more than {LONGEST_NAME} bytes, so a host could not install it; rename it"
    return f"the path has more than {LONGEST_PATH} bytes; shorten it" if len(name.encode()) > LONGEST_PATH else ""


def _name_fault(name: str) -> str:
    if not name.isprintable():
        return "the name has a control character or is not UTF-8; rename it"
    if special := SPECIAL.search(name):
        return f"the name has the character {special[0]}, which not every package format can carry; rename it"
    return "the name begins or ends with a space; rename it" if name != name.strip() else ""


def _file_fault(path: Path, real: Path, above: tuple[Path, ...]) -> str:
    if not real.is_relative_to(above[0]):
        # git-annex leaves a dangling symlink into .git for a file whose content it has not fetched.
        annexed = "" if os.access(real, os.F_OK) else content_fault(path)
        return annexed or f"is a link to {path.readlink()}, outside the overlay; replace it by a copy"
    if path.is_symlink() and (not real.exists() or any(each.is_relative_to(real) for each in above)):
        return f"is a link to {path.readlink()}, which is missing or contains the link; remove it"
    if not os.access(real, os.R_OK):
        return "cannot be read; check its owner and mode"
    if not (real.is_dir() or real.is_file()):
        return "is a pipe, socket or device; remove it"
    if real.is_file() and real.stat().st_size > LARGEST_MIB << 20:
        return f"is larger than {LARGEST_MIB} MiB; put it into a package of its own, and add that to package.depends"
    return ""
