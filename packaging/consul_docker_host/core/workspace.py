"""Paths of the sources, the project and the user's cache, and writing files so that readers never see a part."""

import contextlib
import errno
import hashlib
import os
import shutil
import stat
import tempfile
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

from consul_docker_host.core.invocation import DATA, IS_INSTALLED, PACKAGE, invocation
from consul_docker_host.core.locks import Lock

PROJECT = "consul-docker-host"
# Directories in dist/ with this prefix are not complete yet.
BESIDE = ".new-"
LOCK_SECONDS = 600.0
# Our own sources: the checkout, or the data of an installation, which is only read.
ROOT = DATA if IS_INSTALLED else PACKAGE.parents[1]


@dataclass(frozen=True, slots=True, kw_only=True)
class Workspace:
    """The directories of one build; tests pass their own root, and ``out`` replaces dist/.

    ``root`` has our sources. ``own`` is the user's project; without one, the checkout is the project.
    """

    root: Path = ROOT
    out: Path | None = None
    own: Path | None = field(default_factory=lambda: invocation().project)

    @property
    def project(self) -> Path:
        """The directory of build/ and dist/, at which the relative paths of the settings start."""
        return self.own or self.root

    @property
    def files(self) -> Path:
        """The payload as it lands on disk."""
        return self.root / "files"

    @property
    def program(self) -> Path:
        """The host's program, which an installation has beside the builder."""
        return (PACKAGE.parent if self.root == DATA else self.root) / "host_program"

    @property
    def packaging(self) -> Path:
        """The source root of the builder, with the packages' descriptions and scripts."""
        return self.root / "packaging"

    @property
    def build(self) -> Path:
        """Rendered trees, and the records that one build leaves for the next."""
        # The user's project may have a build/ of its own.
        return self.own / "build" / "cdh" if self.own else self.root / "build"

    @property
    def bytecode(self) -> dict[str, str]:
        """The variables by which Python keeps compiled modules in build/, also where the caller wants none at all.

        Many pipelines forbid bytecode, and a process with hundreds of modules then compiles them at each start.
        """
        return {"PYTHONPYCACHEPREFIX": str(self.build / "compiled"), "PYTHONDONTWRITEBYTECODE": ""}

    @property
    def dist(self) -> Path:
        """The artefacts."""
        return self.out or self.project / "dist"

    def shown(self, path: Path) -> str:
        """Return a path for messages: below the project if it is there."""
        return str(path.relative_to(self.project) if path.is_relative_to(self.project) else path)

    def memory(self, name: str) -> Path:
        """Return the path in build/ of something that is remembered of the artefacts; every ``out`` has its own."""
        return self.build / (f"{name}-{content_key([str(self.out)])[:16]}" if self.out else name)

    def into(self, folder: str) -> Workspace:
        """Return the workspace with the artefacts in ``folder``, relative to the working directory; empty: in dist/."""
        return replace(self, out=Path(folder).absolute()) if folder else self


def cache_path(*parts: str) -> Path:
    """Return a path in the user's cache, below ``$XDG_CACHE_HOME`` or ``~/.cache``, without creating it."""
    try:
        base = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    except RuntimeError:  # neither HOME nor an entry in passwd, as in some containers
        base = Path(tempfile.gettempdir(), f"cache-{os.getuid()}")
    return Path(base, PROJECT, *parts)


def cache_folder(*parts: str) -> Path:
    """Return a directory in the user's cache, and create it if it is missing."""
    folder = cache_path(*parts)
    folder.mkdir(parents=True, exist_ok=True)
    return folder


@contextlib.contextmanager
def only_one(work: Workspace) -> Iterator[None]:
    """Keep other builds of this project out of build/ and dist/ while the block runs; wait 10 minutes at most."""
    busy = f"{work.build}: another build has been running for more than {LOCK_SECONDS / 60:.0f} minutes"
    waiting = "waiting for another build of this project ..."
    with Lock(work.build / ".lock", busy=busy, waiting=waiting, seconds=LOCK_SECONDS):
        # A build that was killed could not remove these.
        for stale in work.dist.glob(f"{BESIDE}*"):
            shutil.rmtree(stale, ignore_errors=True)
        yield


def fresh_folder(work: Workspace) -> tempfile.TemporaryDirectory[str]:
    """Return a temporary directory on the file system of dist/."""
    work.dist.mkdir(parents=True, exist_ok=True)
    return tempfile.TemporaryDirectory(prefix=BESIDE, dir=work.dist)


def content_key(parts: Iterable[bytes | str]) -> str:
    """Return one hexadecimal key for these values; each is framed by its length, so that no two lists share a key."""
    digest = hashlib.sha256()
    for part in parts:
        data = part.encode(errors="surrogateescape") if isinstance(part, str) else part
        digest.update(len(data).to_bytes(8, "big"))
        digest.update(data)
    return digest.hexdigest()


def file_digest(path: Path) -> str:
    """Return a file's SHA-256 in hexadecimal, empty for a file that cannot be read."""
    try:
        with path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    except OSError:
        return ""


@contextlib.contextmanager
def replacing(path: Path, *, mode: int = 0o644) -> Iterator[Path]:
    """Yield a temporary path beside ``path``; rename it to ``path`` if the block succeeds, else remove it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    handle, name = tempfile.mkstemp(prefix=f".{path.name}.", suffix=path.suffix, dir=path.parent)
    os.close(handle)
    beside = Path(name)
    try:
        yield beside
        beside.chmod(mode)
        beside.replace(path)
    finally:
        beside.unlink(missing_ok=True)


def built_once(program: Path, build: Callable[[Path], object]) -> Path:
    """Return a program in the cache; ``build`` writes it to the given path if no call has done so before."""
    with Lock(program.with_suffix(".lock")):
        if not program.exists():
            with replacing(program, mode=0o755) as beside:
                build(beside)
    return program


def write_text(path: Path, text: str, *, mode: int = 0o644) -> None:
    """Write a text file so that a reader sees the old content or the new, never a part."""
    with replacing(path, mode=mode) as beside:
        beside.write_text(text)


def move_file(source: Path, target: Path) -> Path:
    """Replace ``target`` in one step and return it, also where its directory is a mount point or a symlink to one."""
    try:
        source.replace(target)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        with replacing(target, mode=stat.S_IMODE(source.stat().st_mode)) as beside:
            shutil.copyfile(source, beside)
        source.unlink()
    return target


def give(top: Path, user: int, group: int, *, without: tuple[str, ...] = ()) -> None:
    """Change the owner of root's files in a directory, except below directories whose names begin with ``without``.

    No symbolic link is followed. A file with a second hard link stays root's, because that link may be anywhere.
    """
    if top.is_symlink() or not top.is_dir():
        return
    for _, folders, names, parent in os.fwalk(top):
        folders[:] = [name for name in folders if not name.startswith(without)]
        for name in (".", *names):
            with contextlib.suppress(OSError):  # removed meanwhile, or a file system without owners
                status = os.stat(name, dir_fd=parent, follow_symlinks=False)
                if status.st_uid == 0 and (stat.S_ISDIR(status.st_mode) or status.st_nlink == 1):
                    os.chown(name, user, group, dir_fd=parent, follow_symlinks=False)
