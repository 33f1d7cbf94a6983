"""No release and no takeover puts a service on empty storage where it had data, and the advice copies that data."""

import json
import re
import time

import pytest

from host_program.applications import left_data, project, storage, unit
from host_program.applications.project import Application
from host_program.health.checks.data import probe_left_data
from host_program.settings import load_host
from tests.host.applications.kit import COPY, DATA, SHIPPED, VOLUME, ship
from tests.host.applications.remedy_kit import fill, follow, path_in, refusal

VOLUMES = {"volumes": {"rows": {}, "new": {}}}
NEW = VOLUME | {"source": "new"}
BIND = DATA | {"target": "/rows"}
ANONYMOUS = {"type": "volume", "target": "/rows"}
DISPOSABLE = "consul-docker-host.disposable"


@pytest.fixture
def version(host, release):
    """Give a function that releases the service web with these mounts; ROOT in a path is the host's prefix."""
    host.configure("APPLICATIONS=all\n")

    def start(*mounts, top=VOLUMES, **keys):
        mounts, top = json.loads(json.dumps([mounts, top]).replace("ROOT", str(host.root)))
        return release(volumes=mounts, top=top, **keys)

    return start


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (VOLUME, NEW),
        (VOLUME, BIND),
        (BIND, VOLUME),
        (BIND, BIND | {"source": "./other/place"}),
        (BIND | {"source": "ROOT/srv/uploads"}, BIND | {"source": "ROOT/srv/files"}),
        (ANONYMOUS, VOLUME),
        (VOLUME, NEW | {"target": "/var/rows"}),
    ],
)
def test_a_release_with_other_storage_waits_until_the_data_is_copied_and_so_does_its_rollback(
    docker, version, old, new
):
    version(old)
    fill(docker)
    error = refusal(docker, lambda: version(new))
    assert error.reason.startswith(f"web would start with empty storage at {new['target']}, while its data is in ")
    follow(docker, error.remedy)
    application = version(new)
    assert (path_in(docker, target=new["target"]) / "row").read_text() == "order 1"
    assert left_data.of_application(application) == []
    fill(docker, "shop-web-1", new["target"], name="later")
    what = "empty storage" if old == ANONYMOUS else "an older copy of its data"
    assert f"{what} at /rows" in refusal(docker, lambda: version(old)).reason


@pytest.mark.parametrize("new", [(), (ANONYMOUS,), ({"type": "tmpfs", "target": "/rows"},)])
def test_a_release_that_takes_the_storage_away_is_refused(docker, version, new):
    version(VOLUME)
    fill(docker)
    error = refusal(docker, lambda: version(*new))
    assert error.reason == "web would start with empty storage at /rows, while its data is in the volume shop_rows"
    assert error.remedy == (
        "to keep the data, first mount a named volume at /rows in the Compose file;"
        " to start without that data: consul-docker-host apply --start-empty shop"
    )


def test_a_new_mount_does_not_hide_a_part_of_the_data(docker, version):
    version(VOLUME)
    fill(docker, name="uploads/a")
    mounts = (VOLUME, NEW | {"target": "/rows/uploads"})
    follow(docker, refusal(docker, lambda: version(*mounts)).remedy)
    version(*mounts)
    assert (path_in(docker, target="/rows/uploads") / "a").read_text() == "order 1"


@pytest.mark.parametrize("mounts", [(), (VOLUME,)])
def test_an_image_that_keeps_its_data_elsewhere_is_refused(docker, version, mounts):
    docker.declared = {"sha256:1": {"/rows": {}}, "sha256:2": {"/rows": {}}, "sha256:3": {"/db": {}}}
    version(*mounts)
    fill(docker)
    version(*mounts, image="web:2")
    assert "empty storage at /db" in refusal(docker, lambda: version(*mounts, image="web:3")).reason


def test_a_renamed_service_does_not_lose_its_anonymous_volume(docker, version):
    docker.declared = {"sha256:db": {"/rows": {}}}
    version(others={"db": {"image": "db:1"}})
    fill(docker, "shop-db-1")
    assert refusal(docker, lambda: version(others={"pg": {"image": "db:1"}})).reason.startswith("pg would start with")


@pytest.mark.parametrize("is_remembered", [True, False])
def test_the_data_counts_after_somebody_has_removed_the_containers(host, docker, version, is_remembered):
    application = version(VOLUME)
    fill(docker)
    docker.containers.clear()
    if not is_remembered:
        application.memory.remove(application.host)
    assert "its data is in the volume shop_rows" in refusal(docker, lambda: version(NEW)).reason
    version(VOLUME)
    assert host.read("volumes/shop_rows/row") == "order 1"


