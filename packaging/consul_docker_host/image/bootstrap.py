"""Create the plain system that images are based on: by mmdebstrap, in the user's cache.

An image is an overlay on it, so that no file of the base is copied. A base never changes: if the archive has updates
for it, a new one replaces it.
"""

import contextlib
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.report import say, stage, warn
from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import cache_folder, content_key
from consul_docker_host.image import updates
from consul_docker_host.image.bake import timeout_factor
from consul_docker_host.image.request import Request
from consul_docker_host.image.root import ISOLATED, SCRIPTS, Root, clamp_times, hold_root

CACHE = "image-bases"
BOOTSTRAP_SECONDS = 1800.0
BASE_GIB = 1
KEPT = 4
# mmdebstrap's mounts and processes end with this process; its downloads need the network.
BOOTSTRAP = tuple(part for part in ISOLATED if part != "--net")
ANSWERS, DEVICES, INITRAMFS = SCRIPTS / "answers.sh", SCRIPTS / "devices.sh", SCRIPTS / "initramfs.sh"
# The base is flushed to the disk once, not file by file. DPKG_FORCE replaces dpkg's defaults, which are the first two.
QUICKLY = {"DPKG_FORCE": "security-mac,downgrade,unsafe-io", "INITRD": "No"}


def mmdebstrap_command(request: Request, target: Path) -> list[str]:
    """Return the argv that creates the plain system in a directory.

    Without a mirror mmdebstrap uses Debian's own archives, with security and updates.
    """
    return [
        *("mmdebstrap", "--variant=minbase", "--format=directory"),
        f"--include={','.join(request.packages)}",
        '--aptopt=APT::Install-Recommends "false"',
        f"--essential-hook={ANSWERS}",
        *(request.suite, str(target), *request.mirrors),
    ]


def base_key(request: Request) -> str:
    """Return one key for everything that the plain system depends on."""
    # The hooks count by their content, because their paths depend on the checkout.
    command = [word for word in mmdebstrap_command(request, Path("target")) if str(ANSWERS) not in word]
    sources = [Path(mirror).read_bytes() for mirror in request.mirrors if Path(mirror).is_file()]
    return content_key([*command, ANSWERS.read_bytes(), INITRAMFS.read_bytes(), *sources])[:16]


@contextlib.contextmanager
def base_of(
    request: Request, *, epoch: int, fresh: bool, emulated: tuple[str, ...] = (), cached: bool = False
) -> Iterator[Path]:
    """Yield the plain system's directory; nobody removes it while the block runs.

    It is created again if ``fresh``, and if the archive has updates for it; with ``cached`` the archive is not asked.
    ``emulated`` are the words that run a command among programs of the system's architecture.
    """
    folder = cache_folder(CACHE)
    tree = folder / f"{request.suite}-{base_key(request)}-{epoch}"
    lock = lock_base(tree, BOOTSTRAP_SECONDS * timeout_factor(request))
    try:
        lock.acquire(shared=True)
        if fresh or not tree.exists():
            lock.acquire()
            if cached and not tree.exists():
                warn("--cached: the cache has no base for this image, so it gets today's packages")
            if fresh or not tree.exists():
                bootstrap(request, tree, epoch, emulated)
        elif not cached and updates.find_updates(request, tree):
            lock.acquire()
            _renew(request, tree, epoch, emulated)
        lock.acquire(shared=True)
        if not tree.exists():
            raise BuildError(f"{tree}: was removed a moment ago", hint="run the command again")
        os.utime(lock.path)
        updates.warn_without_security(request, tree)
        yield tree
    finally:
        lock.release()


def _renew(request: Request, tree: Path, epoch: int, emulated: tuple[str, ...]) -> None:
    """Replace a base that had updates, unless another build has done so while this one waited for the lock."""
    if pending := updates.find_updates(request, tree):
        say(f"the archive has {updates.counted(pending, 'update')} for the cached base")
        try:
            bootstrap(request, tree, epoch, emulated)
        except BuildError as error:
            date = updates.recorded_date(tree) or "an unknown date"
            hint = f"try again, or add --cached to build with the packages of {date}, without these updates"
            raise BuildError(error.message, hint=hint) from error


