"""Read from a root what a vulnerability scanner must know: the system, its packages, Consul and container images."""

import os
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from consul_docker_host.core.report import warn
from consul_docker_host.core.run import run
from consul_docker_host.image.go_program import GoProgram, read_go_program
from consul_docker_host.image.saved_images import SavedImage, read_saved_images

CONSUL_PATHS = ("usr/bin/consul", "usr/local/bin/consul")
CONSUL_PACKAGES = ("consul", "consul-enterprise")
PRELOAD = "var/lib/consul-docker-host/preload"
FIELDS = ("db:Status-Status", "Package", "Version", "Architecture", "source:Package", "source:Version", "Maintainer")
NOT_INSTALLED = ("not-installed", "config-files")
DISTRIBUTION_ADDRESS = re.compile(r"[@.](debian\.(org|net)|ubuntu\.com)$")
OTHER_VENDOR_ADDRESS = re.compile(r"^support@docker\.com$|@(containerd\.io|hashicorp\.com)$")
SIGNED_SOURCE = re.compile(r"(linux|grub|shim).*-signed\b")
# Linux follows as many in one path.
MOST_LINKS = 40


@dataclass(frozen=True, slots=True, kw_only=True)
class System:
    """The system's ID and version, as in its os-release."""

    name: str
    version: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Package:
    """An installed package. ``maintainer`` is a name, and ``address`` its mail address."""

    name: str
    version: str
    architecture: str
    source: str = ""
    source_version: str = ""
    maintainer: str = ""
    address: str = ""
    is_third_party: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Consul:
    """A program of Consul: its path in the root, its release or nothing, and the package that has installed it."""

    path: str
    version: str
    program: GoProgram
    package: Package | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Inventory:
    """What a root contains. ``archives`` has the preloaded images by the path of their file in the root."""

    packages: tuple[Package, ...]
    system: System | None = None
    consuls: tuple[Consul, ...] = ()
    archives: Mapping[str, list[SavedImage]] = field(default_factory=dict)


def read_inventory(tree: Path, inputs: Mapping[str, str]) -> Inventory:
    """Return what a root contains; ``inputs`` are those of its manifest, which name the debs that the build added."""
    added = {found[1] for name in inputs if (found := re.fullmatch(r"file ([^_]+)_.*\.deb", name))}
    packages = tuple(_read_packages(tree, added))
    return Inventory(
        packages=packages,
        system=_read_system(tree),
        consuls=tuple(_read_consuls(tree, packages)),
        archives=dict(_read_archives(tree)),
    )


def resolve_in(tree: Path, name: str) -> Path | None:
    """Return the path that a name has for a program in the root, so that no link leads to this machine's files."""
    place, left, links = tree, name.split("/"), 0
    while left:
        part = left.pop(0)
        if part == "..":
            place = tree if place == tree else place.parent
        elif not (place / part).is_symlink():
            place /= part
        elif (links := links + 1) > MOST_LINKS:
            return None
        else:
            target = (place / part).readlink()
            place = tree if target.is_absolute() else place
            left = [*os.fspath(target).split("/"), *left]
    return place


def _find_file(tree: Path, name: str) -> Path | None:
    path = resolve_in(tree, name)
    return path if path and path.is_file() else None


def _read_system(tree: Path) -> System | None:
    path = _find_file(tree, "etc/os-release") or _find_file(tree, "usr/lib/os-release")
    text = path.read_text(errors="replace") if path else ""
    values = dict(re.findall(r"""^(\w+)=["']?([\w.-]+)""", text, re.MULTILINE))
    # Debian's testing and unstable have no number.
    version = values.get("VERSION_ID") or values.get("VERSION_CODENAME")
    if "ID" not in values or not version:
        warn("the image's /etc/os-release names no system, so scanners cannot match the packages of its SPDX document")
        return None
    return System(name=values["ID"], version=version)


