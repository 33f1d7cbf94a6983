"""The real Trivy and Grype find in the SPDX document of a root what they find in that root, and the kernel too."""

import shutil
import tempfile
from pathlib import Path

import pytest

from consul_docker_host.testbed.consul_binary import VERSION
from tests.support.programs.scanners import GO, Advisory, Grype, Trivy
from tests.support.tested_consul import PROGRAM
from tests.unit.image.roots import CONSUL, DEBIAN, UBUNTU, package, write_document, write_file, write_root

pytestmark = [pytest.mark.slow, pytest.mark.needs("micromamba")]

SYSTEMS = {"debian 13": DEBIAN, "debian 12": DEBIAN, "ubuntu 24.04": UBUNTU}
# By the name of the advisory: the source package, and the version that has the fix.
PLANTED = {
    "other-name": ("glibc", "2.41-13"),
    "binary-name": ("libc6", "9"),
    "fixed-already": ("glibc", "2.41-12"),
    "no-fix": ("bash", ""),
    "rebuilt": ("bash", "5.2.37-2+a1"),
    "epoch": ("zlib", "1:1.4-1"),
    "older-epoch": ("zlib", "9.9-1"),
    "binary-epoch": ("util-linux", "2.41-6"),
    # The version of the signed source, 6.12.48+1, sorts above this fix.
    "kernel": ("linux", "6.12.48-2"),
    "fixed-kernel": ("linux", "6.12.48-1"),
    "grub": ("grub2", "2.12-10"),
    "shim": ("shim", "16.1-3"),
    "removed": ("nano", ""),
    "held": ("jq", ""),
}
EXPECTED = {
    ("libc6", "2.41-12", "other-name"),
    ("libc-bin", "2.41-12", "other-name"),
    ("bash", "5.2.37-2+b5", "no-fix"),
    ("bash", "5.2.37-2+b5", "rebuilt"),
    ("zlib1g", "1:1.3.dfsg+really1.3.1-1+b1", "epoch"),
    ("bsdutils", "1:2.41-5", "binary-epoch"),
    ("linux-image-6.12.48-amd64-unsigned", "6.12.48-1", "kernel"),
    ("jq", "1.7.1-6", "held"),
}
# Grype also looks up the name of the binary package.
ONLY_GRYPE = {("libc6", "2.41-12", "binary-name")}
OTHER_VENDORS = ("consul", "docker-ce", "shop-hosts")
ADDED = {"file shop-hosts_1.0.0_all.deb": ""}
GO_ADVISORIES = [
    Advisory("consul-open", GO, CONSUL, "99.0.0"),
    Advisory("consul-fixed", GO, CONSUL, VERSION),
    Advisory("module-open", GO, "github.com/hashicorp/raft", "99.0.0"),
    Advisory("module-fixed", GO, "github.com/hashicorp/raft", "1.0.0"),
    Advisory("go-open", GO, "stdlib", "1.99.0"),
    Advisory("go-fixed", GO, "stdlib", "1.18.0"),
]


def packages_by(maintainer):
    return [
        package("libc6", "2.41-12", source="glibc", maintainer=maintainer),
        package("libc-bin", "2.41-12", source="glibc", maintainer=maintainer),
        package("bash", "5.2.37-2+b5", source="bash (5.2.37-2)", maintainer="A Person <person@home.example>"),
        package("zlib1g", "1:1.3.dfsg+really1.3.1-1+b1", source="zlib (1:1.3.dfsg+really1.3.1-1)"),
        package("bsdutils", "1:2.41-5", source="util-linux (2.41-5)", maintainer=maintainer),
        package("linux-image-6.12.48-amd64-unsigned", "6.12.48-1", source="linux", maintainer=maintainer),
        package("nano", "8.4-1", status="deinstall ok config-files", maintainer=maintainer),
        package("jq", "1.7.1-6", status="hold ok installed", maintainer=maintainer),
        package("shop-hosts", "1.0.0", maintainer="The Shop <ops@shop.example>"),
        package("consul", f"{VERSION}-1", maintainer="HashiCorp"),
        package("docker-ce", "5:28.2.2-1~debian.13~trixie", maintainer="Docker <support@docker.com>"),
    ]


@pytest.fixture(scope="module", params=[Trivy, Grype])
def scanner(request, tmp_path_factory):
    advisories = [Advisory(f"{name} {system}", system, *what) for system in SYSTEMS for name, what in PLANTED.items()]
    advisories += [Advisory(name, "ubuntu 22.04", name) for name in OTHER_VENDORS]
    return request.param(tmp_path_factory.mktemp("scanner") / "data", [*advisories, *GO_ADVISORIES])


@pytest.fixture
def tree():
    """Give the place for a root. Grype skips everything in /dev/shm, where pytest's directories may be."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        yield Path(folder, "root")


@pytest.mark.parametrize("system", SYSTEMS)
def test_the_document_has_the_findings_of_the_root(scanner, tree, system):
    root = write_root(tree, *packages_by(SYSTEMS[system]), system=system)
    expected = EXPECTED | (ONLY_GRYPE if isinstance(scanner, Grype) else set())
    from_root = scanner.scan(root).system
    assert from_root == {(name, version, f"{advisory} {system}") for name, version, advisory in expected}
    assert scanner.scan(write_document(root, ADDED)).system == from_root


def test_the_document_has_the_advisories_of_a_signed_kernel_and_boot_loader(scanner, tree):
    kernel = {"source": "linux-signed-amd64 (6.12.48+1)", "built_using": "linux (= 6.12.48-1)"}
    root = write_root(
        tree,
        package("linux-image-6.12.48-cloud-amd64", "6.12.48-1", **kernel),
        package("grub-efi-amd64-signed", "1+2.12+9", built_using="grub2 (= 2.12-9)"),
        package("shim-signed", "1.51+16.1-2", source="shim-signed (1.51)", built_using="shim (= 16.1-2)"),
    )
    assert scanner.scan(write_document(root)).system == {
        ("linux-image-6.12.48-cloud-amd64", "6.12.48-1", "kernel debian 13"),
        ("grub-efi-amd64-signed", "1+2.12+9", "grub debian 13"),
        ("shim-signed", "1.51+16.1-2", "shim debian 13"),
    }


def test_only_grype_applies_the_system_s_advisories_to_another_vendor_s_package_of_that_name(scanner, tree):
    root = write_root(tree, *packages_by(UBUNTU), system="ubuntu 22.04")
    from_root = {name for name, _, _ in scanner.scan(root).system}
    from_document = {name for name, _, _ in scanner.scan(write_document(root, ADDED)).system}
    if isinstance(scanner, Grype):
        assert from_root == from_document == set(OTHER_VENDORS)
    else:
        # In a root, Trivy recognises only the maintainers that it has a list of.
        assert (from_root, from_document) == ({"shop-hosts"}, set())


@pytest.mark.needs("consul")
@pytest.mark.parametrize("path", ["usr/bin/consul", "usr/local/bin/consul"])
def test_advisories_of_consul_its_modules_and_go_are_found_in_the_document(scanner, tree, path):
    root = write_root(tree, *packages_by(DEBIAN))
    shutil.copy(PROGRAM, write_file(root, path, ""))
    found = scanner.scan(write_document(root))
    assert {advisory for _, _, advisory in found.go} == {"consul-open", "module-open", "go-open"}
    assert (CONSUL, f"v{VERSION}", "consul-open") in found.go
    assert ("libc6", "2.41-12", "other-name debian 13") in found.system
