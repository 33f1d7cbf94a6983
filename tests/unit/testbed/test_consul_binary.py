"""A real Consul: the official release where its checksum is right, the sources where the site does not answer."""

import hashlib
import io
import zipfile
from pathlib import Path

import pytest
import yaml

from consul_docker_host.core.architectures import ARCHITECTURES
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.settings.load import project_settings
from consul_docker_host.testbed import consul_binary
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, VERSIONS
from host_program.consul import releases
from host_program.consul.version import untested
from tests.unit.kit import fake_program

PROGRAM = f"#!/bin/sh\necho 'Consul v{VERSION}'\n".encode()


def archive() -> bytes:
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w") as opened:
        # A name alone would get the time, and with it another checksum two seconds later.
        opened.writestr(zipfile.ZipInfo("consul"), PROGRAM)
    return stream.getvalue()


def serving(monkeypatch: pytest.MonkeyPatch, sums: str) -> None:
    """Stand in for HashiCorp's site: every archive is the same one, the checksums are these."""

    def fetch(url: str, target: Path, **_: object) -> None:
        target.write_bytes(sums.encode() if url.endswith("SUMS") else archive())

    monkeypatch.setattr(consul_binary, "fetch", fetch)


def sums_line() -> str:
    name = f"consul_{VERSION}_linux_{consul_binary.architecture()}.zip"
    return f"{hashlib.sha256(archive()).hexdigest()}  {name}\n"


def test_the_release_is_taken_once_and_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    serving(monkeypatch, sums_line())
    program = consul_binary.consul_binary()
    assert program.read_bytes() == PROGRAM
    assert program.stat().st_mode & 0o777 == 0o755
    monkeypatch.setattr(consul_binary, "fetch", lambda *_, **__: pytest.fail("it is in the cache"))
    assert consul_binary.consul_binary() == program


@pytest.mark.parametrize("sums", ["", "0" * 64 + f"  consul_{VERSION}_linux_{consul_binary.architecture()}.zip\n"])
def test_an_archive_without_its_checksum_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sums: str) -> None:
    serving(monkeypatch, sums)
    with pytest.raises(BuildError, match=r"has no line for|its SHA-256 is"):
        consul_binary.fetch_release(VERSION, tmp_path / "consul")
    assert not (tmp_path / "consul").exists()


def unreachable(*_: object, **__: object) -> None:
    raise OSError("no route to host")


def test_where_the_site_does_not_answer_it_is_built_from_source(monkeypatch: pytest.MonkeyPatch) -> None:
    def build_program(_: Path, package: str, target: Path, *, architecture: str) -> None:
        assert package == "github.com/hashicorp/consul"
        target.write_bytes(PROGRAM if architecture == "" else architecture.encode())

    monkeypatch.setattr(consul_binary, "fetch", unreachable)
    monkeypatch.setattr(consul_binary, "build_program", build_program)
    assert consul_binary.consul_binary().read_bytes() == PROGRAM
    # One for another machine cannot be asked for its version, and has a place of its own.
    (other,) = set(ARCHITECTURES.values()) - {consul_binary.architecture()}
    assert consul_binary.consul_binary(machine=other).read_bytes() == other.encode()


def test_without_the_site_and_without_go_both_remedies_are_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(consul_binary, "fetch", unreachable)
    monkeypatch.setattr("consul_docker_host.core.run.find_program", lambda _: None)
    with pytest.raises(BuildError, match=r"no route to host.*; go is not on the PATH\n.*mirror.*install Go 1\.27"):
        consul_binary.consul_binary()


def test_a_version_that_is_not_pinned_is_not_built(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(consul_binary, "fetch", unreachable)
    monkeypatch.setattr(consul_binary, "build_program", lambda *_, **__: pytest.fail("it is not open source"))
    with pytest.raises(BuildError, match=r"cannot download Consul 1\.22\.7: https?://.*SHA256SUMS: no route to host"):
        consul_binary.consul_binary("1.22.7")


def test_the_build_needs_no_module_that_is_not_open_source() -> None:
    pins = "".join((consul_binary.SOURCE / name).read_text() for name in ("go.mod", "go.sum"))
    assert "github.com/hashicorp/consul v1.14.11 " in pins
    assert "consul/envoyextensions" not in pins
    assert "consul/troubleshoot" not in pins


def test_a_program_of_another_version_is_refused(tmp_path: Path) -> None:
    with pytest.raises(BuildError, match=r"not Consul 1\.14\.1, but 1\.14\.11"):
        consul_binary.check_version(fake_program(tmp_path, "consul", "echo 'Consul v1.14.11'"), "1.14.1")


def test_what_the_check_calls_tested_is_what_the_tests_run_with() -> None:
    assert [version for version in VERSIONS if untested(version)] == []
    assert (releases.series_of(VERSIONS[0]), releases.series_of(VERSIONS[-1])) == (releases.OLDEST, releases.NEWEST)
    image = project_settings(Workspace()).consul.image
    assert not untested(image.rpartition(":")[2]), "the image that the package starts by default"


def test_a_pull_request_runs_the_oldest_and_the_newest_consul_and_a_release_all() -> None:
    job = yaml.safe_load((ROOT / ".github/workflows/10-pr-check.yml").read_text())["jobs"]["check"]
    release = yaml.safe_load((ROOT / ".github/workflows/50-release.yml").read_text())["jobs"]
    assert f'["{VERSIONS[0]}", "{VERSIONS[-1]}"]' in job["strategy"]["matrix"]["consul"]
    assert tuple(yaml.safe_load(release["check"]["with"]["consul"])) == VERSIONS
    assert job["env"][VARIABLE] == "${{ matrix.consul }}"
