"""Data that an application stops using is reported, and the advice deletes nothing that is in use or the host's."""

import json

import pytest

from host_program import state
from host_program.applications import left_data, spare
from tests.host.applications.kit import COPY, DATA, VOLUME, remove


def texts(application):
    return [each.text for each in left_data.warnings(application.host)]


def test_the_volume_of_a_dropped_application_is_reported_until_it_is_used_again(host, docker, release):
    application = release(volumes=[VOLUME])
    host.write("volumes/shop_rows/row", "1")
    remove(host, docker, application)
    (warning,) = left_data.warnings(application.host)
    assert warning.text == "shop has left data in the volume shop_rows"
    assert "to delete it: docker volume rm shop_rows;" in warning.remedy
    release(volumes=[VOLUME])
    assert left_data.of_application(application) == []


def test_a_start_on_empty_storage_by_an_earlier_release_is_still_reported(host, docker, release):
    application = release()
    docker.add_volume("shop_rows")
    host.write("volumes/shop_rows/row", "1")
    host.write(state.LEFT_DATA[1:], json.dumps({"shop_rows": ["shop", "/rows", "shop", "web"]}))
    assert texts(application) == ["shop has left data in the volume shop_rows, and shop has started with empty storage"]


def test_a_volume_that_any_container_uses_is_not_offered_for_deletion(host, docker, release):
    application = release(volumes=[VOLUME])
    host.write("volumes/shop_rows/row", "1")
    remove(host, docker, application)
    docker.add_container("by-hand", "db:1", mounts=[{"Type": "volume", "Name": "shop_rows"}])
    assert texts(application) == []


@pytest.mark.parametrize(
    ("volume", "is_left"),
    [
        ({}, False),
        ({"Driver": "rexray"}, True),
        ({"Options": {"type": "nfs"}}, True),
        ({"Options": {"type": "tmpfs"}}, False),
    ],
)
def test_storage_that_cannot_be_looked_into_counts_as_full(host, docker, release, volume, is_left):
    application = release(volumes=[VOLUME])
    docker.volumes["shop_rows"] |= volume
    remove(host, docker, application)
    assert texts(application) == ["shop has left data in the volume shop_rows"] * is_left


@pytest.mark.parametrize(
    ("name", "text", "is_left"), [("seed", "packaged", False), ("seed", "changed", True), ("upload", "packaged", True)]
)
def test_a_directory_is_data_unless_it_has_only_the_packages_files(host, docker, release, name, text, is_left):
    application = release(files={"data/seed": "packaged"}, volumes=[DATA])
    host.write(f"{COPY}/shop/data/{name}", text)
    remove(host, docker, application)
    assert texts(application) == [f"shop has left data in {host.root}/{COPY}/shop/data"] * is_left


@pytest.mark.parametrize(
    ("name", "read_only", "is_left"),
    [("PG_VERSION", False, True), ("17/PG_VERSION", False, True), ("PG_VERSION", True, False), ("log", False, False)],
)
def test_a_directory_of_the_host_counts_only_if_it_is_a_written_database(
    host, docker, release, name, read_only, is_left
):
    host.write(f"srv/shop/{name}", "17")
    application = release(volumes=[DATA | {"source": f"{host.root}/srv/shop", "read_only": read_only}])
    remove(host, docker, application)
    assert left_data.of_application(application) == [f"{host.root}/srv/shop"] * is_left


def test_left_data_is_unknown_while_docker_does_not_answer(host, docker, release, monkeypatch):
    application = release(volumes=[VOLUME])
    host.write("volumes/shop_rows/row", "1")
    remove(host, docker, application)
    monkeypatch.setattr(spare.docker, "ask_socket", lambda *_, **__: None)
    (warning,) = left_data.warnings(application.host)
    assert warning.text == "applications may have left data: Docker does not answer"
    assert "rm" not in warning.remedy
