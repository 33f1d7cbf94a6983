"""The files of the checkout: those that git has or would take, also where git cannot be asked.

There is no `.git` in an archive of the sources, and git refuses a checkout of another user:
https://git-scm.com/docs/git-config#Documentation/git-config.txt-safedirectory
"""

import fnmatch
import functools
import hashlib
import os
import re
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import find_program, run

# What `git describe` prints: the newest tag, the number of commits since, and whether files differ from the last one.
DESCRIBED = re.compile(r"[vV]?(?P<version>[0-9].*?)(-(?P<commits>[0-9]+)-(?P<commit>g[0-9a-f]+))?(?P<dirty>-dirty)?")
TAGGING = "git tag v1.4.0 makes one; or give the version itself"
SYMLINK, SUBMODULE = 0o120000, 0o160000
INDEX_LINE = re.compile(r"(\w) ([0-7]+) (\w+) \d\t([^\0]*?)/?\0")
SUBMODULE_PATH = re.compile(r'(?m)^\s*path\s*=\s*"?(.+?)/?"?\s*$')


class Entry(NamedTuple):
    """A path below the checkout's root; ``is_sparse``: a sparse checkout leaves it out."""

    name: str
    mode: int
    digest: str = ""
    is_sparse: bool = False

    def has_content(self, content: bytes) -> bool:
        """Return whether git has this content for the entry."""
        algorithm = "sha1" if len(self.digest) == 40 else "sha256"
        blob = b"blob %d\0%b" % (len(content), content)
        return hashlib.new(algorithm, blob, usedforsecurity=False).hexdigest() == self.digest


def find_root(path: Path, marker: str = ".git") -> Path | None:
    """Return the nearest directory at or above an absolute path that has the marker file."""
    return next((each for each in (path, *path.parents) if os.path.lexists(each / marker)), None)


def list_special_entries(root: Path) -> tuple[Entry, ...]:
    """Return all but the ordinary files. Where git cannot tell, as in an archive, return those of .gitmodules."""
    index, modules = root / ".git/index", root / ".gitmodules"
    if _is_clone(root):
        # A submodule or a linked worktree has its index elsewhere, and is not remembered.
        entries = _read_index(root, index.stat().st_mtime_ns if index.exists() else object())
        if entries is not None:
            return entries
    text = modules.read_text(errors="replace") if modules.is_file() else ""
    return tuple(Entry(path, SUBMODULE) for path in SUBMODULE_PATH.findall(text))


def _git_for(root: Path) -> list[str]:
    # In a pipeline's container, the checkout often belongs to another user. Its configuration must start no program.
    return ["git", "-c", f"safe.directory={root}", "-c", "core.fsmonitor=false"]


@functools.lru_cache
def _read_index(root: Path, _stamp: object) -> tuple[Entry, ...] | None:
    """Ask git once for each ``_stamp``, because a build lists its directories several times."""
    git = _git_for(root)
    listed = run([*git, "ls-files", "-z", "-t", "--stage"], cwd=root, check=False)
    if listed.returncode:
        return None
    found = [
        Entry(name, int(mode, 8), digest, tag == "S") for tag, mode, digest, name in INDEX_LINE.findall(listed.stdout)
    ]
    # `git update-index --skip-worktree` sets the same mark, and the user may then delete the file.
    is_sparse = any(each.is_sparse for each in found) and (
        run([*git, "config", "--bool", "core.sparseCheckout"], cwd=root, check=False).stdout.strip() == "true"
    )
    return tuple(each for each in found if (is_sparse and each.is_sparse) or each.mode in {SYMLINK, SUBMODULE})


def tagged_version(root: Path) -> str:
    """Return the version that the newest tag of the checkout names; commits since then become its suffix.

    v1.4.0 is 1.4.0, three commits later 1.4.0+3.g1a2b3c4, and with changed files 1.4.0+3.g1a2b3c4.dirty. The settings
    validate the result, and turn a pre-release such as 1.4.0-rc1 into the notation of dpkg and rpm.
    """
    if not find_program("git"):
        raise BuildError("--version git: git is not installed", hint="install it, or give the version itself")
    command = ["git", "describe", "--tags", "--match=[vV][0-9]*", "--match=[0-9]*", "--dirty"]
    described = run(command, cwd=root, check=False)
    if described.returncode:
        raise BuildError(f"--version git: {described.output.strip().splitlines()[-1]}", hint=TAGGING)
    tag = DESCRIBED.fullmatch(described.stdout.strip())
    if not tag:
        raise BuildError(f"--version git: the tag {described.stdout.strip()} has no version", hint=TAGGING)
    suffixes = [part for part in (tag["commits"], tag["commit"], tag["dirty"] and "dirty") if part]
    return "+".join([tag["version"], ".".join(suffixes)] if suffixes else [tag["version"]])


