"""The SPDX document of a package: what it lists, and for which packages it is written."""

import json
from pathlib import Path

import pytest

from consul_docker_host.backends import choose_backend
from consul_docker_host.build.artefacts import TARGETS, build
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.plan import Plan
from consul_docker_host.settings.load import project_settings
from tools.release.sbom import PACKAGE, describe_package, package_url, write_documents


def test_a_document_has_every_file_and_dependency_of_its_format(plan: Plan) -> None:
    document = describe_package(plan, "rpm", "x.rpm", "0" * 64)
    assert {each["fileName"] for each in document["files"]} == {f"./{each.path}" for each in plan.entries_for("rpm")}
    described, *needed = document["packages"]
    assert described["versionInfo"] == f"{plan.version}-{plan.revision}"
    assert {each["name"] for each in needed} >= {"python3", "dnsmasq", "iproute"}
    identifiers = [each["SPDXID"] for each in (document, *document["packages"], *document["files"])]
    assert len(identifiers) == len(set(identifiers))
    contained = [each for each in document["relationships"] if each["relationshipType"] == "CONTAINS"]
    assert {each["spdxElementId"] for each in contained} == {PACKAGE}
    assert len(contained) == len(document["files"])


def test_a_package_url_has_the_version_of_its_format(plan: Plan) -> None:
    assert package_url(plan, "deb") == f"pkg:deb/consul-docker-host@{plan.version}?arch=all"
    assert package_url(plan, "rpm") == f"pkg:rpm/consul-docker-host@{plan.version}-1?arch=noarch"


@pytest.mark.slow
def test_documents_are_only_written_for_the_packages_of_these_settings(work: Workspace, tmp_path: Path) -> None:
    settings = project_settings(work)
    with pytest.raises(BuildError, match=r"\.deb: is missing"):
        write_documents(work, settings)
    build(work, settings, backend=choose_backend("nfpm"), targets=TARGETS, key="")
    names = [path.name for path in write_documents(work, settings)]
    assert [name.partition(".0")[2] for name in names] == ["_all.deb.spdx.json", "-1.noarch.rpm.spdx.json"]
    document = json.loads((work.dist / names[0]).read_text())
    assert document["packages"][0]["packageFileName"] == names[0].removesuffix(".spdx.json")
    (tmp_path / "my.toml").write_text('[consul]\ndatacenter = "eu-1"\n')
    with pytest.raises(BuildError, match=r"\.deb: is not of these settings and files\n  run \./inv build"):
        write_documents(work, project_settings(work, tmp_path / "my.toml"))