def test_new_storage_that_cannot_be_looked_into_counts_as_empty(docker, version):
    version(VOLUME)
    fill(docker)
    top = {"volumes": {"new": {"driver_opts": {"type": "nfs", "device": ":/rows"}}}}
    assert "copy it yourself" in refusal(docker, lambda: version(NEW, top=top)).remedy


def test_a_rollback_does_not_return_to_the_copy_that_was_left_behind(host, docker, version):
    version(VOLUME)
    fill(docker)
    docker.add_volume("shop_new")
    host.write("volumes/shop_new/row", "order 1")
    version(NEW)
    # The clock of file systems advances in steps of some milliseconds.
    time.sleep(0.02)
    fill(docker, text="order 2")
    error = refusal(docker, lambda: version(VOLUME))
    assert "an older copy of its data at /rows" in error.reason
    follow(docker, error.remedy)
    version(VOLUME)
    assert (host.read("volumes/shop_rows/row"), host.read("volumes/shop_rows.~1~/row")) == ("order 2", "order 1")


def test_an_accepted_loss_deletes_nothing_and_counts_for_one_version(host, docker, version):
    application = version(VOLUME)
    fill(docker)
    refusal(docker, lambda: version(BIND))
    application.accept_empty_storage()
    refusal(docker, lambda: version(NEW))
    version(BIND)
    assert (host.read("volumes/shop_rows/row"), left_data.warnings(application.host)) == ("order 1", [])
    version(VOLUME)
    refusal(docker, lambda: version(BIND))


@pytest.mark.parametrize(
    "change",
    [
        {"mounts": (VOLUME | {"target": "/srv/rows"},)},
        {"mounts": (NEW,), "top": {"volumes": {"new": {"name": "shop_rows"}}}},
        {"mounts": (VOLUME, NEW | {"target": "/rows/cache"})},
        {"mounts": (VOLUME, DATA | {"source": "./site.conf", "target": "/rows/row"}), "files": {"site.conf": "1"}},
        {"mounts": (), "others": {"files": {"image": "db:1", "volumes": [VOLUME]}}},
        {"mounts": (), "volumes_from": ["container:files"]},
        {"mounts": (NEW,), "labels": {DISPOSABLE: "/cache, /rows"}},
    ],
)
def test_a_release_that_keeps_the_data_or_declares_it_disposable_starts(docker, version, change):
    version(VOLUME)
    fill(docker)
    version(*change["mounts"], **{key: value for key, value in change.items() if key != "mounts"})
    assert "create web" in docker.events


@pytest.mark.parametrize("path", ["/rows", "/rows/cache"])
def test_a_rollback_may_give_up_what_the_running_version_declares_disposable(docker, version, path):
    version(VOLUME)
    fill(docker)
    outer = [VOLUME] * (path != "/rows")
    version(*outer, NEW | {"target": path}, labels={DISPOSABLE: path})
    fill(docker, "shop-web-1", path, name="cached")
    version(VOLUME)
    assert content_of(docker) == ["row"]


def test_the_running_versions_label_counts_only_for_its_service_and_path(docker, version):
    others = {"db": {"image": "db:1", "labels": {DISPOSABLE: "/rows"}}}
    version(VOLUME, labels={DISPOSABLE: "/rows/cache"}, others=others)
    fill(docker)
    assert "empty storage at /rows" in refusal(docker, lambda: version(NEW, others=others)).reason


def content_of(docker):
    return [each.name for each in path_in(docker).iterdir()]


def test_storage_with_only_the_packages_files_or_temporary_ones_may_change(docker, version):
    version(BIND, VOLUME | {"target": "/tmp"}, files={"data/site.conf": "1"})
    fill(docker, "shop-web-1", "/tmp")
    version(BIND | {"source": "./conf"}, files={"conf/site.conf": "2"})
    assert "create web" in docker.events


def test_a_rollback_needs_no_mount_that_only_the_later_version_had(docker, version):
    version()
    version(VOLUME)
    fill(docker)
    application = version()
    assert ("create web" in docker.events, left_data.of_application(application)) == (True, ["the volume shop_rows"])