def ask_git(directory: Path, *arguments: str) -> str:
    """Return git's output; it is empty without git, and outside a repository."""
    return run(["git", *arguments], cwd=directory, check=False).stdout if find_program("git") else ""


def _is_clone(root: Path) -> bool:
    """Return whether git can be asked. Without `.git`, it would answer for a repository that contains ``root``."""
    return bool(find_program("git")) and (root / ".git").exists()


def has_commit(root: Path, commit: str) -> bool:
    """Return whether git can read a commit of the checkout."""
    command = ["git", "cat-file", "-e", f"{commit}^{{commit}}"]
    return _is_clone(root) and run(command, cwd=root, check=False).returncode == 0


def clean_commit(root: Path) -> str:
    """Return the commit that the checkout is at; empty if files differ from it, or if git cannot tell."""
    if not _is_clone(root):
        return ""
    changed = run(["git", "status", "--porcelain"], cwd=root, check=False)
    if changed.returncode or changed.stdout:
        return ""
    return ask_git(root, "rev-parse", "--verify", "--quiet", "HEAD").strip()


def project_files(root: Path) -> list[str]:
    """Return the paths of the project's files below ``root``, sorted; what `.gitignore` excludes is not among them."""
    if _is_clone(root):
        listed = run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=root, check=False)
        if listed.returncode == 0:
            # A file that was removed a moment ago is still in the index.
            return sorted(name for name in set(listed.stdout.split("\0")) if name and (root / name).is_file())
    return sorted(_walk_unignored(root))


def _walk_unignored(root: Path) -> Iterator[str]:
    """Yield the same by walking the tree; only the `.gitignore` at its top counts."""
    rules = _read_rules(root / ".gitignore")

    def is_wanted(path: Path, *, is_directory: bool) -> bool:
        rule = deciding_rule(rules, list(path.relative_to(root).parts), is_directory=is_directory)
        return path.name != ".git" and (not rule or rule.startswith("!"))

    for folder, folders, files in root.walk():
        # The walk goes into what is left here.
        folders[:] = [name for name in folders if is_wanted(folder / name, is_directory=True)]
        paths = (folder / name for name in files if is_wanted(folder / name, is_directory=False))
        yield from (str(path.relative_to(root)) for path in paths if path.is_file())


def find_ignored(project: Path, paths: Collection[Path]) -> set[Path]:
    """Return the paths that git ignores and does not track. No directory above them or the project is a symlink."""
    roots = {parent: find_root(parent) for parent in {path.parent for path in paths}}
    ignored: set[Path] = set()
    for root in set(roots.values()):
        own = [path for path in paths if roots[path.parent] == root]
        # A repository that ignores the whole project, such as one of a home directory, says nothing about its files.
        if root and not (root in project.parents and _ignored_in_checkout(root, [project / ".gitignore"])):
            ignored |= _ignored_in_checkout(root, own)
        else:
            ignored |= _ignored_by_rules(project, own)
    return ignored


def _ignored_in_checkout(root: Path, paths: Collection[Path]) -> set[Path]:
    if _is_clone(root):
        names = "".join(f"./{path.relative_to(root)}\0" for path in paths)
        # The user's own list of ignored files may be there.
        env = {name: value for name, value in os.environ.items() if name == "XDG_CONFIG_HOME"}
        answer = run([*_git_for(root), "check-ignore", "-z", "--stdin"], cwd=root, env=env, stdin=names, check=False)
        if answer.returncode in {0, 1}:
            return {root / name for name in answer.stdout.split("\0") if name}
    return _ignored_by_rules(root, paths)


def _ignored_by_rules(top: Path, paths: Collection[Path]) -> set[Path]:
    return {path for path in paths if is_ignored(top, os.path.relpath(path, top))}


def is_ignored(project: Path, name: str) -> bool:
    """Return whether the project's .gitignore files name a file, for a project that git cannot be asked about."""
    parts = name.split("/")
    rules = [_read_rules(project.joinpath(*parts[:depth], ".gitignore")) for depth in range(len(parts))]
    for depth in range(1, len(parts) + 1):
        nearest_first = reversed(range(depth))
        found = (deciding_rule(rules[at], parts[at:depth], is_directory=depth < len(parts)) for at in nearest_first)
        if not next(filter(None, found), "!").startswith("!"):
            return True
    return False


def _read_rules(path: Path) -> list[str]:
    try:
        lines = path.read_text(encoding="utf-8-sig", errors="replace").splitlines()
    except OSError:
        return []
    return [line.rstrip(" ") for line in lines if line.strip() and not line.startswith("#")]


def deciding_rule(rules: Sequence[str], path: list[str], *, is_directory: bool) -> str:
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
