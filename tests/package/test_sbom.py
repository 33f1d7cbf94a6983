"""The SPDX documents of finished packages: valid for SPDX's own tools, and true for the files in the package."""

import json
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace, file_digest
from tests.package.conftest import artefact
from tests.package.readers import read_deb, read_rpm
from tests.unit.kit import copy_checkout, inv
from tools.release.sbom import sum_of

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Workspace:
    """Return a checkout with packages and documents, by the commands of the release workflow."""
    work = copy_checkout(tmp_path_factory.mktemp("released") / "checkout")
    for command in (("build", "--backend", "nfpm"), ("release.sbom",)):
        done = inv(work, *command)
        assert done.returncode == 0, done.output
    return work


def document_of(package: Path) -> dict[str, Any]:
    document: dict[str, Any] = json.loads(package.with_name(f"{package.name}.spdx.json").read_text())
    return document


@pytest.mark.parametrize("suffix", [".deb", ".rpm"])
def test_spdx_accepts_the_document_and_no_broken_one(released: Workspace, tmp_path: Path, suffix: str) -> None:
    package = artefact(released, suffix)
    path = f"{package}.spdx.json"
    validation = run([python_program("pyspdxtools"), "--infile", path, "--version", "SPDX-2.3"], check=False)
    assert validation.returncode == 0, validation.output
    broken = tmp_path / "broken.spdx.json"
    broken.write_text(Path(path).read_text().replace('"SPDXRef-Dependency-1"', '"Dependency 1"'))
    assert run([python_program("pyspdxtools"), "--infile", str(broken)], check=False).returncode == 1
    described = document_of(package)["packages"][0]
    assert (described["packageFileName"], sum_of(described, "SHA256")) == (package.name, file_digest(package))


def test_the_document_has_the_files_of_the_deb(released: Workspace) -> None:
    package = artefact(released, ".deb")
    packed = {f"./{name}": member.sha256 for name, member in read_deb(package).data.items() if member.kind == "0"}
    assert packed == {each["fileName"]: sum_of(each, "SHA256") for each in document_of(package)["files"]}


@pytest.mark.needs("rpm")
def test_the_document_has_the_files_of_the_rpm(released: Workspace) -> None:
    package = artefact(released, ".rpm")
    files = read_rpm(package).files.items()
    packed = {f".{name}": row["FILEDIGESTS"] for name, row in files if row["FILEDIGESTS"]}
    assert packed == {each["fileName"]: sum_of(each, "SHA256") for each in document_of(package)["files"]}
