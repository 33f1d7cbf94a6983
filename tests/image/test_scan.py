"""Scenario: Trivy and Grype find in the SPDX document of a real image what its root has, and its kernel too."""

import hashlib
import json
import shutil
import tarfile

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.consul_binary import VERSION
from tests.image.kit import docker_archive, inv_image
from tests.support.programs.scanners import GO, Advisory, Grype, Trivy
from tests.support.tested import DIST
from tests.unit.image.roots import CONSUL, assert_valid
from tests.unit.kit import copy_checkout

pytestmark = [pytest.mark.long, pytest.mark.needs("root", "micromamba")]

OTHER_VENDORS = {"consul", "consul-docker-host"}


@pytest.fixture(scope="module")
def built(tmp_path_factory, suite):
    """Give the unpacked root of an image, and its document."""
    folder = tmp_path_factory.mktemp("scan")
    work = copy_checkout(folder / "checkout")
    shutil.copytree(DIST, work.dist, ignore=shutil.ignore_patterns("images", "repository", ".*"))
    shop = docker_archive("shop:1", bytes(1024), {}, folder / "shop.tar")
    done = inv_image(work, f"--suite={suite}", "--format=tar", f"--preload={shop}")
    assert done.returncode == 0, done.output
    assert "SPDX" not in done.stderr
    (image,) = (work.dist / "images").glob("*.tar")
    root = folder / "root"
    root.mkdir()
    run(["tar", "--extract", f"--file={image}", f"--directory={root}", "--exclude=./dev"])
    image.unlink()
    yield root, image.with_name(f"{image.name}.spdx.json")
    shutil.rmtree(root)


@pytest.mark.parametrize("scanner", [Trivy, Grype])
def test_the_document_has_the_findings_of_the_root_and_those_of_signed_programs(built, tmp_path, scanner):
    root, document = built
    system = "debian " + (root / "etc/debian_version").read_text().partition(".")[0]
    line_format = "--showformat=${Package} ${Version} ${source:Package} ${source:Version}\n"
    listed = run(["dpkg-query", f"--admindir={root}/var/lib/dpkg", "--show", line_format]).stdout
    installed = [line.split() for line in listed.splitlines() if line.split()[0] not in OTHER_VENDORS]
    # Each source has an open advisory, and one that its installed version has fixed.
    advisories = {Advisory(f"open-{source}", system, source, "99:1") for _, _, source, _ in installed}
    advisories |= {
        Advisory(f"fixed-{source}-{version}", system, source, version) for _, _, source, version in installed
    }
    advisories |= {Advisory(f"open-{source}", system, source, "99:1") for source in ("linux", "grub2", "shim")}
    planted = scanner(tmp_path / "scanner", [*advisories, Advisory("consul", GO, CONSUL, "99.0.0")])
    from_root, from_document = planted.scan(root), planted.scan(document)
    # In a root, the scanners take the source of a signed program for the one that only adds its signature.
    signed = {name for name, _, source, _ in installed if "-signed" in source}
    assert {name for name, _, _ in from_document.system ^ from_root.system} <= signed
    real = {advisory for name, _, advisory in from_document.system if name in signed}
    assert {"open-linux", "open-grub2", "open-shim"} <= real
    assert {(name, version, f"open-{source}") for name, version, source, _ in installed} <= from_root.system
    assert from_document.go == {(CONSUL, f"v{VERSION}", "consul")}


def test_the_document_is_valid_and_names_vendors_and_container_images(built):
    root, document = built
    assert_valid(document)
    packages = {each["name"]: each for each in json.loads(document.read_text())["packages"]}
    urls = {
        name: each["externalRefs"][0]["referenceLocator"] for name, each in packages.items() if "sourceInfo" in each
    }
    assert {name for name in urls if not urls[name].startswith("pkg:deb/debian/")} == OTHER_VENDORS
    with tarfile.open(root / packages["shop:1"]["packageFileName"]) as archive:
        digest = hashlib.sha256(archive.extractfile("config.json").read()).hexdigest()
    assert packages["shop:1"]["versionInfo"] == f"sha256:{digest}"
