"""The SPDX document of a root: its system, the vendors of its packages, Consul, and the container images."""

import bz2
import gzip
import hashlib
import io
import json
import lzma
import shutil
import tarfile
from compression import zstd

import pytest
from packageurl import PackageURL

from consul_docker_host.core.run import run
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.golang import go_program
from tests.support.tested_consul import PROGRAM
from tests.unit.image.roots import (
    CONSUL,
    DEBIAN,
    UBUNTU,
    assert_valid,
    package,
    packages_of,
    write_document,
    write_file,
    write_root,
)

PRELOAD = "var/lib/consul-docker-host/preload"
CONFIGURATION = '{"architecture": "amd64", "author": "Zoë"}\r\n'.encode()
IMAGE_ID = f"sha256:{hashlib.sha256(CONFIGURATION).hexdigest()}"
COMPRESSIONS = {"none": bytes, "gz": gzip.compress, "bz2": bz2.compress, "xz": lzma.compress, "zst": zstd.compress}


def url_of(element):
    return element["externalRefs"][0]["referenceLocator"]


def tar_of(members, prefix=""):
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as archive:
        for name, value in members.items():
            data = value if isinstance(value, bytes) else json.dumps(value).encode()
            member = tarfile.TarInfo(prefix + name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return content.getvalue()


def docker_members(tags=("shop:1",)):
    return {"c.json": CONFIGURATION, "manifest.json": [{"Config": "c.json", "RepoTags": tags, "Layers": []}]}


def oci_members(*, is_nested=False):
    """Return an OCI layout; a nested index also lists an attestation, and a platform that was not saved."""
    members = {}

    def add(value):
        data = value if isinstance(value, bytes) else json.dumps(value).encode()
        members[f"blobs/sha256/{hashlib.sha256(data).hexdigest()}"] = data
        return {"digest": f"sha256:{hashlib.sha256(data).hexdigest()}"}

    entry, names = add({"config": add(CONFIGURATION)}), {"org.opencontainers.image.ref.name": "shop:1"}
    if is_nested:
        attestation = add({"config": add({})}) | {"platform": {"os": "unknown"}}
        entry = add({"manifests": [entry, attestation, {"digest": "sha256:" + "0" * 64}]})
        names = {"org.opencontainers.image.ref.name": "1", "io.containerd.image.name": "shop:1"}
    return members | {"index.json": {"manifests": [entry | {"annotations": names}]}}


def containers_in(tmp_path, archive):
    root = write_root(tmp_path / "root")
    write_file(root, f"{PRELOAD}/shop.tar", archive)
    found = [each for each in packages_of(root).values() if each["primaryPackagePurpose"] == "CONTAINER"]
    assert {each["packageFileName"] for each in found} == {f"{PRELOAD}/shop.tar"}
    return {each["name"]: each.get("versionInfo") for each in found}


def go_record(*lines):
    """Return a file with the record of a Go program."""
    listing = bytes(16) + "\n".join([*lines, ""]).encode() + bytes(16)
    length = bytes([len(listing) & 0x7F | 0x80, len(listing) >> 7])
    return b"\xff Go buildinf:\x08\x02" + bytes(16) + b"\x17go1.25.3 X:boringcrypto" + length + listing


@pytest.mark.parametrize("link", ["../usr/lib/os-release", "/usr/lib/os-release", "../" * 30 + "usr/lib/os-release"])
def test_the_system_is_that_of_the_root_and_never_this_machine_s(tmp_path, link):
    root = write_root(tmp_path / "root", package("jq", "1.7-3", maintainer=UBUNTU), system="ubuntu 22.04", link=link)
    packages = packages_of(root)
    assert packages["ubuntu"]["versionInfo"] == "22.04"
    assert url_of(packages["jq"]) == "pkg:deb/ubuntu/jq@1.7-3?arch=amd64&distro=ubuntu-22.04"


@pytest.mark.parametrize(
    ("source", "built_using", "expected"),
    [
        ("linux-signed-amd64 (6.1.170+3)", "linux (= 6.1.170-3)", "linux 6.1.170-3"),
        ("grub-efi-amd64-signed (1+2.12+9)", "grub2 (= 2.12-9)", "grub2 2.12-9"),
        ("shim-signed (1.51)", "gnu-efi (= 3.0-1), shim (= 16.1-2)", "shim 16.1-2"),
        ("shim-helpers-arm64-signed (1+16.1+2)", "shim (= 16.1-2)", "shim 16.1-2"),
        # A metapackage has no code of the kernel, and Docker's field names its libraries.
        ("linux-signed-amd64 (6.1.170+3)", "", "linux-signed-amd64 6.1.170+3"),
        ("docker.io (26.1.5-9)", "docker-registry (= 2.8.3-2)", "docker.io 26.1.5-9"),
    ],
)
def test_a_signed_program_has_the_source_that_it_was_built_from(tmp_path, source, built_using, expected):
    more = {"built_using": built_using} if built_using else {}
    element = packages_of(write_root(tmp_path / "root", package("program", "7", source=source, **more)))["program"]
    assert element["sourceInfo"] == f"built package from: {expected}"
    assert PackageURL.from_string(url_of(element)).qualifiers["upstream"] == expected.replace(" ", "@")


@pytest.mark.parametrize("link", ["/usr/lib/os-release", "/etc/os-release"])
def test_a_root_that_names_no_system_gets_a_warning(tmp_path, capsys, link):
    root = write_root(tmp_path / "root", package("jq", "1.7-3"), link=link)
    (root / "usr/lib/os-release").unlink()
    assert set(packages_of(root)) == {"jq"}
    assert "names no system, so scanners cannot match" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("name", "fields", "vendor", "supplier"),
    [
        ("jq", {"maintainer": "Zoë d'Arc <zoe@home.example>"}, "debian", "Zoë d'Arc (zoe@home.example)"),
        ("consul", {"maintainer": DEBIAN}, "debian", "Debian Maintainers (team@lists.debian.org)"),
        ("consul", {"maintainer": "The Shop <ops@shop.example>"}, "the-shop", "The Shop (ops@shop.example)"),
        ("shop-hosts", {"maintainer": "The Shop <ops@shop.example>"}, "the-shop", "The Shop (ops@shop.example)"),
        ("vault", {"maintainer": "HashiCorp"}, "hashicorp", "HashiCorp"),
        ("docker-ce", {"maintainer": "Docker <support@docker.com>"}, "docker", "Docker (support@docker.com)"),
        ("agent", {"maintainer": "Acme <a@acme.example>", "vendor": "Acme"}, "acme", "Acme (a@acme.example)"),
    ],
)
def test_a_package_has_its_own_vendor_and_supplier(tmp_path, name, fields, vendor, supplier):
    root = write_root(tmp_path / "root", package(name, "1.0", **fields))
    element = packages_of(root, {"file shop-hosts_1.0_all.deb": ""})[name]
    assert url_of(element).startswith(f"pkg:deb/{vendor}/{name}@1.0?")
    assert element["supplier"] == f"Organization: {supplier}"


