"""Validate the request for an image, before any work begins."""

import difflib
import json
import os
import re
import tempfile
import tomllib
import uuid
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from pathlib import Path

from consul_docker_host.core.architectures import (
    ARCHITECTURES,
    ROOT_TYPES,
    architecture_of,
    is_program,
    own_architecture,
)
from consul_docker_host.core.content import read_content
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.incomplete import refuse_incomplete
from consul_docker_host.core.invocation import command
from consul_docker_host.core.run import find_program, run
from consul_docker_host.core.versions import is_within
from consul_docker_host.core.workspace import PROJECT, Workspace
from consul_docker_host.image.saved_images import container_architecture
from consul_docker_host.image.trial import Trial
from consul_docker_host.package.description import Dependency
from consul_docker_host.package.plan import Rendered

SIZE = re.compile(r"([1-9][0-9]{0,3})G")
SUITE = "trixie"
DEB = b"!<arch>\n"
# A GPT's 34 sectors, of which the first belongs to a BIOS.
GPT_BYTES = 34 * 512


class ImageFormat(StrEnum):
    """The form of an image: a disk for virtual machines or for a cloud, or only the root file system."""

    QCOW2 = "qcow2"
    RAW = "raw"
    GCE = "gce"
    VHD = "vhd"
    TAR = "tar"

    @property
    def suffix(self) -> str:
        """The end of the file's name."""
        return "tar.gz" if self is ImageFormat.GCE else self.value

    @property
    def disk(self) -> str:
        """QEMU's name for the disk that is boot-tested; Google Cloud takes a raw disk in an archive."""
        return {ImageFormat.GCE: "raw", ImageFormat.VHD: "vpc"}.get(self, self.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """A validated image request.

    ``packages`` come from the archive, ``debs`` from this disk, ``preload`` are container images. ``size`` is the
    disk's in bytes, ``esp`` that of the EFI system partition; ``mirrors`` are addresses,
    lines of sources.list, or such files. ``base`` is an existing image that the packages are
    installed into; without one the system is built from ``packages``. ``files`` and ``scripts`` are the
    user's own, for after the packages. ``consul_version`` is the series or release that the image has and keeps.
    ``token_command`` is the setting consul.join_token_command, and ``trial`` the boot test's plan for applications.
    With ``is_bios``, the boot test uses a BIOS in place of UEFI.
    """

    suite: str
    architecture: str
    format: ImageFormat
    size: int
    esp: int
    packages: tuple[str, ...]
    debs: tuple[Path, ...]
    preload: tuple[Path, ...]
    mirrors: tuple[str, ...]
    is_bios: bool
    base: Path | None = None
    files: tuple[Rendered, ...] = ()
    scripts: tuple[Path, ...] = ()
    consul_version: str = ""
    token_command: str = ""
    trial: Trial = field(default_factory=Trial)

    @property
    def stem(self) -> str:
        """The image's file name without the format."""
        own = self.debs[-1].name.removesuffix("_all.deb").replace("_", "-")
        return f"{own}-{self.base.stem}" if self.base else f"{own}-{self.suite}-{self.architecture}"


def check_each[T](check: Callable[[str], T], values: Iterable[str]) -> tuple[T, ...]:
    """Return the result of a check for each value of an option; one BuildError has the mistakes of all values."""
    results, mistakes = [], Mistakes()
    for value in values:
        with mistakes.collected():
            results.append(check(value))
    mistakes.refuse()
    return tuple(results)


def read_request(  # noqa: PLR0913 - one for each option
    work: Workspace,
    *,
    suite: str,
    format_name: str,
    size: str,
    given: str,
    preload: Sequence[str],
    mirror: str,
    is_bios: bool,
    base: str = "",
    architecture: str = "",
) -> Request:
    """Return the validated request, with the user's files only; BuildError lists every wrong option and its remedy."""
    defaults = tomllib.loads((work.packaging / "images" / "image.toml").read_text())
    base_file: Path | None = None
    machine, debs, files = "", tuple[Path, ...](), tuple[Path, ...]()
    mistakes = Mistakes()
    if base:
        of_new_system = {"--suite": suite, "--mirror": mirror, "--bios": is_bios}
        if names := ", ".join(name for name, value in of_new_system.items() if value):
            mistakes.add(f"{names}: cannot be combined with --base, which already provides the system")
        with mistakes.collected():
            base_file = find_file(base, "--base")
    suite = suite or SUITE
    with mistakes.collected():
        more = find_suite(defaults["suites"], suite)["more"]
    if format_name not in ImageFormat:
        mistakes.add(f"--format {format_name}: unknown", hint=f"known: {', '.join(ImageFormat)}")
    with mistakes.collected():
        own = base_architecture(base_file) if base_file else ""
        machine = image_architecture(architecture, own=own)
    if is_bios and machine not in ("", "amd64"):
        mistakes.add(f"--bios: {machine} boots only by UEFI", hint="leave --bios out")
    with mistakes.collected():
        least = defaults["size"]
        bytes_wanted = grown_size(base_file, size, least) if base_file else disk_size(size or least)
    with mistakes.collected():
        debs = check_each(find_deb, filter(None, given.split(",")))
    with mistakes.collected():
        files = read_preload(preload)
    for path in debs:
        with mistakes.collected():
            require_architecture(f"--with consul={path}", file_architecture(path), machine)
    for path in files:
        with mistakes.collected():
            require_architecture(f"--preload {path}", container_architecture(path), machine)
    mistakes.refuse()
    packages = [*defaults["packages"], *more, *defaults["loaders"][machine]]
    return Request(
        suite=suite,
        architecture=machine,
        format=ImageFormat(format_name),
        size=bytes_wanted,
        esp=int(defaults["esp_mib"]) << 20,
        packages=tuple(package.replace("@arch@", machine) for package in packages),
        debs=debs,
        preload=files,
        mirrors=tuple(part.strip() for part in mirror.split(",") if part.strip()),
        is_bios=is_bios,
        base=base_file,
    )


def with_packages(
    work: Workspace,
    request: Request,
    pack: Callable[[Path], Path],
    name: str = PROJECT,
    further: Sequence[Dependency] = (),
) -> Request:
    """Return the request with the package of the last build; ``pack`` makes a deb of each program of the user.

    The package's ``further`` dependencies become part of the plain system, because packages are installed there without
    a network; Consul is among the user's files.
    """
    given = (pack(file) if is_program(file) else file for file in request.debs)
    wanted = [each.deb.split()[0] for each in further if each.deb]
    packages = dict.fromkeys((*request.packages, *(each for each in wanted if each != "consul")))
    return replace(request, packages=tuple(packages), debs=(*given, own_deb(work, name)))


def with_compose(work: Workspace, request: Request) -> Request:
    """Return the request for a package with applications. An existing image gets Compose from its own archives."""
    if request.base:
        return request
    suites = tomllib.loads((work.packaging / "images" / "image.toml").read_text())["suites"]
    if "compose" not in suites[request.suite]:
        others = " or ".join(f"--suite {name}" for name, suite in suites.items() if "compose" in suite)
        reason = "has no Docker Compose 2, which [[applications]] need"
        raise BuildError(f"--suite {request.suite}: {reason}", hint=f"use {others}, or leave the suite out")
    return replace(request, packages=(*request.packages, *suites[request.suite]["compose"]))


def refuse_other_consul(request: Request) -> None:
    """Raise BuildError if one of the packages is a Consul of another version than the settings name."""
    for deb in request.debs if request.consul_version else ():
        name, version = run(["dpkg-deb", "--show", str(deb)]).stdout.split()
        if name in ("consul", "consul-enterprise"):
            require_consul(request, version, source="--with")


def require_consul(request: Request, version: str, *, source: str) -> None:
    """Raise BuildError unless the version is that of the settings; ``source`` is the option that brings it."""
    if not is_within(version, request.consul_version):
        series = ".".join(version.split(".")[:2])
        raise BuildError(
            f'{source}: has Consul {version}, but consul.version is "{request.consul_version}"',
            hint=f"use --with consul to download that version, or add --set consul.version={series}",
        )


def grown_size(base: Path, size: str, least: str) -> int:
    """Return the size in bytes of a disk that an existing image grows to."""
    if find_program("qemu-img") is None:
        raise BuildError("not installed: qemu-utils", hint="apt-get install qemu-utils")
    info = run(["qemu-img", "info", "--output=json", str(base)], check=False)
    own = int(json.loads(info.stdout)["virtual-size"]) if info.returncode == 0 else 0
    if not own:
        raise BuildError(f"--base {base}: is not a disk image: {info.stderr.strip() or 'empty'}", hint="raw or qcow2")
    if not size:
        return max(disk_size(least), -(-own >> 30) << 30)
    if disk_size(size) < own:
        reason = f"{base.name} has {own / 2**30:.1f} GiB"
        raise BuildError(f"--size {size}: {reason}, and an image can only grow", hint="give a larger --size, or none")
    return disk_size(size)


def find_suite(suites: Mapping[str, Mapping[str, Sequence[str]]], suite: str) -> Mapping[str, Sequence[str]]:
    """Return a suite's entry in image.toml."""
    if suite not in suites:
        near = difflib.get_close_matches(suite, suites, n=1)
        ending = f"; did you mean {near[0]}?" if near else ""
        raise BuildError(f"--suite {suite}: unknown suite", hint=f"known: {', '.join(suites)}{ending}")
    return suites[suite]


def image_architecture(wanted: str = "", *, own: str = "") -> str:
    """Return the image's architecture: the one that is ``wanted``, else its base's ``own``, else this machine's."""
    supported = " or ".join(ARCHITECTURES.values())
    if wanted and wanted not in ARCHITECTURES.values():
        raise BuildError(f"--architecture {wanted}: images cannot be made for it", hint=f"use {supported}")
    if wanted and own and wanted != own:
        raise BuildError(f"--architecture {wanted}: --base is an image for {own}", hint="leave --architecture out")
    architecture = wanted or own or own_architecture()
    if not architecture:
        raise BuildError(
            f"{os.uname().machine}: images cannot be made for this machine's architecture",
            hint=f"add --architecture {supported}",
        )
    return architecture


def base_architecture(base: Path) -> str:
    """Return the architecture that the type of a disk's root names; empty if its partition table names none."""
    with tempfile.TemporaryDirectory(prefix="base-") as folder:
        head = Path(folder, "head")
        argv = ["qemu-img", "dd", "-O", "raw", f"bs={GPT_BYTES}", "count=1", f"if={base}", f"of={head}"]
        if find_program("qemu-img") is None or run(argv, check=False).returncode:
            return ""  # grown_size reports both
        table = head.read_bytes()
    # The table begins in the third sector; an entry has 128 bytes, the first 16 of which are its type.
    types = {str(uuid.UUID(bytes_le=table[at : at + 16])).upper() for at in range(1024, len(table) - 15, 128)}
    return next((name for name, root in ROOT_TYPES.items() if root in types), "")


def require_architecture(subject: str, built_for: str, wanted: str) -> None:
    """Raise BuildError if a file was built for another architecture than the image's; either may be unknown."""
    if wanted and built_for not in ("", "all", wanted):
        raise BuildError(f"{subject}: is for {built_for}, but the image is for {wanted}", hint=f"give one for {wanted}")


def file_architecture(path: Path) -> str:
    """Return the architecture of a Debian package or a program."""
    if is_program(path):
        return architecture_of(path) or "another architecture"
    return run(["dpkg-deb", "--field", str(path), "Architecture"]).stdout.strip()


def disk_size(text: str) -> int:
    """Return bytes for a size such as 4G."""
    match = SIZE.fullmatch(text)
    if not match or int(match[1]) < 2:
        raise BuildError(
            f"--size {text}: must be between 2G and 9999G", hint="the root grows to the real disk at the first boot"
        )
    return int(match[1]) << 30


def find_file(path: str, option: str) -> Path:
    """Return the absolute path of an option's file; raise BuildError if it is missing."""
    file = Path(path).absolute()
    refuse_incomplete(file, f"{option} {path}")
    if not file.is_file():
        raise BuildError(f"{option} {path}: no such file")
    return file


def read_preload(paths: Sequence[str]) -> tuple[Path, ...]:
    """Return the files of ``--preload``; two with the same name would overwrite each other in the image."""
    mistakes, names = Mistakes(), [Path(path).name for path in paths]
    with mistakes.collected():
        files = check_each(lambda path: find_file(path, "--preload"), paths)
    for name in sorted({name for name in names if names.count(name) > 1}):
        mistakes.add(f"--preload: {name} is given twice", hint="give each file its own name")
    mistakes.refuse()
    return files


def find_deb(part: str) -> Path:
    """Return the package or program of a single ``consul=FILE``."""
    name, _, path = part.partition("=")
    if name != "consul" or not path:
        raise BuildError(f"--with {part}: is not consul=FILE", hint="--with consul=consul_2.1.0-1_amd64.deb")
    file = find_file(path, "--with")
    if not (is_program(file) or read_content(file, len(DEB)) == DEB):
        hint = f"{command()} consul --version V --hashicorp-key FILE makes dist/consul/*.deb of the official archive"
        raise BuildError(f"--with {part}: is neither a Debian package nor a program", hint=hint)
    return file


def own_deb(work: Workspace, name: str = PROJECT) -> Path:
    """Return the package that was built last."""
    debs = sorted(work.dist.glob(f"{name}_*_all.deb"), key=lambda path: path.stat().st_mtime)
    if not debs:
        raise BuildError(f"dist/ contains no {name}_*_all.deb", hint=f"run {command()} build")
    return debs[-1]
