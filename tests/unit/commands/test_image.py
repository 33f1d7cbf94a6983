"""The tasks that make images and what read-only hosts take: mistakes come before any work, files go into dist/."""

import contextlib
import json
import os
import threading
from pathlib import Path

import pytest

from consul_docker_host.commands import build, image
from consul_docker_host.commands.build import read_settings
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image import Place, hash_tree, place_image
from consul_docker_host.settings.sources import Given
from tests.support.release_site import publish, serving, write_index
from tests.unit.kit import copy_checkout


@pytest.fixture(scope="module")
def work(tmp_path_factory: pytest.TempPathFactory) -> Workspace:
    return copy_checkout(tmp_path_factory.mktemp("tasks") / "checkout")


@pytest.fixture(autouse=True)
def _in_a_copy(work: Workspace, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(image, "Workspace", lambda: work)
    monkeypatch.setattr(image, "build_into", lambda *_, **__: pytest.fail("a mistake comes before the work"))


@pytest.mark.parametrize(
    ("options", "fault"),
    [
        ({"script": "none.sh"}, "^--script none.sh: no such file"),
        ({"files": "none"}, "^--files none: no such directory"),
        ({"accel": "xen", "proof": False}, "^--accel xen: unknown"),
        ({"cached": True, "fresh": True}, "^--cached: cannot be combined with --fresh"),
        ({"cached": True, "base": "none.raw"}, "^--base none.raw: no such file"),
    ],
)
def test_a_mistake_comes_before_the_work(options: dict[str, str | bool], fault: str) -> None:
    with pytest.raises(BuildError, match=fault):
        image.make_image(**options)  # type: ignore[arg-type]


def test_the_mistakes_in_all_options_are_reported_together_with_those_in_the_settings(tmp_path: Path) -> None:
    (tmp_path / "bad.toml").write_text("[dns]\nttl = 9\n")
    with pytest.raises(BuildError) as caught:
        image.make_image(
            suite="bookwrm",
            format="vmdk",
            size="1G",
            preload="/nowhere.tar,/gone.tar",
            accel="xen",
            settings=Given(files=(str(tmp_path / "bad.toml"),)),
        )
    output = [line for line in str(caught.value).splitlines() if not line.startswith("  ")]
    assert [line.partition(": ")[0] for line in output] == [
        "--accel xen",
        "--suite bookwrm",
        "--format vmdk",
        "--size 1G",
        "--preload /nowhere.tar",
        "--preload /gone.tar",
        f"{tmp_path}/bad.toml:2",
    ]


def test_settings_from_a_pipe_count_for_the_package(
    work: Workspace, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A pipe can be read only once."""
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    threading.Thread(target=pipe.write_text, args=('[package]\nversion = "7.0"\n',), daemon=True).start()
    monkeypatch.setattr(image, "build_into", build.build_into)
    monkeypatch.setattr("consul_docker_host.image.open_place", lambda *_, **__: contextlib.nullcontext())
    monkeypatch.setattr("consul_docker_host.image.make_image", lambda *_, **__: ())
    image.make_image(proof=False, settings=Given(files=(str(pipe),)))
    assert [path.name for path in work.build.glob("for-images/*.deb")] == ["consul-docker-host_7.0_all.deb"]


@pytest.mark.parametrize(
    ("options", "debs", "is_for_base"),
    [
        ({}, ["release.deb", "own.deb"], True),
        ({"proof": False, "with_": "consul"}, ["release.deb", "own.deb"], False),
        ({"proof": False}, ["own.deb"], False),
        ({"format": "tar"}, ["own.deb"], False),
    ],
)
def test_consul_is_downloaded_for_the_boot_test_or_on_request(
    options, debs, is_for_base, tmp_path, monkeypatch, capsys
):
    made = []
    (tmp_path / "release.deb").touch()
    monkeypatch.setattr(image, "_consul_release", lambda *_: tmp_path / "release.deb")
    monkeypatch.setattr(image, "build_into", lambda *_, **__: None)
    monkeypatch.setattr("consul_docker_host.image.request.own_deb", lambda *_: Path("own.deb"))
    place = contextlib.nullcontext(Place(scratch=tmp_path))
    monkeypatch.setattr("consul_docker_host.image.open_place", lambda *_, **__: place)
    monkeypatch.setattr("consul_docker_host.image.make_image", lambda *given, **more: made.append((given, more)) or ())
    image.make_image(**options)
    (((_, request, _), more),) = made
    assert ([deb.name for deb in request.debs], more["consul"] is not None) == (debs, is_for_base)
    assert ("--with consul downloads it" in capsys.readouterr().err) == (len(debs) == 1)


@pytest.mark.parametrize(
    ("options", "date"),
    [({}, "2024-02-02"), ({"cached": True, "compress": False}, "2024-02-02"), ({"fresh": True}, "")],
)
def test_the_flags_reach_the_build_and_its_date_the_report(options, date, tmp_path, monkeypatch, capsys):
    def make(*_, **given):
        assert (given["fresh"], given["cached"]) == ("fresh" in options, "cached" in options)
        assert given["is_compressed"] == ("compress" not in options)
        (tmp_path / "new").mkdir()
        (tmp_path / "new/x.raw").touch()
        return place_image(tmp_path, tmp_path / "new/x.raw", hash_tree(tmp_path, {}), epoch=1, packages_date=date)

    monkeypatch.setattr(image, "build_into", lambda *_, **__: None)
    monkeypatch.setattr("consul_docker_host.image.request.own_deb", lambda *_: Path("own.deb"))
    monkeypatch.setattr("consul_docker_host.image.open_place", lambda *_, **__: contextlib.nullcontext())
    monkeypatch.setattr("consul_docker_host.image.make_image", make)
    image.make_image(proof=False, json=True, **options)
    assert json.loads(capsys.readouterr().out)["packages_date"] == (date or None)


@pytest.mark.slow
def test_the_setting_chooses_the_release_and_refuses_another_one(archive_key, tmp_path, monkeypatch):
    made = []
    for version in ("2.0.3", "2.0.10", "2.1.0"):
        publish(tmp_path / "site", archive_key, version, {"amd64": b"program"})
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(image, "build_into", build.build_into)
    place = contextlib.nullcontext(Place(scratch=tmp_path))
    monkeypatch.setattr("consul_docker_host.image.open_place", lambda *_, **__: place)
    monkeypatch.setattr(
        "consul_docker_host.image.make_image", lambda _, request, *__, **___: made.append(request) or ()
    )
    with serving(tmp_path / "site") as variables:
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        image.make_image(architecture="amd64", settings=Given(pairs=("consul.version=2.0",)))
    (request,) = made
    assert (request.debs[0].name, request.consul_version) == ("consul_2.0.10-1_amd64.deb", "2.0")
    other = Given(pairs=("consul.version=2.0.1",))
    with pytest.raises(BuildError, match=r'--with: has Consul 2.0.10-1, but consul.version is "2.0.1"'):
        image.make_image(architecture="amd64", with_=f"consul={request.debs[0]}", settings=other)


@pytest.mark.parametrize(
    ("pairs", "release"),
    [
        ((), "2.1.3"),
        (("consul.version=1.22",), "1.22.9"),
        (("consul.run=container", "consul.image=registry.example:5000/consul:2.0.4"), "2.0.4"),
        (("consul.run=container", "consul.image=acme/agent:7"), "2.1.3"),
    ],
)
def test_an_image_gets_a_supported_consul_unless_the_settings_name_another(work, tmp_path, monkeypatch, pairs, release):
    (tmp_path / "site").mkdir()
    write_index(tmp_path / "site", ["1.22.7", "1.22.9", "2.1.3", "2.2.0"])
    with serving(tmp_path / "site") as variables:
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        # The site has only its index, so the error names the release that the build wants.
        with pytest.raises(BuildError, match=f"cannot download .*/consul_{release}_SHA256SUMS"):
            image._consul_release(work, read_settings(work, Given(pairs=pairs)), "amd64", tmp_path)


def test_both_manifests_of_a_comparison_are_validated(tmp_path: Path) -> None:
    with pytest.raises(BuildError, match=r"(?s)old\.json: .*new\.json: "):
        image.compare_images(old=str(tmp_path / "old.json"), new=str(tmp_path / "new.json"))


def test_a_file_that_is_not_given_is_missing() -> None:
    with pytest.raises(BuildError, match=r"(?s)^--old: is missing.*--new: is missing"):
        image.compare_images()
    with pytest.raises(BuildError, match=r"^--image: is missing"):
        image.make_ami(dry=True)


def test_ignition_s_configuration_goes_into_dist(work: Workspace, capsys: pytest.CaptureFixture[str]) -> None:
    image.make_ignition()
    target = work.dist / "ignition/consul-docker-host.ign"
    assert json.loads(target.read_text())["ignition"]["version"] == "3.4.0"
    assert capsys.readouterr().out.startswith("dist/ignition/consul-docker-host.ign: ")


@pytest.mark.slow
@pytest.mark.needs("squashfs-tools")
def test_a_confext_goes_into_dist_and_nothing_beside_it(work: Workspace) -> None:
    image.make_confext()
    target = work.dist / "confext/consul-docker-host.raw"
    assert target.read_bytes()[:4] == b"hsqs"
    assert target.stat().st_mode & 0o777 == 0o644
    assert not list(work.dist.glob(".*"))