@pytest.mark.parametrize(
    ("recorded", "packaged", "expected"),
    [
        ("(devel)", "2.1.0-1", "v2.1.0"),
        ("v0.0.0-20260101000000-0123456789ab", "2.1.0+ent-1", "v2.1.0"),
        ("v1.22.7+dirty", "1.22.6-1", "v1.22.7"),
    ],
)
def test_consul_s_version_is_its_program_s_or_else_its_package_s(tmp_path, recorded, packaged, expected):
    root = write_root(tmp_path / "root", package("consul", packaged, maintainer="HashiCorp"))
    write_file(root, "usr/bin/consul", go_record(f"mod\t{CONSUL}\t{recorded}\t"))
    write_file(root, "usr/local/bin/other", "").with_name("consul").symlink_to("/usr/bin/consul")
    listed = json.loads(write_document(root).read_text())["packages"]
    assert [url_of(each) for each in listed if each["name"] == CONSUL] == [f"pkg:golang/{CONSUL}@{expected}"]


def test_a_replaced_module_is_listed_as_its_replacement_unless_that_is_a_directory(tmp_path):
    root = write_root(tmp_path / "root")
    local = (f"dep\t{CONSUL}/api\tv1.0.0", "=>\t./api\t(devel)\t")
    forked = ("dep\ta.example/old\tv1.0.0", "=>\ta.example/new\tv1.1.0\th1:x")
    write_file(root, "usr/local/bin/consul", go_record(f"mod\t{CONSUL}\tv1.22.7\t", *local, *forked))
    versions = {name: each["versionInfo"] for name, each in packages_of(root).items()}
    assert versions == {"debian": "13", CONSUL: "v1.22.7", "stdlib": "v1.25.3", "a.example/new": "v1.1.0"}


