"""Recognise what an incomplete checkout leaves in place of content, and name the command that fetches it."""

import os
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from consul_docker_host.core.checkout import SUBMODULE, SYMLINK, Entry, find_root, list_special_entries
from consul_docker_host.core.errors import BuildError

# https://github.com/git-lfs/git-lfs/blob/main/docs/spec.md
LFS_POINTER = re.compile(
    rb"(\xef\xbb\xbf)?version https://(git-lfs|hawser)\.github\.com/spec/v1\r?\n"
    rb"(ext-[^\n]+\n)*oid sha256:[0-9a-f]{64}\r?\nsize [0-9]+\s*"
)
ANNEX_POINTER = re.compile(rb"/annex/objects/[A-Z0-9_]+(-[a-zA-Z][0-9]+)*--\S+\s*")
ANNEX_LINK = re.compile(r"\.git/(.+/)?annex/objects/")
GIT_CRYPT = b"\0GITCRYPT\0"
# Neither a pointer nor the text of a symlink is longer.
HEAD_BYTES = 4096


def refuse_incomplete(path: Path, shown: str) -> None:
    """Raise BuildError if the checkout lacks the content of a path, which the message calls ``shown``."""
    if fault := path_fault(path):
        raise BuildError(f"{shown}: {fault}")


def path_fault(path: Path) -> str:
    """Return why the checkout lacks a file's content, or a whole directory; empty if it does not."""
    real = Path(os.path.realpath(path))
    if fault := content_fault(path):
        return fault
    gaps = find_gaps(real)
    # Git has no entry for a directory, only for the files in it.
    faults = (fault for gap, fault in gaps.items() if real.is_relative_to(gap) or not os.path.lexists(real))
    return next(faults, "")


def content_fault(path: Path) -> str:
    """Return the fault of a file that is a placeholder by its own content; empty for any other path."""
    head = _read_head(path)
    if LFS_POINTER.fullmatch(head):
        git = _git(path.resolve())
        return _fault("is a Git LFS pointer, not the content", path, f"{git} lfs install --local && {git} lfs pull")
    if head.startswith(GIT_CRYPT):
        return _fault("is still encrypted by git-crypt", path, f"{_git(path.resolve())} crypt unlock")
    if ANNEX_POINTER.fullmatch(head) or (not head and _is_dangling_annex_link(path)):
        # A locked file is a symlink into .git, which a package cannot have.
        git, name = _git_and_name(path.parent.resolve() / path.name)
        command = f"{git} annex get {name} && {git} annex unlock {name}"
        return _fault("is a git-annex pointer, not the content", path, command)
    return ""


def find_gaps(real: Path) -> dict[Path, str]:
    """Return the faults that only git's records show, by path: at, above and below a path without symlinks."""
    root = find_root(real) or find_root(real, ".gitmodules")
    return dict(_gaps_in(root, real)) if root else {}


def _gaps_in(root: Path, wanted: Path) -> Iterator[tuple[Path, str]]:
    prefix = "".join(f"{part}/" for part in wanted.relative_to(root).parts)
    for entry in list_special_entries(root):
        if not (f"{entry.name}/".startswith(prefix) or prefix.startswith(f"{entry.name}/")):
            continue
        path = root / entry.name
        if fault := _entry_fault(entry, path):
            yield path, fault
        elif entry.mode == SUBMODULE:
            yield from _gaps_in(path, wanted if wanted.is_relative_to(path) else path)


def _entry_fault(entry: Entry, path: Path) -> str:
    if entry.is_sparse and not os.path.lexists(path):
        return _fault("is left out by a sparse checkout", path, f"{_git(path)} sparse-checkout disable")
    if entry.mode == SUBMODULE and _is_empty(path):
        git, name = _git_and_name(path)
        command = f"{git} submodule update --init --recursive {name}"
        return _fault("needs a submodule that is not checked out", path, command)
    # The user may have replaced the symlink by a file of other content.
    if entry.mode == SYMLINK and not path.is_symlink() and entry.has_content(_read_head(path)):
        git, name = _git_and_name(path)
        command = f"{git} -c core.symlinks=true checkout -- {name}"
        return _fault("is a symlink that git has checked out as a text file", path, command)
    return ""


def _fault(reason: str, path: Path, command: str) -> str:
    place = "run" if find_root(path.absolute()) else "build in a clone of the repository, and run there"
    return f"{reason}; {place}: {command}"


def _git(path: Path) -> str:
    return _git_and_name(path)[0]


def _git_and_name(path: Path) -> tuple[str, str]:
    """Return the words by which git reaches a path's repository from the working directory, and the path for them."""
    root, here = find_root(path.parent), Path.cwd()
    if root is None or root == find_root(here):
        return "git", shlex.quote(os.path.relpath(path))
    return shlex.join(["git", "-C", os.path.relpath(root)]), shlex.quote(str(path.relative_to(root)))


def _read_head(path: Path) -> bytes:
    """Return the beginning of a regular file; the caller reports a file that cannot be read."""
    try:
        if not path.is_file():
            return b""
        with path.open("rb", buffering=0) as file:
            return file.read(HEAD_BYTES)
    except OSError:
        return b""


def _is_empty(directory: Path) -> bool:
    try:
        return not any(directory.iterdir())
    except OSError:
        return False


def _is_dangling_annex_link(path: Path) -> bool:
    try:
        return bool(ANNEX_LINK.search(str(path.readlink()))) and not path.exists()
    except OSError:
        return False
