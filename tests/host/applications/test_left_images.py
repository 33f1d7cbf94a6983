"""Later updates remove the images of failed releases and of former applications, if we have pulled them."""

import json
import shutil

import pytest

from host_program.applications import pulled_images, unit
from host_program.system.output import Failure
from tests.host.applications.kit import COPY, remove, ship


def pull_early(docker, application, image):
    docker.images[image] = docker.registry[image]
    pulled_images.note(application, image, docker.images[image])


def ship_store(host, image):
    return ship(host, {"compose.yaml": json.dumps({"services": {"web": {"image": image}}})}, "store")


def test_an_image_that_never_ran_stays_at_a_restart_and_goes_with_the_next_release(host, docker, release):
    pull_early(docker, release(), "web:2")
    release()
    assert "web:2" in docker.images
    release("web:3")
    assert sorted(docker.images) == ["web:1", "web:3"]
    assert len(list((host.root / COPY / "images.pulled").iterdir())) == 2


@pytest.mark.parametrize("others", [{}, {"worker": {"image": "typo"}}], ids=["crashed", "half pulled"])
def test_the_image_of_a_failed_release_goes_and_that_of_the_last_good_one_stays(docker, release, others):
    release()
    docker.crashing = {"web:2"}
    with pytest.raises(Failure):
        release("web:2", others=others)
    assert "web:2" in docker.images
    release("web:3")
    assert sorted(docker.images) == ["web:1", "web:3"]


@pytest.mark.parametrize("policy", ["missing", "always"])
def test_the_user_s_image_outlasts_a_failed_release(docker, release, policy):
    release()
    docker.images["web:2"] = docker.registry["web:2"]
    docker.crashing = {"web:2"}
    with pytest.raises(Failure):
        release("web:2", pull_policy=policy)
    for image in ("web:3", "web:4", "web:5"):
        release(image)
    assert sorted(docker.images) == ["web:2", "web:4", "web:5"]


def test_the_image_of_an_application_whose_turn_has_not_come_stays(host, docker, release):
    release()
    pull_early(docker, ship_store(host, "db:1"), "db:1")
    release("web:2")
    assert "db:1" in docker.images


def test_a_renamed_application_s_image_stays_as_long_as_a_rollback_needs_it(host, docker, release):
    shop = release()
    store = ship_store(host, "web:2")
    remove(host, docker, shop)
    docker.crashing = {"web:2"}
    with pytest.raises(Failure):
        unit.start(store)
    unit.start(ship_store(host, "web:3"))
    assert sorted(docker.images) == ["web:1", "web:3"]
    unit.start(ship_store(host, "web:4"))
    assert sorted(docker.images) == ["web:3", "web:4"]


def test_a_removed_application_s_image_goes_with_the_next_release(host, docker, release):
    remove(host, docker, release())
    assert "web:1" in docker.images
    unit.start(ship_store(host, "db:1"))
    assert sorted(docker.images) == ["db:1"]


def test_a_host_of_an_earlier_release_or_with_a_damaged_record_is_updated(host, docker, release):
    release()
    shutil.rmtree(host.root / COPY / "images.pulled")
    (host.root / COPY / "served.json").unlink()
    host.write(f"{COPY}/images.pulled/cut.json", '["web')
    release("web:2")
    release("web:3")
    assert sorted(docker.images) == ["web:2", "web:3"]
