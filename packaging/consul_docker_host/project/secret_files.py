"""Keep a project's files with secrets out of git."""

import os
import shlex
from pathlib import Path

from consul_docker_host.core.report import say, warn
from consul_docker_host.core.run import find_program, run
from consul_docker_host.package import secret_names

HEADING = "# Secrets, and files that contain them"


def ignore_secrets(directory: Path) -> None:
    """Add the patterns that the directory's .gitignore lacks, and warn of secrets that git has already."""
    path = directory / ".gitignore"
    shown = os.path.relpath(path)
    present = path.read_bytes() if path.is_file() else b""
    if path.is_symlink() or b"\0" in present:
        patterns = " ".join(secret_names.PATTERNS)
        warn(f"{shown}: git reads neither a link nor UTF-16; make it a file in UTF-8, with: {patterns}")
    elif lacking := _lacking(present):
        _append(path, present, [HEADING, *lacking])
        say(f"added to {shown}: {' '.join(lacking)}")
    if tracked := _tracked(directory):
        warn(f"git has these secrets already; change them, and run: git rm --cached {shlex.join(tracked)}")


def _lacking(present: bytes) -> list[str]:
    """Return the patterns that are not there. One that the user has negated stays so."""
    lines = present.decode("utf-8-sig", errors="replace").splitlines()
    named = {line.rstrip(" ").removeprefix("!") for line in lines}
    return [pattern for pattern in secret_names.PATTERNS if pattern not in named]


def _append(path: Path, present: bytes, lines: list[str]) -> None:
    newline = "\r\n" if b"\r\n" in present else "\n"
    with path.open("a", newline=newline) as file:
        if present:
            file.write("\n")
        file.writelines(f"{line}\n" for line in lines)


def _tracked(directory: Path) -> list[str]:
    """Return the files of the secrets' directories in git's index, on which a .gitignore has no effect."""
    if not find_program("git"):
        return []
    listed = run(["git", "ls-files", "-z", "--", *secret_names.DIRECTORIES], cwd=directory, check=False)
    paths = [directory / name for name in listed.stdout.split("\0") if name]
    return [os.path.relpath(path) for path in paths if not path.name.startswith(".git")]
