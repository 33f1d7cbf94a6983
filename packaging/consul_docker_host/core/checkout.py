"""The files of the checkout: those that git has or would take, also where git cannot be asked.

There is no `.git` in an archive of the sources, and git refuses a checkout of another user:
https://git-scm.com/docs/git-config#Documentation/git-config.txt-safedirectory
"""

import fnmatch
import os
import re
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import find_program, run

# What `git describe` prints: the newest tag, the number of commits since, and whether files differ from the last one.
DESCRIBED = re.compile(r"[vV]?(?P<version>[0-9].*?)(-(?P<commits>[0-9]+)-(?P<commit>g[0-9a-f]+))?(?P<dirty>-dirty)?")
TAGGING = "git tag v1.4.0 makes one; or give the version itself"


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
    return run(["git", "rev-parse", "--verify", "--quiet", "HEAD"], cwd=root, check=False).stdout.strip()


def project_files(root: Path) -> list[str]:
    """Return the paths of the project's files below ``root``, sorted; what `.gitignore` excludes is not among them."""
    if _is_clone(root):
        listed = run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=root, check=False)
        if listed.returncode == 0:
            # A file that was removed a moment ago is still in the index.
            return sorted(name for name in set(listed.stdout.split("\0")) if name and (root / name).is_file())
    return sorted(walked(root))


def walked(root: Path) -> list[str]:
    """Return the same by walking the tree, with the few forms of patterns that our `.gitignore` has."""
    ignore = root / ".gitignore"
    lines = ignore.read_text().splitlines() if ignore.exists() else []
    patterns = [line for line in lines if line and not line.startswith("#")]
    names = []
    for folder, folders, files in os.walk(root):
        place = Path(folder).relative_to(root)
        # The walk goes into what is left here.
        folders[:] = [
            name for name in folders if name != ".git" and not is_ignored(place / name, patterns, is_folder=True)
        ]
        paths = [place / name for name in files if (root / place / name).is_file()]
        names += [str(path) for path in paths if path != Path(".git") and not is_ignored(path, patterns)]
    return names


def is_ignored(path: Path, patterns: list[str], *, is_folder: bool = False) -> bool:
    """Return whether a pattern excludes a path: from the root where it has a slash within, else in every directory."""
    for pattern in patterns:
        if pattern.endswith("/") and not is_folder:
            continue
        plain = pattern.rstrip("/")
        name = str(path) if "/" in plain else path.name
        if fnmatch.fnmatchcase(name, plain.lstrip("/")):
            return True
    return False
