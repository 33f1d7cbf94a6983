"""Describe a package as an SPDX document: its files with their hashes, its licence, and what it depends on.

https://spdx.github.io/spdx-spec/v2.3/ has the fields.
"""

import hashlib
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from packageurl import PackageURL

from consul_docker_host.build.artefacts import tree_key
from consul_docker_host.build.last import last_build
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.spdx import DOCUMENT, document, package_reference
from consul_docker_host.core.workspace import Workspace, file_digest, write_text
from consul_docker_host.package.control import RPM_ARCHITECTURES, artefact_name
from consul_docker_host.package.description import FORMATS, Format
from consul_docker_host.package.plan import Entry, Plan
from consul_docker_host.package.plans import make_keyring_plan, make_plan
from consul_docker_host.settings.model import Settings

SUFFIX = ".spdx.json"
PACKAGE = "SPDXRef-Package"
UNKNOWN = "NOASSERTION"
# The name of a package, in a relation such as "python3 (>= 3.9)" or "(iproute or iproute2)".
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9.+-]*")


def write_documents(work: Workspace, settings: Settings) -> tuple[Path, ...]:
    """Write a document beside each package in dist/, and return their paths.

    The packages must be those that the settings make now, because the documents list the files of the plan.
    """
    plan, keyring = make_plan(settings, work), make_keyring_plan(settings, work)
    built, key = last_build(work), tree_key(plan)
    written = []
    for each in (plan, keyring) if keyring else (plan,):
        for package_format in FORMATS:
            name = artefact_name(each, package_format)
            digest = file_digest(work.dist / name)
            if not built or built.trees.get(name) != key or built.outputs.get(name) != digest:
                reason = "is missing" if not digest else "is not of these settings and files"
                raise BuildError(
                    f"{work.shown(work.dist / name)}: {reason}", hint="run ./inv build with the same options"
                )
            path = work.dist / f"{name}{SUFFIX}"
            write_text(path, json.dumps(describe_package(each, package_format, name, digest), indent=1) + "\n")
            written.append(path)
    return tuple(written)


def describe_package(plan: Plan, package_format: Format, name: str, digest: str) -> dict[str, Any]:
    """Return the document of one package; ``name`` and ``digest`` (SHA-256) are those of its file."""
    files = [describe_file(plan, entry) for entry in plan.entries_for(package_format) if not entry.link]
    needed = list(describe_dependencies(plan, package_format))
    sums = sorted(sum_of(each, "SHA1") for each in files)
    verification = hashlib.sha1("".join(sums).encode(), usedforsecurity=False).hexdigest()
    package = {
        "SPDXID": PACKAGE,
        "name": plan.name,
        "versionInfo": plan.version if package_format == "deb" else f"{plan.version}-{plan.revision}",
        "packageFileName": name,
        "supplier": f"Organization: {plan.maintainer.partition(' <')[0]}",
        "homepage": plan.homepage,
        "downloadLocation": UNKNOWN,
        "filesAnalyzed": True,
        "packageVerificationCode": {"packageVerificationCodeValue": verification},
        "checksums": [{"algorithm": "SHA256", "checksumValue": digest}],
        "licenseConcluded": plan.license,
        "licenseDeclared": plan.license,
        "licenseInfoFromFiles": [plan.license],
        "copyrightText": UNKNOWN,
        "summary": plan.summary,
        "externalRefs": [package_reference(package_url(plan, package_format))],
    }
    relations = [(DOCUMENT, "DESCRIBES", PACKAGE)]
    relations += [(PACKAGE, "CONTAINS", each["SPDXID"]) for each in files]
    relations += [(PACKAGE, "DEPENDS_ON", each["SPDXID"]) for each in needed]
    made = document(
        name,
        namespace=f"{plan.homepage.partition('#')[0].partition('?')[0].rstrip('/')}/spdx/{name}-{digest}",
        epoch=plan.epoch,
        packages=[package, *needed],
        relations=relations,
    )
    return {**made, "files": files}


def describe_file(plan: Plan, entry: Entry) -> dict[str, Any]:
    """Return a file of the package; SPDX demands SHA-1 of each."""
    content = (plan.tree / entry.path).read_bytes()
    return {
        "SPDXID": f"SPDXRef-File-{hashlib.sha256(entry.path.encode()).hexdigest()[:16]}",
        "fileName": f"./{entry.path}",
        "checksums": [
            {"algorithm": "SHA1", "checksumValue": hashlib.sha1(content, usedforsecurity=False).hexdigest()},
            {"algorithm": "SHA256", "checksumValue": entry.sha256},
        ],
        "licenseConcluded": plan.license,
        "licenseInfoInFiles": [UNKNOWN],
        "copyrightText": UNKNOWN,
    }


def sum_of(file: dict[str, Any], algorithm: str) -> str:
    """Return one checksum of a file."""
    return next(str(each["checksumValue"]) for each in file["checksums"] if each["algorithm"] == algorithm)


def describe_dependencies(plan: Plan, package_format: Format) -> Iterator[dict[str, Any]]:
    """Yield the packages that this one needs; the host's distribution decides their versions."""
    for number, relation in enumerate(plan.relations.named("depends", package_format), 1):
        name = NAME.search(relation)
        yield {
            "SPDXID": f"SPDXRef-Dependency-{number}",
            "name": name[0] if name else relation,
            "comment": relation,
            "downloadLocation": UNKNOWN,
            "filesAnalyzed": False,
            "licenseConcluded": UNKNOWN,
            "licenseDeclared": UNKNOWN,
            "copyrightText": UNKNOWN,
        }


def package_url(plan: Plan, package_format: Format) -> str:
    """Return the package URL (purl) of a package."""
    version, architecture = plan.version, plan.architecture
    if package_format == "rpm":
        version, architecture = f"{plan.version}-{plan.revision}", RPM_ARCHITECTURES[plan.architecture]
    return PackageURL(
        type=package_format, name=plan.name, version=version, qualifiers={"arch": architecture}
    ).to_string()
