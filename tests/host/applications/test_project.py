"""Which applications a host runs, and how their files reach the directory that they run from."""

import shutil
from pathlib import Path

import pytest

from host_program.applications import compose, compose_files, selection
from host_program.settings import load_host
from host_program.system.output import Failure
from tests.host.applications.kit import COPY, copied, install, ship


@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("", ["blog", "shop", "wiki"]),
        ("APPLICATIONS=ALL", ["blog", "shop", "wiki"]),
        ("APPLICATIONS=none", []),
        ("APPLICATIONS=", []),
        ('APPLICATIONS="shop, blog"', ["blog", "shop"]),
        # A mistake neither stops what runs, nor starts everything.
        ("APPLICATIONS=shop,wikki", ["shop", "wiki"]),
        ("APPLICATIONS=shop/blog", ["wiki"]),
        ("APPLICATIONS=none,shop", ["wiki"]),
    ],
)
def test_the_key_selects_applications(host, line, names):
    for name in ("blog", "shop", "wiki"):
        ship(host, {"compose.yaml": ""}, name)
    host.write(f"{COPY}/wiki.started", "")
    host.configure(f"{line}\n")
    assert selection.selected(load_host(str(host.root))) == names


@pytest.mark.parametrize(
    ("names", "chosen"),
    [
        (["docker-compose.yml", "compose.yaml"], ["compose.yaml"]),
        (["docker-compose.override.yml", "docker-compose.yml"], ["docker-compose.yml", "docker-compose.override.yml"]),
        (["compose.override.yml"], []),
    ],
)
def test_the_files_are_those_that_compose_reads(names, chosen):
    assert compose_files.choose(names) == chosen


def test_an_update_loses_nothing_that_a_container_has_written(host):
    install(ship(host, dict.fromkeys(("d/seed", "d/edited", "d/gone", "d/gone and edited"), "1")))
    for name in ("seed", "edited", "gone and edited", "own"):
        host.write(f"{COPY}/shop/d/{name}", "data")
    install(ship(host, {"d/seed": "1", "d/edited": "2"}))
    kept = dict.fromkeys(("d/seed", "d/edited.saved", "d/gone and edited", "d/own"), "data")
    assert copied(host) == {**kept, "d/edited": "2"}


def test_a_file_and_a_directory_may_take_each_others_place(host):
    install(ship(host, {"a/file": "1", "b": "1"}))
    install(ship(host, {"a": "2", "b/file": "2"}))
    assert copied(host) == {"a": "2", "b/file": "2"}


def test_a_link_that_a_container_has_made_is_not_followed(host, tmp_path):
    install(ship(host, {"www/css/a": "1"}))
    shutil.rmtree(host.root / COPY / "shop/www/css")
    (outside := tmp_path / "outside").mkdir()
    Path(host.root, COPY, "shop/www/css").symlink_to(outside)
    with pytest.raises(Failure, match="www/css is a link"):
        install(ship(host, {"www/css/a": "2"}))
    assert list(outside.iterdir()) == []


def test_a_digest_changes_with_the_files_that_a_service_uses(host):
    def digests(files):
        services = {
            "file": {"volumes": [{"source": "/p/a.conf"}]},
            "tree": {"volumes": [{"source": "/p/a"}]},
            "all": {"volumes": [{"source": "/p"}]},
            "config": {"configs": [{"source": "c"}]},
            "volume": {"volumes": [{"source": "a"}, {"target": "/anonymous"}]},
        }
        config = {"services": services, "configs": {"c": {"file": "/p/a.conf"}}}
        return compose.describe(ship(host, files), "/p", config, dict.fromkeys(services, "id"))

    first = digests({"a.conf": "1", "a/b": "1"})
    for files, changed in (({"a.conf": "2", "a/b": "1"}, "all config file"), ({"a.conf": "1", "a/b": "2"}, "all tree")):
        assert sorted(name for name, each in digests(files).items() if each != first[name]) == changed.split()
