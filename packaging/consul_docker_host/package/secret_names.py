"""The names of files with secrets: `cdh init` keeps them out of git, and a build refuses them."""

import fnmatch
from collections.abc import Sequence
from pathlib import Path

DIRECTORIES = ("secrets/", "gossip-keys/")
# A pattern that begins with a slash holds only at the top. Below it, files of such names belong into the package:
# an application's settings, or a public key.
FILES = (".env", "/*.env", "/*.key", "*.token", "*.dump", "*.dump.new", "*.tfstate", "*.tfstate.*")
PATTERNS = (*DIRECTORIES, *FILES)


def secret_pattern(name: str) -> str:
    """Return the pattern that makes a file of the project a secret; empty if there is none."""
    parts = name.split("/")
    depths = range(1, len(parts) + 1)
    found = (_last_match(PATTERNS, parts[:depth], is_directory=depth < len(parts)) for depth in depths)
    return next(filter(None, found), "")


def is_ignored(project: Path, name: str) -> bool:
    """Return whether the project's .gitignore files name a file, for a project that git cannot be asked about."""
    parts = name.split("/")
    rules = [_read_rules(project.joinpath(*parts[:depth], ".gitignore")) for depth in range(len(parts))]
    for depth in range(1, len(parts) + 1):
        nearest_first = reversed(range(depth))
        found = (_last_match(rules[at], parts[at:depth], is_directory=depth < len(parts)) for at in nearest_first)
        if not next(filter(None, found), "!").startswith("!"):
            return True
    return False


def _read_rules(path: Path) -> list[str]:
    try:
        lines = path.read_text(encoding="utf-8-sig", errors="replace").splitlines()
    except OSError:
        return []
    return [line.rstrip(" ") for line in lines if line.strip() and not line.startswith("#")]


def _last_match(rules: Sequence[str], path: list[str], *, is_directory: bool) -> str:
    """Return the rule that decides about a path, as in https://git-scm.com/docs/gitignore; empty if none does."""
    for rule in reversed(rules):
        if rule.endswith("/") and not is_directory:
            continue
        pattern = rule.removeprefix("!").removesuffix("/")
        if _matches(path if "/" in pattern else path[-1:], pattern.removeprefix("/").split("/")):
            return rule
    return ""


def _matches(path: list[str], pattern: list[str]) -> bool:
    if not path or not pattern:
        return not path and not pattern
    if pattern[0] == "**":
        return len(pattern) == 1 or any(_matches(path[start:], pattern[1:]) for start in range(len(path)))
    return fnmatch.fnmatchcase(path[0], pattern[0]) and _matches(path[1:], pattern[1:])
