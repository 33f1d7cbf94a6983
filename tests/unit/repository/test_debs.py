"""A deb read without dpkg says what dpkg says of it."""

import gzip
import hashlib
import io
import tarfile
from pathlib import Path

import pytest
from debian.deb822 import Deb822

from consul_docker_host.backends.nfpm import build_with_nfpm
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.package.plan import Plan
from consul_docker_host.repository.apt import read_deb
from tests.support.small_deb import write_deb


def test_the_control_file_is_as_dpkg_reads_it(plan: Plan, tmp_path: Path) -> None:
    path = tmp_path / "consul-docker-host_0.2.0_all.deb"
    build_with_nfpm(plan, "deb", path)
    item = read_deb(path, "pool/x.deb")
    stanza = Deb822(item.texts[0])
    wanted = Deb822(run(["dpkg-deb", "--field", str(path)]).stdout)
    assert {name: stanza[name] for name in wanted} == dict(wanted)
    digest = hashlib.sha256(path.read_bytes()).hexdigest()
    own = {"Filename": "pool/x.deb", "Size": str(path.stat().st_size), "SHA256": digest}
    assert {name: stanza[name] for name in stanza if name not in wanted} == own
    assert (item.name, item.version, item.architecture) == ("consul-docker-host", "0.2.0", "all")
    assert item.sha256 == item.unsigned == digest


@pytest.mark.parametrize("compression", ["gzip", "xz", "none"])
def test_whatever_dpkg_packs_with_is_read(tmp_path: Path, compression: str) -> None:
    control = tmp_path / "tree" / "DEBIAN" / "control"
    control.parent.mkdir(parents=True)
    control.write_text("Package: a\nVersion: 1:2-3\nArchitecture: amd64\nMaintainer: a <a@a>\nDescription: a\n")
    run(
        [
            "dpkg-deb",
            f"-Z{compression}",
            "--uniform-compression",
            "--build",
            str(control.parents[1]),
            str(tmp_path / "a.deb"),
        ]
    )
    item = read_deb(tmp_path / "a.deb", "a.deb")
    assert (item.name, item.version, item.architecture) == ("a", "1:2-3", "amd64")


def test_a_small_deb_of_the_benchmark_is_one_for_dpkg_too(tmp_path: Path) -> None:
    path = write_deb(tmp_path, "1.0")
    assert run(["dpkg-deb", "--field", str(path), "Package", "Version"]).stdout == "Package: bench\nVersion: 1.0\n"
    assert "usr/share/bench" in run(["dpkg-deb", "--contents", str(path)]).stdout


@pytest.mark.parametrize("data", [b"", b"no deb", b"!<arch>\n", b"!<arch>\n" + b"x" * 100])
def test_what_is_no_deb_is_reported_with_its_name(tmp_path: Path, data: bytes) -> None:
    (tmp_path / "a.deb").write_bytes(data)
    with pytest.raises(BuildError, match=r"/a\.deb: is not a deb\n"):
        read_deb(tmp_path / "a.deb", "a.deb")


def test_a_damaged_deb_is_reported_with_its_name(tmp_path: Path) -> None:
    path = write_deb(tmp_path, "1.0")
    data = bytearray(path.read_bytes())
    data[160] ^= 255
    path.write_bytes(data)
    with pytest.raises(
        BuildError, match=r"(?s)bench_1\.0_all\.deb: its control file cannot be read: .*\n  it is damaged"
    ):
        read_deb(path, "a.deb")


def deb_with(folder: Path, control: str) -> Path:
    """Pack a deb whose control file has any text, which dpkg-deb itself would refuse."""
    path = folder / "a.deb"
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:gz") as tar:
        entry = tarfile.TarInfo("./control")
        entry.size = len(control.encode())
        tar.addfile(entry, io.BytesIO(control.encode()))
    members = {"debian-binary": b"2.0\n", "control.tar.gz": data.getvalue(), "data.tar.gz": gzip.compress(bytes(10240))}
    text = b"!<arch>\n"
    for name, content in members.items():
        text += (
            f"{name:<16}{0:<12}{0:<6}{0:<6}{100644:<8}{len(content):<10}`\n".encode()
            + content
            + b"\n" * (len(content) % 2)
        )
    path.write_bytes(text)
    return path


PLAIN = "Package: a\nVersion: 1.0\nArchitecture: all\nMaintainer: a <a@a>\nDescription: a\n b\n .\n c\n"
FORGED = {
    "Package: ../../../etc/x": "has the name",
    "Package: a/b": "has the name",
    "Package: -o": "has the name",
    "Package: ": "has the name",
    "Package: a b": "has the name",
    "Version: 1/../../2": "has the version",
    "Version: <script>": "has the version",
    "Architecture: ../x": "has the architecture",
    "X: y\n\nPackage: openssl": "more than one paragraph",
    "X: y\n \t\nPackage: openssl": "more than one paragraph",
    "X: y\rPackage: openssl": "has package twice",
    "X: y\npackage: openssl": "has package twice",
    "X: \x1b[2J": "control character",
    "Filename: pool/other.deb": "Filename, which the index adds",
    "sha256: 00": "SHA256, which the index adds",
}


@pytest.mark.parametrize(("line", "reason"), FORGED.items())
def test_a_control_file_forges_no_entry_of_the_index(tmp_path: Path, line: str, reason: str) -> None:
    key = line.partition(":")[0]
    lines = PLAIN.splitlines(keepends=True)
    control = "".join(each for each in lines if not each.startswith(f"{key}:")) + line + "\n"
    with pytest.raises(BuildError, match=reason):
        read_deb(deb_with(tmp_path, control), "a.deb")


def test_a_plain_control_file_is_read(tmp_path: Path) -> None:
    assert read_deb(deb_with(tmp_path, PLAIN), "a.deb").name == "a"