def lock_of(tree: Path) -> Path:
    """Return the lock file of a base; its time stamp shows when the base was last used."""
    return tree.with_name(f"{tree.name}.lock")


def lock_base(tree: Path, seconds: float) -> Lock:
    """Return the lock of a base: images that use the base share it, and creating the base takes it exclusively."""
    busy = f"{tree}: another image has been using it for more than {seconds / 60:.0f} minutes"
    waiting = "waiting for another image of the same base ..."
    return Lock(lock_of(tree), busy=busy, waiting=waiting, seconds=seconds)


def bootstrap(request: Request, tree: Path, epoch: int, emulated: tuple[str, ...] = ()) -> None:
    """Create the base at ``tree``, completely or not at all."""
    forget_old(tree)
    beside, former = unfinished(tree)
    hint = "mmdebstrap needs the distribution's package archive; --mirror names another one"
    hint += f" {proxy.note_of(network_environment())}"
    environment = {**network_environment(), **QUICKLY, "SOURCE_DATE_EPOCH": str(epoch)}
    program, *options = mmdebstrap_command(request, beside)
    own = [f"--customize-hook={INITRAMFS}", "--skip=cleanup/apt/lists"]
    if request.architecture != own_architecture():
        # mmdebstrap looks for an emulator only in the machine's own registrations.
        own = [f"--architectures={request.architecture}", "--skip=check/qemu", *own]
    argv = [*emulated, *BOOTSTRAP, program, *own, *options]
    try:
        clear(beside, former)
        say(f"making the plain system: some minutes, and about {BASE_GIB} GiB in {tree.parent}")
        with stage(f"mmdebstrap {request.suite}"):
            run(argv, timeout=BOOTSTRAP_SECONDS * timeout_factor(request), env=environment, hint=hint)
        if emulated:
            run(["sh", str(DEVICES), str(beside)])
        updates.keep_lists(beside, tree)
        clamp_times(beside, epoch)
        run(["sync", "--file-system", str(beside)], timeout=BOOTSTRAP_SECONDS)
        updates.forget_date(tree)
        if tree.exists():
            tree.rename(former)
        beside.rename(tree)
        updates.record_date(tree)
    finally:
        clear(beside, former)


def unfinished(tree: Path) -> tuple[Path, Path]:
    """Return the paths of a base that is being created, and of the earlier one that it replaces."""
    return tree.with_name(f".{tree.name}.new"), tree.with_name(f".{tree.name}.old")


def clear(*folders: Path) -> None:
    """Remove directories, if they exist."""
    for folder in folders:
        shutil.rmtree(folder, ignore_errors=True)


def forget_old(tree: Path) -> None:
    """Remove incomplete bases and, to free space, those that were not used for longest; keep those in use."""
    locks = [lock for lock in tree.parent.glob("*.lock") if lock != lock_of(tree)]
    locks.sort(key=lambda lock: lock.stat().st_mtime)
    complete = [lock for lock in locks if lock.with_suffix("").exists()]
    for path in locks:
        old = path.with_suffix("")
        lock = Lock(path)
        if lock.try_acquire():
            clear(*unfinished(old), *([old] if path in complete[: -KEPT + 1] else []))
            if not old.exists():
                clear(updates.state_of(old))
        lock.release()


@contextlib.contextmanager
def lay_over(base: Path, folder: Path) -> Iterator[Root]:
    """Yield a root that shows the base; changes are written to ``folder`` and removed with it."""

    def refused(reason: str) -> BuildError:
        hint = "it needs the right to mount; without overlayfs also space for a copy of the base"
        return BuildError(f"{folder}: {reason}", hint=hint)

    with hold_root(SCRIPTS / "overlay.sh", str(base), folder=folder, refused=refused) as root:
        if (folder / "copied").exists():
            say(f"copying the base: the file system of {folder.parent.parent} does not support overlayfs")
        yield root
