"""Describe the inventory of a root as the elements of an SPDX 2.3 document, in the form that Trivy and Grype read.

Trivy finds the system by the beginning of its SPDXID, takes all that the system contains for its packages, and reads
their sources from ``sourceInfo``. Grype reads the system and the source from each package's URL (purl).
Trivy skips a package whose URL names another vendor than the system.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from packageurl import PackageURL

from consul_docker_host.core.spdx import DOCUMENT, package_reference
from consul_docker_host.image.inventory import Consul, Inventory, Package, System
from consul_docker_host.image.saved_images import SavedImage

CONSUL_MODULE = "github.com/hashicorp/consul"
IMAGE_ID = "The version is the image's ID, the digest of its configuration. It is not the digest in a registry."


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


def describe(inventory: Inventory) -> Elements:
    """Return the elements of a root's document."""
    elements, system = Elements(), inventory.system
    parent = elements.add("OperatingSystem", _system_fields(system)) if system else DOCUMENT
    debs = {each: elements.add("Package", _deb_fields(each, system), parent=parent) for each in inventory.packages}
    for consul in inventory.consuls:
        program = _add_consul(elements, consul)
        if consul.package:
            # With CONTAINS in the other direction, Trivy would take the Go modules for packages of the system.
            elements.relations.append((program, "CONTAINED_BY", debs[consul.package]))
    for path, images in inventory.archives.items():
        for fields in [*map(_image_fields, images)] or [{"name": path.rpartition("/")[2]}]:
            elements.add("Container", {**fields, "packageFileName": path, "primaryPackagePurpose": "CONTAINER"})
    return elements


def _system_fields(system: System) -> dict[str, Any]:
    return {"name": system.name, "versionInfo": system.version, "primaryPackagePurpose": "OPERATING_SYSTEM"}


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


def _add_consul(elements: Elements, consul: Consul) -> str:
    """Add Consul's module with all that is linked into its program, and return its ID."""
    release = consul.version
    fields = _module_fields(CONSUL_MODULE, release and f"v{release}", cpe=release and f"hashicorp:consul:{release}")
    program = elements.add("Package", {**fields, "supplier": "Organization: HashiCorp", "packageFileName": consul.path})
    if go := consul.program.go_version:
        elements.add("Package", _module_fields("stdlib", f"v{go}", cpe=f"golang:go:{go}"), parent=program)
    for path, version in consul.program.modules.items():
        elements.add("Package", _module_fields(path, version), parent=program)
    return program


def _module_fields(path: str, version: str, *, cpe: str = "") -> dict[str, Any]:
    """Return the fields of a Go module; ``cpe`` is its vendor, product and version in the NVD."""
    namespace, _, name = path.rpartition("/")
    references = [package_reference(PackageURL("golang", namespace, name, version).to_string())]
    if cpe:
        locator = f"cpe:2.3:a:{cpe}:*:*:*:*:*:*:*"
        references.append({"referenceCategory": "SECURITY", "referenceType": "cpe23Type", "referenceLocator": locator})
    # Without a version, a scanner might report every advisory that the module ever had.
    return {"name": path, "versionInfo": version, "externalRefs": references if version else []}


def _image_fields(image: SavedImage) -> dict[str, Any]:
    return {"name": image.name or image.image_id, "versionInfo": image.image_id, "comment": IMAGE_ID}
