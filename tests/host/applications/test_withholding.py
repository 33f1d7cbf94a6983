"""An application that keeps data starts only where a setting names it, or where it has its data."""

import json

import pytest

from host_program.applications import project, selection, unit
from host_program.applications.compose import StartError
from host_program.settings import load_host
from host_program.system import docker as engine
from tests.host.applications.kit import COPY, DATA, VOLUME, ship

SOCKET = {"Type": "bind", "Source": "/var/run/docker.sock", "Destination": "/s", "RW": True}


@pytest.fixture(autouse=True)
def package(host, docker, monkeypatch):
    """Ship shop, which keeps data, beside an application without data and one with data_per_host."""
    monkeypatch.setattr(engine, "may_ask", lambda: True)
    for name in ("blog", "cache", "shop"):
        ship(host, {"compose.yaml": ""}, name)
    declare(host, ["volume rows"])


def declare(host, data):
    index = [
        {"name": "blog", "data": []},
        {"name": "cache", "data": ["volume pages"], "data_per_host": True},
        {"name": "shop", "data": data},
    ]
    host.write(f"{project.SHIPPED[1:]}/index.json", json.dumps(index))


def selected(host):
    return selection.selected(load_host(str(host.root)))


@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("", ["blog", "cache"]),
        ("APPLICATIONS=all", ["blog", "cache", "shop"]),
        ("APPLICATIONS=shop", ["shop"]),
        ("APPLICATIONS=", []),
    ],
)
def test_a_new_host_runs_it_only_if_a_setting_names_it(host, line, names):
    host.configure(f"{line}\n")
    assert selected(host) == names


def test_the_unit_starts_nothing_at_a_boot(host, docker, release):
    release(volumes=[VOLUME])
    assert (docker.events, docker.volumes, selected(host)) == ([], {}, ["blog", "cache"])


def test_a_host_that_runs_it_keeps_its_containers_and_takes_updates(host, docker, release):
    host.configure("APPLICATIONS=all\n")
    release(volumes=[VOLUME])
    host.configure("")
    release(volumes=[VOLUME])
    assert docker.events == ["undrain"]
    release("web:2", volumes=[VOLUME])
    assert "create web" in docker.events


def test_a_host_that_runs_it_keeps_it_while_docker_is_stopped(host, monkeypatch):
    monkeypatch.setattr(engine, "may_ask", lambda: False)
    assert "shop" not in selected(host)
    host.write(f"{COPY}/shop.started", "")
    assert "shop" in selected(host)


@pytest.mark.parametrize(
    ("mount", "has_data"),
    [
        ({"Type": "volume", "Name": "rows", "RW": True}, True),
        ({"Type": "bind", "Source": "/srv/shop", "RW": True}, True),
        ({"Type": "bind", "Source": "/srv/shop", "RW": False}, False),
        (SOCKET, False),
    ],
)
def test_a_project_that_was_started_by_hand_has_its_data(host, docker, mount, has_data):
    docker.add_container("web", "web:1", mounts=[mount | {"Destination": "/rows"}])
    assert ("shop" in selected(host)) == has_data


def test_a_volume_of_the_project_is_its_data(host, docker):
    docker.volumes["shop_rows"] = {}
    assert "shop" in selected(host)


def test_files_that_were_copied_into_its_directory_are_its_data_and_the_packages_are_not(host):
    host.write(f"{COPY}/shop/compose.yaml", "")
    host.write(f"{COPY}/shop/.env", "")
    host.write(f"{COPY}/shop.files", "0644 0 compose.yaml\n")
    assert "shop" not in selected(host)
    host.write(f"{COPY}/shop/data/row", "1")
    assert "shop" in selected(host)


def test_the_data_that_stays_after_a_move_does_not_start_it_again(host, release):
    host.configure("APPLICATIONS=shop\n")
    release(volumes=[VOLUME])
    host.write("volumes/shop_rows/row", "1")
    host.configure("APPLICATIONS=none\n")
    release(volumes=[VOLUME])
    host.configure("")
    assert selected(host) == ["blog", "cache"]


@pytest.mark.parametrize("mount", [VOLUME, DATA])
def test_a_version_that_begins_to_keep_data_waits_for_a_setting_while_the_former_one_serves(
    host, docker, release, mount
):
    declare(host, [])
    release()
    declare(host, ["volume rows"])
    with pytest.raises(StartError, match="the new version keeps data in volume rows") as refused:
        release(volumes=[mount])
    assert (docker.events, list(docker.containers)) == ([], ["shop-web-1"])
    assert "consul-docker-host set APPLICATIONS=blog,cache,shop" in refused.value.remedy
    host.configure("APPLICATIONS=blog,cache,shop\n")
    unit.start(project.Application(load_host(str(host.root)), "shop"))
    assert "create web" in docker.events


def test_volumes_that_docker_does_not_list_are_not_taken_for_missing(host, docker, release):
    declare(host, [])
    release()
    docker.add_volume("shop_rows")
    declare(host, ["volume rows"])
    docker.failing["volume ls"] = "the plugin does not answer"
    with pytest.raises(StartError, match="the plugin does not answer"):
        release(volumes=[VOLUME])
    docker.failing.clear()
    release(volumes=[VOLUME])
    assert "create web" in docker.events


def test_it_stays_withheld_while_docker_does_not_list_its_volumes(host, docker):
    docker.add_volume("shop_rows")
    docker.failing["volume ls"] = "the plugin does not answer"
    assert selected(host) == ["blog", "cache"]


@pytest.fixture
def store(host, docker):
    """Let the image web:1 declare a volume, which the package's index does not have."""
    declare(host, [])
    docker.declared["sha256:1"] = {"/rows": {}}


def test_an_image_with_a_volume_starts_only_after_the_printed_setting(host, docker, release, store):
    with pytest.raises(StartError, match="web:/rows") as refused:
        release()
    assert docker.containers == {}
    host.configure(f"{refused.value.remedy.rpartition(' ')[2]}\n")
    release()
    host.configure("")
    release(command="other")
    assert "create web" in docker.events


@pytest.mark.parametrize(
    "keys", [{"labels": {"consul-docker-host.disposable": "/rows"}}, {"tmpfs": ["/rows:size=1m"]}, {"restart": "no"}]
)
def test_the_volume_of_an_image_needs_no_setting_if_its_files_may_be_lost(docker, release, store, keys):
    release(**keys)
    assert "create web" in docker.events