@pytest.mark.parametrize("content", [b"", b"#!/bin/sh\n", go_record(f"mod\t{CONSUL}\t(devel)\t"), go_record()[:33]])
def test_a_consul_of_unknown_version_is_named_with_a_warning(tmp_path, capsys, content):
    root = write_root(tmp_path / "root")
    write_file(root, "usr/local/bin/consul", content)
    assert {"versionInfo", "externalRefs"}.isdisjoint(packages_of(root)[CONSUL])
    assert "/usr/local/bin/consul records no version" in capsys.readouterr().err


def test_the_distribution_s_consul_is_left_to_the_distribution_s_advisories(tmp_path):
    root = write_root(tmp_path / "root", package("consul", "1.8.7+dfsg1-3", maintainer=UBUNTU), system="ubuntu 22.04")
    write_file(root, "usr/bin/consul", go_record())
    assert set(packages_of(root)) == {"ubuntu", "consul"}


@pytest.mark.slow
@pytest.mark.needs("consul")
def test_the_document_is_valid_reproducible_and_has_the_modules_that_go_reports(tmp_path):
    packages = [
        package("consul", f"{VERSION}-1", maintainer="HashiCorp"),
        package("g++", "4:14~a+b1", source="gcc (1)"),
    ]
    packages += [
        package("a", "1", maintainer="A (B) C <a@a.example>, D <d@a.example>"),
        package("b", "1", maintainer=""),
    ]
    root = write_root(tmp_path / "root", *packages)
    shutil.copy(PROGRAM, write_file(root, "usr/bin/consul", ""))
    write_file(root, f"{PRELOAD}/shop.tar", tar_of(docker_members()))
    write_file(root, f"{PRELOAD}/other.tar", "unreadable")
    document = write_document(root)
    assert_valid(document)
    elsewhere = shutil.copytree(root, tmp_path / "elsewhere/root", symlinks=True)
    assert write_document(elsewhere).read_text() == document.read_text()
    reported = json.loads(run([str(go_program()), "version", "-m", "-json", str(PROGRAM)]).stdout)
    modules = {(used["Path"], used["Version"]) for each in reported["Deps"] for used in [each.get("Replace", each)]}
    expected = {each for each in modules if each[1].startswith("v")}
    expected |= {(CONSUL, f"v{VERSION}"), ("stdlib", reported["GoVersion"].replace("go", "v"))}
    listed = [each for each in json.loads(document.read_text())["packages"] if "pkg:golang/" in str(each)]
    assert {(each["name"], each["versionInfo"]) for each in listed} == expected


@pytest.mark.parametrize("compression", COMPRESSIONS)
@pytest.mark.parametrize(
    "archive",
    [
        pytest.param(tar_of(docker_members()), id="docker"),
        pytest.param(tar_of(docker_members(), prefix="./"), id="repacked"),
        pytest.param(tar_of(oci_members()), id="oci"),
        pytest.param(tar_of(oci_members(is_nested=True)), id="nested"),
    ],
)
def test_a_container_image_is_named_by_its_tag_and_id(tmp_path, archive, compression):
    assert containers_in(tmp_path, COMPRESSIONS[compression](archive)) == {"shop:1": IMAGE_ID}


@pytest.mark.parametrize(("tags", "names"), [(["a:1", "a:2"], ["a:1", "a:2"]), (None, [IMAGE_ID])])
def test_an_image_is_listed_for_each_tag_or_by_its_id(tmp_path, tags, names):
    assert containers_in(tmp_path, tar_of(docker_members(tags))) == dict.fromkeys(names, IMAGE_ID)


@pytest.mark.parametrize(
    "archive",
    [
        pytest.param(b"", id="empty"),
        pytest.param(gzip.compress(tar_of(docker_members()))[:-40], id="cut"),
        pytest.param(zstd.compress(b"no tar"), id="zstd"),
        pytest.param(tar_of({"repositories": {}}), id="legacy"),
        pytest.param(tar_of({"manifest.json": [{"Config": "missing.json"}]}), id="incomplete"),
        pytest.param(tar_of({"index.json": {"manifests": [7]}}), id="wrong"),
    ],
)
def test_an_archive_that_cannot_be_read_is_named_with_a_warning(tmp_path, capsys, archive):
    assert containers_in(tmp_path, archive) == {"shop.tar": None}
    assert "names only the file shop.tar" in capsys.readouterr().err
