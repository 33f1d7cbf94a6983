"""Build a disk image in dist/images/ from a request: root, packages, disk, manifest, boot test."""

import contextlib
import hashlib
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.report import say, stage, table
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.bake import fill_root
from consul_docker_host.image.boot_test import run_boot_test
from consul_docker_host.image.bootstrap import base_key, base_of, lay_over
from consul_docker_host.image.disk import convert, has_bios_loader, place_boot_files, plan_layout, write_disk
from consul_docker_host.image.emulation import emulating
from consul_docker_host.image.foreign import Disk, copy_disk, has_consul, open_root, put_back
from consul_docker_host.image.machine import check_machine
from consul_docker_host.image.manifest import Manifest, digest_of, read_tree, spdx
from consul_docker_host.image.request import ImageFormat, Request
from consul_docker_host.image.root import WITH_US, Root, clamp_times
from consul_docker_host.image.updates import Updates, recorded_date
from consul_docker_host.package.changelog import read_changelog, source_date_epoch

SCRATCH = ".making-"
TAR_SECONDS = 600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Place:
    """Where an image is built: its scratch directory, and the words that run a command among the image's programs."""

    scratch: Path
    emulated: tuple[str, ...] = ()


@contextlib.contextmanager
def open_place(work: Workspace, request: Request, *, has_boot_test: bool, is_emulated: bool) -> Iterator[Place]:
    """Yield the place for one image, after all checks of this machine; the options are those below."""
    folder = work.dist / "images"
    has_boot_test = has_boot_test and request.format is not ImageFormat.TAR
    with contextlib.ExitStack() as stack:
        # The files that the builder writes into a root get the same modes for every caller.
        stack.callback(os.umask, os.umask(0o022))
        scratch = stack.enter_context(scratch_folder(folder))
        check_machine(request, folder, has_boot_test=has_boot_test, is_emulated=is_emulated)
        emulated = stack.enter_context(emulating(request.architecture, scratch / "emulation"))
        yield Place(scratch=scratch, emulated=emulated)


def make_image(  # noqa: PLR0913 - one for each option
    work: Workspace,
    request: Request,
    place: Place,
    *,
    fresh: bool,
    has_boot_test: bool,
    is_emulated: bool,
    consul: Callable[[], Path] | None = None,
    cached: bool = False,
    is_compressed: bool = False,
) -> tuple[Path, ...]:
    """Build the image in dist/images/ with the files that describe it, and return the paths, the image first.

    Its files appear in dist/images/ only when all are complete and the boot test has passed. ``has_boot_test``:
    it has one; ``is_emulated``: without hardware virtualisation. ``consul`` returns Consul's deb, for an existing image
    that has no Consul. ``fresh`` makes the base again, and fails without the archive; ``cached`` keeps a base that has
    updates, also an existing image. ``is_compressed`` counts only for a qcow2.
    """
    scratch, emulated = place.scratch, place.emulated
    begin = time.monotonic()
    epoch = source_date_epoch(read_changelog(work.root / "CHANGELOG.md"))
    image = scratch / f"{request.stem}.{'raw' if request.format is ImageFormat.GCE else request.format.suffix}"
    if request.base is None:
        with (
            base_of(request, epoch=epoch, fresh=fresh, emulated=emulated, cached=cached) as base,
            lay_over(base, scratch / "opened") as opened,
        ):
            from_base = time.monotonic()
            date = recorded_date(base)
            root = replace(opened, emulated=emulated)
            fill_root(work, request, root, epoch=epoch)
            inputs = inputs_of(request)
            made = write_image(work, request, root, image, inputs=inputs, epoch=epoch, is_compressed=is_compressed)
    else:
        disk = copy_disk(request.base, image.with_suffix(".disk"), size=request.size)
        from_base = time.monotonic()
        updates = Updates(request=request, epoch=epoch, is_wanted=not cached, needs_archive=fresh)
        made = fill_image(
            work, request, place, disk, image, consul=consul, updates=updates, is_compressed=is_compressed
        )
        date = updates.date
    written = time.monotonic()
    if has_boot_test and request.format is not ImageFormat.TAR:
        try:
            run_boot_test(work, request, image, scratch=scratch, is_emulated=is_emulated)
        except BuildError:
            set_aside(work, f"{request.stem}.{request.format.suffix}")
            raise
    if request.format is ImageFormat.GCE:
        image = pack_disk(image, scratch / f"{request.stem}.{request.format.suffix}", epoch=epoch)
    targets = place_image(work.dist / "images", image, made, epoch=epoch, packages_date=date)
    for line in table(("made", "size", ""), [(work.shown(path), size_of(path), "") for path in targets]):
        say(line.rstrip())
    if date:
        say(f"packages as of {date}")
    say(f"base {from_base - begin:.1f} s, image {written - from_base:.1f} s, content {made.digest[:16]}")
    return targets


def write_image(
    work: Workspace,
    request: Request,
    root: Root,
    image: Path,
    *,
    inputs: dict[str, str],
    epoch: int,
    is_compressed: bool = False,
) -> Manifest:
    """Write the root in the requested format and return its manifest."""
    if request.format is ImageFormat.TAR:
        clamp_times(root.tree, epoch)
        made = hash_tree(root.tree, inputs)
        write_tar(root.tree, image)
        return made
    # The root contains the IDs of the disk's partitions, so they are derived from the root's inputs.
    layout = plan_layout(request, hashlib.sha256(repr(sorted(inputs.items())).encode()).hexdigest())
    place_boot_files(work, request, root.tree, layout)
    clamp_times(root.tree, epoch)
    made = hash_tree(root.tree, inputs)
    raw = image.with_suffix(".disk")
    write_disk(request, root, layout, raw, epoch=epoch)
    convert(raw, image, request.format, is_compressed=is_compressed)
    raw.unlink(missing_ok=True)
    return made