def _read_packages(tree: Path, added: Collection[str]) -> Iterator[Package]:
    # A field may have several lines, so ASCII's separators of units and records divide the output.
    record_format = "\x1f".join(f"${{{name}}}" for name in (*FIELDS, "Vendor", "Built-Using")) + "\x1e"
    argv = ["dpkg-query", f"--admindir={tree / 'var/lib/dpkg'}", "--show", f"--showformat={record_format}"]
    for record in run(argv).stdout.split("\x1e")[:-1]:
        status, name, version, architecture, source, source_version, contact, vendor, built_using = record.split("\x1f")
        if status in NOT_INSTALLED:
            continue
        source, source_version = _unsigned_source(source, built_using) or (source, source_version)
        maintainer, _, rest = contact.partition("<")
        package = Package(
            name=name,
            version=version,
            architecture=architecture,
            source=source,
            source_version=source_version,
            maintainer=" ".join(maintainer.split()),
            address=rest.partition(">")[0].strip(),
        )
        yield replace(package, is_third_party=_is_third_party(package, vendor, added))


def _unsigned_source(source: str, built_using: str) -> tuple[str, str] | None:
    """Return the name and the version of the source that has the code of a signed kernel or boot loader.

    Advisories name that source, such as linux, and not linux-signed-amd64, which only adds the signature.
    """
    signed = SIGNED_SOURCE.match(source)
    found = signed and re.search(rf"(?:^|,)\s*({signed[1]}\S*) \(= ([^)]+)\)", built_using)
    return (found[1], found[2]) if found else None


def _is_third_party(package: Package, vendor: str, added: Collection[str]) -> bool:
    """Return whether a package shows that it is not the distribution's; dpkg does not record where it came from.

    Many of Debian's maintainers use a private address, but each has one, and none sets the field Vendor, as fpm does.
    In doubt a package is the distribution's, because Trivy skips all others.
    """
    if DISTRIBUTION_ADDRESS.search(package.address):
        return False
    is_known = package.name in (*added, *CONSUL_PACKAGES) or OTHER_VENDOR_ADDRESS.search(package.address)
    return bool(is_known or vendor or not package.address)


def _read_consuls(tree: Path, packages: tuple[Package, ...]) -> Iterator[Consul]:
    """Yield Consul's programs, except the distribution's own, whose advisories know about backported fixes."""
    packaged = next((each for each in packages if each.name in CONSUL_PACKAGES), None)
    seen = set()
    for name in CONSUL_PATHS:
        path = _find_file(tree, name)
        if path is None or path in seen:
            continue
        seen.add(path)
        package = packaged if name == CONSUL_PATHS[0] else None
        if package and not package.is_third_party:
            continue
        program = read_go_program(path)
        version = _release_of(program, package)
        if not version:
            warn(f"the image's /{name} records no version, so scanners cannot match Consul in its SPDX document")
        yield Consul(path=name, version=version, program=program, package=package)


def _release_of(program: GoProgram, package: Package | None) -> str:
    """Return Consul's release. A program that was built from a checkout may record only "(devel)" or a commit."""
    found = re.fullmatch(r"v(\d+\.\d+\.\d+)(\+.*)?", program.version)
    if not found and package:
        found = re.match(r"(?:\d+:)?(\d+\.\d+\.\d+)", package.version)
    return found[1] if found else ""


def _read_archives(tree: Path) -> Iterator[tuple[str, list[SavedImage]]]:
    folder = resolve_in(tree, PRELOAD)
    for entry in sorted(folder.iterdir()) if folder and folder.is_dir() else ():
        name = f"{PRELOAD}/{entry.name}"
        path = _find_file(tree, name)
        images = read_saved_images(path) if path else []
        if not images:
            remedy = "write it with `docker save`, and install zstd if it is compressed with that"
            warn(f"the SPDX document names only the file {entry.name}, whose container images cannot be read; {remedy}")
        yield name, images
