"""The parts that all SPDX 2.3 documents share: https://spdx.github.io/spdx-spec/v2.3/."""

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from typing import Any

DOCUMENT = "SPDXRef-DOCUMENT"


def document(
    name: str, *, namespace: str, epoch: int, packages: Sequence[Any], relations: Iterable[tuple[str, str, str]]
) -> dict[str, Any]:
    """Return a document; each relation has an element's ID, its type and the other element's ID."""
    return {
        "spdxVersion": "SPDX-2.3",
        "dataLicense": "CC0-1.0",
        "SPDXID": DOCUMENT,
        "name": name,
        "documentNamespace": namespace,
        "creationInfo": {
            "created": datetime.fromtimestamp(epoch, UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
            "creators": ["Tool: consul-docker-host"],
        },
        "packages": packages,
        "relationships": [
            {"spdxElementId": element, "relatedSpdxElement": other, "relationshipType": relation}
            for element, relation, other in relations
        ],
    }


def package_reference(url: str) -> dict[str, str]:
    """Return the reference of a package by its package URL (purl)."""
    return {"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": url}
