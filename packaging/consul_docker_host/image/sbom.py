"""Describe a root for vulnerability scanners: the system, its packages, Consul and container images, in SPDX 2.3.

Trivy finds the system by the beginning of its SPDXID, takes all that the system contains for its packages, and reads
their sources from ``sourceInfo``. Grype reads the system and the source from each package's URL (purl).
Trivy skips a package whose URL names another vendor than the system.
"""

import os
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from packageurl import PackageURL

from consul_docker_host.core.report import warn
from consul_docker_host.core.run import run
from consul_docker_host.core.spdx import DOCUMENT, package_reference
from consul_docker_host.image.go_program import GoProgram, read_go_program
from consul_docker_host.image.saved_images import read_saved_images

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
CONSUL_MODULE = "github.com/hashicorp/consul"
IMAGE_ID = "The version is the image's ID, the digest of its configuration. It is not the digest in a registry."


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
    source: str
    source_version: str
    maintainer: str
    address: str
    is_third_party: bool = False


@dataclass(frozen=True, slots=True)
class Elements:
    """The packages of a document, and their relations."""

    packages: list[dict[str, Any]] = field(default_factory=list)
    relations: list[tuple[str, str, str]] = field(default_factory=list)

    def add(self, kind: str, fields: Mapping[str, Any], *, parent: str = DOCUMENT) -> str:
        """Add a package with the fields that are not empty, and return its ID."""
        identifier = f"SPDXRef-{kind}-{len(self.packages) + 1}"
        given = {key: value for key, value in fields.items() if value}
        self.packages.append({"SPDXID": identifier, **given, "downloadLocation": "NOASSERTION", "filesAnalyzed": False})
        self.relations.append((parent, "DESCRIBES" if parent == DOCUMENT else "CONTAINS", identifier))
        return identifier


def describe(tree: Path, inputs: Mapping[str, str]) -> Elements:
    """Return the elements of a root's document; ``inputs`` are those of its manifest, which name the added debs."""
    added = {found[1] for name in inputs if (found := re.fullmatch(r"file ([^_]+)_.*\.deb", name))}
    elements, system, parent = Elements(), _read_system(tree), DOCUMENT
    if system:
        fields = {"name": system.name, "versionInfo": system.version, "primaryPackagePurpose": "OPERATING_SYSTEM"}
        parent = elements.add("OperatingSystem", fields)
    debs = {
        each: elements.add("Package", _deb_fields(each, system), parent=parent) for each in _read_packages(tree, added)
    }
    _add_consuls(elements, tree, debs)
    _add_containers(elements, tree)
    return elements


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


def _deb_fields(package: Package, system: System | None) -> dict[str, Any]:
    address = f" ({package.address})" if package.address else ""
    return {
        "name": package.name,
        "versionInfo": package.version,
        "supplier": package.maintainer and f"Organization: {package.maintainer}{address}",
        "sourceInfo": package.source and f"built package from: {package.source} {package.source_version}",
        "externalRefs": [package_reference(_deb_url(package, system))],
    }


def _deb_url(package: Package, system: System | None) -> str:
    vendor = system.name if system else "debian"
    if package.is_third_party:
        vendor = "-".join(re.findall(r"\w+", package.maintainer.lower())) or "unknown"
    qualifiers = {"arch": package.architecture}
    if system:
        qualifiers["distro"] = f"{system.name}-{system.version}"
    if package.source and package.source_version != package.version:
        qualifiers["upstream"] = f"{package.source}@{package.source_version}"
    elif package.source not in ("", package.name):
        qualifiers["upstream"] = package.source
    return PackageURL("deb", vendor, package.name, package.version, qualifiers).to_string()


def _add_consuls(elements: Elements, tree: Path, debs: Mapping[Package, str]) -> None:
    """Add Consul's programs, except the distribution's own, whose advisories know about backported fixes."""
    packaged = next((each for each in debs if each.name in CONSUL_PACKAGES), None)
    seen = set()
    for name in CONSUL_PATHS:
        path = _find_file(tree, name)
        if path is None or path in seen:
            continue
        seen.add(path)
        package = packaged if name == CONSUL_PATHS[0] else None
        if package is None:
            _add_consul(elements, name, read_go_program(path), None)
        elif package.is_third_party:
            # With CONTAINS in the other direction, Trivy would take the Go modules for packages of the system.
            consul = _add_consul(elements, name, read_go_program(path), package)
            elements.relations.append((consul, "CONTAINED_BY", debs[package]))


def _add_consul(elements: Elements, name: str, program: GoProgram, package: Package | None) -> str:
    """Add Consul's module with all that is linked into its program, and return its ID."""
    release = _release_of(program, package)
    if not release:
        warn(f"the image's /{name} records no version, so scanners cannot match Consul in its SPDX document")
    fields = _module_fields(CONSUL_MODULE, release and f"v{release}", cpe=release and f"hashicorp:consul:{release}")
    consul = elements.add("Package", {**fields, "supplier": "Organization: HashiCorp", "packageFileName": name})
    if go := program.go_version:
        elements.add("Package", _module_fields("stdlib", f"v{go}", cpe=f"golang:go:{go}"), parent=consul)
    for path, version in program.modules.items():
        elements.add("Package", _module_fields(path, version), parent=consul)
    return consul


def _release_of(program: GoProgram, package: Package | None) -> str:
    """Return Consul's release. A program that was built from a checkout may record only "(devel)" or a commit."""
    found = re.fullmatch(r"v(\d+\.\d+\.\d+)(\+.*)?", program.version)
    if not found and package:
        found = re.match(r"(?:\d+:)?(\d+\.\d+\.\d+)", package.version)
    return found[1] if found else ""


def _module_fields(path: str, version: str, *, cpe: str = "") -> dict[str, Any]:
    """Return the fields of a Go module; ``cpe`` is its vendor, product and version in the NVD."""
    namespace, _, name = path.rpartition("/")
    references = [package_reference(PackageURL("golang", namespace, name, version).to_string())]
    if cpe:
        locator = f"cpe:2.3:a:{cpe}:*:*:*:*:*:*:*"
        references.append({"referenceCategory": "SECURITY", "referenceType": "cpe23Type", "referenceLocator": locator})
    # Without a version, a scanner might report every advisory that the module ever had.
    return {"name": path, "versionInfo": version, "externalRefs": references if version else []}


def _add_containers(elements: Elements, tree: Path) -> None:
    """Add the preloaded container images."""
    folder = resolve_in(tree, PRELOAD)
    for entry in sorted(folder.iterdir()) if folder and folder.is_dir() else ():
        name = f"{PRELOAD}/{entry.name}"
        common = {"packageFileName": name, "primaryPackagePurpose": "CONTAINER"}
        images = read_saved_images(path) if (path := _find_file(tree, name)) else []
        for image in images:
            own = {"name": image.name or image.image_id, "versionInfo": image.image_id, "comment": IMAGE_ID}
            elements.add("Container", own | common)
        if not images:
            remedy = "write it with `docker save`"
            warn(f"the SPDX document names only the file {entry.name}, whose container images cannot be read; {remedy}")
            elements.add("Container", {"name": entry.name} | common)