@pytest.mark.parametrize("old", ["root/shop/data", "srv/shop"])
def test_a_running_project_is_not_taken_over_until_its_files_are_copied(host, docker, version, old):
    host.write(f"{old}/upload.png", "picture")
    mount = {"Type": "bind", "Source": f"{host.root}/{old}", "Destination": "/data", "RW": True}
    docker.add_container("web", "web:1", mounts=[mount])
    error = refusal(docker, lambda: version(DATA))
    assert "docker compose --project-name shop stop && " in error.remedy
    follow(docker, error.remedy)
    version(DATA)
    assert (host.read(f"{COPY}/shop/data/upload.png"), "create web" in docker.events) == ("picture", True)


@pytest.mark.parametrize(("image", "is_twin"), [("web:0", True), ("db:1", False)])
def test_the_same_project_under_another_name_is_not_left_behind(host, docker, version, image, is_twin):
    mount = {"Type": "volume", "Name": "my_rows", "Source": docker.add_volume("my_rows"), "Destination": "/rows"}
    docker.add_container("web", image, mounts=[mount | {"RW": True}], project="my")
    host.write("volumes/my_rows/row", "1")
    if is_twin:
        assert "name the application my;" in refusal(docker, lambda: version(VOLUME)).remedy
    else:
        version(VOLUME)
        assert "create web" in docker.events


@pytest.fixture
def rename(host, docker, version):
    """Run shop with data, and give a function that replaces it in the package with store; it returns both."""
    version(VOLUME, DATA)
    fill(docker)
    fill(docker, "shop-web-1", "/data")

    def replace(setting="APPLICATIONS=all", mounts=(VOLUME, DATA), volume=None, service="web", image="web:1", **web):
        (host.root / f"{SHIPPED}.files").unlink(missing_ok=True)
        host.configure(f"{setting}\n")
        services = {service: {"image": image, "volumes": mounts, **web}}
        volumes = {"rows": volume or {}, "new": {}}
        entry = {"name": "store", "data": ["volume rows"], "images": {service: image}}
        host.write(f"{project.SHIPPED[1:]}/index.json", json.dumps([entry]))
        ship(host, {"compose.yaml": json.dumps({"services": services, "volumes": volumes})}, "store")
        return [Application(load_host(str(host.root)), name) for name in ("shop", "store")]

    return replace


def test_a_renamed_application_keeps_serving_under_its_former_name_until_its_data_is_copied(host, docker, rename):
    shop, store = rename()
    assert "it keeps running until store can start" in refusal(docker, lambda: unit.start(shop)).reason
    assert probe_left_data(shop.host, is_root=True)[0].text.startswith("shop is not removed: it keeps running")
    error = refusal(docker, lambda: unit.start(store))
    assert "while shop's data is in the volume shop_rows" in error.reason
    follow(docker, error.remedy)
    unit.start(shop)
    unit.start(store)
    assert list(docker.containers) == ["store-web-1"]
    assert (host.read("volumes/store_rows/row"), host.read(f"{COPY}/store/data/row")) == ("order 1", "order 1")
    assert [each.text for each in probe_left_data(shop.host, is_root=True)] == [
        f"shop has left data in {each}" for each in ("the volume shop_rows", f"{host.root}/{COPY}/shop/data")
    ]


def test_an_application_that_gets_its_former_name_back_does_not_return_to_the_older_copy(host, docker, rename, version):
    shop, store = rename()
    follow(docker, refusal(docker, lambda: unit.start(store)).remedy)
    unit.start(shop)
    unit.start(store)
    fill(docker, "store-web-1", name="later")
    (host.root / f"{store.shipped[1:]}.files").unlink()
    error = refusal(docker, lambda: version(VOLUME, DATA))
    assert "an older copy of its data at /rows, while store's data" in error.reason
    assert "it keeps running until shop can start" in refusal(docker, lambda: unit.start(store)).reason
    follow(docker, error.remedy)
    unit.start(store)
    unit.start(shop)
    assert sorted(content_of(docker)) == ["later", "row"]


def test_a_new_name_gets_the_present_data_and_not_the_original_of_an_earlier_copy(host, docker, rename, version):
    follow(docker, refusal(docker, lambda: version(NEW, DATA)).remedy)
    version(NEW, DATA)
    fill(docker, text="order 2")
    store = rename()[1]
    follow(docker, refusal(docker, lambda: unit.start(store)).remedy)
    assert host.read("volumes/store_rows/row") == "order 2"


