"""What every SPDX document begins with, and how its elements are related."""

from consul_docker_host.core.spdx import DOCUMENT, document, package_reference


def test_a_document_relates_its_elements() -> None:
    packages = [{"SPDXID": "SPDXRef-Package", "externalRefs": [package_reference("pkg:deb/debian/bash@5.2")]}]
    made = document(
        "x", namespace="https://example.com/x", epoch=0, packages=packages, relations=[(DOCUMENT, "DESCRIBES", "y")]
    )
    assert made["creationInfo"]["created"] == "1970-01-01T00:00:00Z"
    assert made["relationships"] == [
        {"spdxElementId": DOCUMENT, "relatedSpdxElement": "y", "relationshipType": "DESCRIBES"}
    ]
    assert made["packages"] == packages