def fill_image(
    work: Workspace,
    request: Request,
    place: Place,
    disk: Disk,
    image: Path,
    *,
    consul: Callable[[], Path] | None,
    updates: Updates,
    is_compressed: bool,
) -> Manifest:
    """Put the packages into a copy of an existing image's disk and return the manifest of its root."""
    with open_root(request, disk, place.scratch) as opened:
        root = replace(opened, emulated=place.emulated)
        if consul and not has_consul(root.tree):
            request = replace(request, debs=(consul(), *request.debs))
        updates.install(root)
        fill_root(work, request, root, epoch=updates.epoch, inspect=updates.count)
        clamp_times(root.tree, updates.epoch)
        made = hash_tree(root.tree, inputs_of(request))
        if request.format is ImageFormat.TAR:
            write_tar(root.tree, image)
    if request.format is not ImageFormat.TAR:
        with stage("writing the root back"):
            put_back(disk)
        convert(disk.raw, image, request.format, is_compressed=is_compressed)
    disk.raw.unlink(missing_ok=True)
    return made


def pack_disk(raw: Path, target: Path, *, epoch: int) -> Path:
    """Pack a raw disk as Google Cloud takes it, and return the archive.

    https://cloud.google.com/compute/docs/import/import-existing-image#create_image_file
    """
    disk = raw.with_name("disk.raw")
    raw.rename(disk)
    options = ["--format=oldgnu", "--sparse", "--gzip", "--owner=0", "--group=0", f"--mtime=@{epoch}"]
    with stage("packing the disk"):
        argv = ["tar", "--create", *options, "--file", str(target), "--directory", str(disk.parent), disk.name]
        # gzip would write the time of the build.
        run(argv, env={"GZIP": "-n"}, timeout=TAR_SECONDS)
    disk.unlink()
    return target


def hash_tree(tree: Path, inputs: dict[str, str]) -> Manifest:
    """Return the manifest of a root."""
    with stage("hashing every file"):
        return read_tree(tree, inputs)


def write_tar(tree: Path, image: Path) -> None:
    """Write a root as a tar."""
    argv = [*WITH_US, "tar", "--create", "--sort=name", "--xattrs", "--numeric-owner", "--file", str(image)]
    with stage("writing tar"):
        run([*argv, "--directory", str(tree), "."], timeout=TAR_SECONDS)


def inputs_of(request: Request) -> dict[str, str]:
    """Return the inputs of an image by name."""
    files = {path.name: path for path in (*request.debs, *request.preload)}
    digests = {f"file {name}": digest_of(path) for name, path in files.items()}
    digests |= {f"files /{file.path}": f"{file.mode:04o} {file.as_entry().sha256}" for file in request.files}
    digests |= {f"files /{file.path}": f"symlink to {file.link}" for file in request.files if file.link}
    digests |= {f"script {number} {path.name}": digest_of(path) for number, path in enumerate(request.scripts, 1)}
    return {
        "suite": request.suite,
        "architecture": request.architecture,
        "base": base_key(request) if request.base is None else digest_of(request.base),
        "boots": "as its base" if request.base else "BIOS and UEFI" if has_bios_loader(request) else "UEFI",
        "size": str(request.size),
        **({"consul.version": request.consul_version} if request.consul_version else {}),
        **digests,
    }


def place_image(folder: Path, image: Path, made: Manifest, *, epoch: int, packages_date: str = "") -> tuple[Path, ...]:
    """Move the image and the files that describe it into dist/images/, the image last."""
    beside = image.parent
    (beside / f"{image.name}.manifest.json").write_text(made.text(packages_date=packages_date))
    (beside / f"{image.name}.spdx.json").write_text(spdx(made, image.name, epoch=epoch))
    (beside / f"{image.name}.sha256").write_text(f"{digest_of(image)}  {image.name}\n", encoding="ascii")
    names = names_of(image.name)
    for name in reversed(names):
        (beside / name).chmod(0o644)
        (beside / name).replace(folder / name)
    return tuple(folder / name for name in names)


def names_of(image: str) -> tuple[str, ...]:
    """Return the name of an image, and those of the files that describe it."""
    return (image, *(f"{image}.{suffix}" for suffix in ("sha256", "manifest.json", "spdx.json")))


def set_aside(work: Workspace, image: str) -> None:
    """Move an earlier image of this name out of dist/images/, where it would be taken for that of a failed build."""
    folder = work.dist / "images"
    if (folder / image).exists():
        earlier = folder / "earlier"
        earlier.mkdir(exist_ok=True)
        for name in names_of(image):
            with contextlib.suppress(FileNotFoundError):
                (folder / name).replace(earlier / name)
        say(f"an earlier build's {image} is now in {work.shown(earlier)}/")


def size_of(path: Path) -> str:
    """Return the space that a file occupies on the disk, in words."""
    size = path.stat().st_blocks * 512
    return f"{size / 2**20:.0f} MiB" if size >= 2**20 else f"{size / 2**10:.0f} KiB"


@contextlib.contextmanager
def scratch_folder(folder: Path) -> Iterator[Path]:
    """Yield a temporary directory for one image, and remove those of killed runs first."""
    with Lock(
        folder / ".lock", busy=f"{folder}: another image is being made", hint="wait until it is finished", seconds=0
    ):
        for stale in folder.glob(f"{SCRATCH}*"):
            shutil.rmtree(stale, ignore_errors=True)
        with tempfile.TemporaryDirectory(prefix=SCRATCH, dir=folder, ignore_cleanup_errors=True) as name:
            yield Path(name)