def test_a_renamed_application_may_give_up_what_its_former_name_declared_disposable(docker, rename, version):
    version(VOLUME, DATA, labels={DISPOSABLE: "/rows /data"})
    for each in rename():
        unit.start(each)
    assert list(docker.containers) == ["store-web-1"]


@pytest.mark.parametrize("is_removed", [False, True])
@pytest.mark.parametrize("keys", [{"service": "front", "image": "web:2", "mounts": [NEW]}, {"image": "db:1"}])
def test_a_new_name_is_recognised_by_its_image_or_by_its_service_and_storage(docker, rename, keys, is_removed):
    if is_removed:
        unit.start(rename("APPLICATIONS=none")[0])
    store = rename(**keys)[1]
    assert "while shop's data is in the volume shop_rows" in refusal(docker, lambda: unit.start(store)).reason


@pytest.mark.parametrize("keys", [{"service": "front"}, {"image": "db:1"}])
def test_the_former_name_stays_without_a_setting_although_the_service_or_the_image_is_renamed(docker, rename, keys):
    shop, _ = rename("", **keys)
    assert "store may be its new name" in refusal(docker, lambda: unit.start(shop)).reason


@pytest.mark.parametrize(
    ("setting", "keys"),
    [
        ("APPLICATIONS=all", {"service": "wiki"}),
        ("APPLICATIONS=all", {"mounts": [NEW]}),
        ("", {"service": "wiki"}),
    ],
)
def test_an_unrelated_application_replaces_others_that_have_data_at_the_same_path(
    host, docker, rename, version, setting, keys
):
    dropped = [version(VOLUME, name=name) for name in ("blog", "forum")]
    for each in dropped:
        fill(docker, f"{each.name}-web-1")
        (host.root / f"{each.shipped[1:]}.files").unlink()
    shop, store = rename(setting, image="db:1", **keys)
    for each in (*dropped, shop, store):
        unit.start(Application(store.host, each.name))
    assert [name.partition("-")[0] for name in docker.containers] == ["store"] * bool(setting)
    assert [host.read(f"volumes/{name}_rows/row") for name in ("blog", "forum", "shop")] == ["order 1"] * 3


def test_a_renamed_application_that_is_to_start_empty_replaces_the_former_one(host, docker, rename):
    shop, store = rename()
    store.accept_empty_storage()
    unit.start(shop)
    unit.start(store)
    assert (list(docker.containers), host.read("volumes/shop_rows/row")) == (["store-web-1"], "order 1")
    assert left_data.warnings(shop.host) == []


def test_two_names_of_an_application_never_run_with_one_volume(docker, rename):
    shop, store = rename(mounts=[VOLUME], volume={"name": "shop_rows"})
    assert refusal(docker, lambda: unit.start(store)).reason == "shop still runs with the same storage"
    unit.start(shop)
    unit.start(store)
    assert (path_in(docker, "store-web-1") / "row").read_text() == "order 1"


def test_the_former_name_stays_while_the_new_one_lacks_its_secrets(docker, rename):
    shop, _ = rename(environment={"A": "${PASSWORD}"})
    assert "store can start: the variable PASSWORD has no value" in refusal(docker, lambda: unit.start(shop)).reason


@pytest.mark.parametrize("setting", ["", "APPLICATIONS=shop"])
def test_the_former_name_stays_until_a_setting_decides_about_the_new_one(docker, rename, setting):
    shop, _ = rename(setting)
    remedy = refusal(docker, lambda: unit.start(shop)).remedy
    assert re.findall(r"set (APPLICATIONS=\w+)", remedy) == ["APPLICATIONS=store", "APPLICATIONS=none"]
    unit.start(rename("APPLICATIONS=none")[0])
    assert docker.containers == {}
    assert "while shop's data is in" in refusal(docker, lambda: unit.start(rename()[1])).reason


def test_an_unrelated_application_replaces_a_dropped_one(docker, rename):
    shop, store = rename(mounts=[VOLUME | {"target": "/pages"}])
    unit.start(shop)
    unit.start(store)
    assert list(docker.containers) == ["store-web-1"]


def test_docker_is_asked_once_for_the_volumes_of_each_versions_image(release, monkeypatch):
    release(volumes=[VOLUME])
    asked = []
    monkeypatch.setattr(storage, "declared_by", lambda _, image: asked.append(image) or set())
    release("web:2", volumes=[VOLUME])
    assert sorted(asked) == ["sha256:1", "sha256:2"]
