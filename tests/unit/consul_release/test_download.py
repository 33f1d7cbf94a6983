"""Consul for an image: only what the pinned key has signed, downloaded once, from a stand-in of HashiCorp's site."""

import socket
import zipfile

import pytest

from consul_docker_host.consul_release import download
from consul_docker_host.consul_release.download import download_release
from consul_docker_host.consul_release.release import package_of_archive
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import cache_path
from consul_docker_host.settings.load import project_settings
from tests.support.release_site import publish, serving

VERSION = "1.22.7"
SUMS = f"consul_{VERSION}_SHA256SUMS"


@pytest.fixture
def release(tmp_path, archive_key, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    folder = publish(tmp_path / "site", archive_key, VERSION, {"amd64": b"for amd64", "arm64": b"for arm64"})
    with serving(tmp_path / "site") as variables:
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        yield folder


@pytest.mark.slow
def test_the_release_of_the_architecture_becomes_a_deb_and_is_downloaded_once(release, work, tmp_path):
    download_release(VERSION, "arm64")
    (release / SUMS).unlink()
    deb = package_of_archive(work, project_settings(work), download_release(VERSION, "arm64"), tmp_path)
    assert deb.name == "consul_1.22.7-1_arm64.deb"
    run(["dpkg-deb", "--extract", str(deb), str(tmp_path / "deb")])
    assert (tmp_path / "deb/usr/bin/consul").read_bytes() == b"for arm64"
    assert (tmp_path / "deb/usr/share/doc/consul/LICENSE.txt").read_text() == "BUSL\n"
    with pytest.raises(BuildError, match="SHA256SUMS: File not found"):
        download_release(VERSION, "amd64")


@pytest.mark.slow
def test_a_key_other_than_the_pinned_one_is_refused_also_for_what_is_cached(release, monkeypatch):
    download_release(VERSION, "amd64")
    monkeypatch.delenv(download.FINGERPRINT_VARIABLE)
    with pytest.raises(BuildError, match="no valid signature by the key C874011F0AB405110D02105534365D9472D7468F"):
        download_release(VERSION, "amd64")


@pytest.mark.slow
def test_a_changed_archive_or_list_of_checksums_is_refused_and_not_cached(release):
    with zipfile.ZipFile(release / f"consul_{VERSION}_linux_amd64.zip", "w") as archive:
        archive.writestr("consul", b"another")
    with pytest.raises(BuildError, match="its SHA-256 is "):
        download_release(VERSION, "amd64")
    (release / SUMS).write_text((release / SUMS).read_text() + "\n")
    with pytest.raises(BuildError, match="has no valid signature"):
        download_release(VERSION, "arm64")
    assert not cache_path(download.CACHE).exists()


@pytest.mark.needs("gpg")
def test_a_site_that_does_not_answer_is_reported_with_the_other_ways(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    monkeypatch.setattr(download.index, "FIRST_ANSWER_SECONDS", 0.05)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setenv(download.index.MIRROR_VARIABLE, f"http://127.0.0.1:{silent.getsockname()[1]}")
        with pytest.raises(
            BuildError,
            match=r"no Consul: .*SHA256SUMS: timed out \(proxy: none\)\n  add --with consul=FILE.*--no-proof",
        ):
            download_release(VERSION, "amd64")
