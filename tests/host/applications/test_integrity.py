"""A host runs only a release whose files all match their digests."""

import json
import shutil
import time
from unittest.mock import Mock

import pytest

from host_program.applications import compose, plan, project, staging, unit, way_back
from host_program.applications.compose import StartError
from host_program.health.probes import applications as probe
from host_program.system.systemd import Unit
from tests.host.applications.kit import COPY, SHIPPED, copied, ship
from tests.host.applications.test_drift import lines

TOP = project.SHIPPED[1:]
WWW = [{"type": "bind", "source": "./www", "target": "/www", "read_only": True}]
# All that differs between the two releases, and what only one of them has.
CHANGED = ("index.json", "shop.files", "shop.variables", "shop/compose.yaml", "shop/www/a", "shop/www/b")
ONLY_FIRST, ONLY_SECOND = ("shop.exclude",), ("shop.release", "shop/www/new")


def files_of(number):
    services = {"web": {"image": "web:${TAG}", "volumes": WWW, "hostname": f"v{number}"}, "db": {"image": "db:1"}}
    services["migrate"] = {"image": "db:1", "restart": "no"}
    files = {"compose.yaml": json.dumps({"services": services}), "www/a": number, "www/b": number}
    return files | ({"www/new": number} if number == "2" else {})


def ship_release(host, number):
    """Install a whole release, and return its files."""
    shutil.rmtree(host.root / TOP, ignore_errors=True)
    host.write(f"{SHIPPED}.variables", f"TAG={number}\n")
    host.write(f"{SHIPPED}.{'exclude' if number == '1' else 'release'}", "x\n")
    ship(host, files_of(number))
    return {
        str(each.relative_to(host.root / TOP)): each.read_text()
        for each in (host.root / TOP).rglob("*")
        if each.is_file()
    }


def place(host, files, *names):
    for name in names:
        host.write(f"{TOP}/{name}", files[name]) if name in files else (host.root / TOP / name).unlink()


def own_files(host):
    return {name: text for name, text in copied(host).items() if name != ".env"}


@pytest.fixture
def releases(host, docker, monkeypatch):
    """Give the application, which serves with the first release, and the files of both releases."""
    monkeypatch.setattr(probe.docker, "may_ask", lambda: True)
    shop = ship(host, {})
    second, first = ship_release(host, "2"), ship_release(host, "1")
    unit.start(shop)
    docker.events.clear()
    return shop, first, second


def assert_refused(host, docker, shop):
    with pytest.raises(StartError, match="the package is incomplete") as caught:
        unit.start(shop)
    assert (docker.events, own_files(host)) == ([], files_of("1"))
    found = lines(shop, "activating", "auto-restart")
    assert (found[-1].state, caught.value.reason in found[-1].text) == ("broken", True)
    assert all("apt-get install --reinstall" in each.remedy and "was changed" not in each.text for each in found)


@pytest.mark.parametrize("name", [*CHANGED, *ONLY_FIRST, *ONLY_SECOND])
def test_an_update_waits_for_its_last_file(host, docker, releases, name):
    shop, first, second = releases
    place(host, second, *({*first, *second} - {name}))
    assert_refused(host, docker, shop)
    place(host, second, name)
    unit.start(shop)
    assert (own_files(host), docker.containers["shop-web-1"]["Config"]["Image"]) == (files_of("2"), "web:2")
    assert [each.text for each in lines(shop)] == ["shop: serves"]


@pytest.mark.parametrize("name", CHANGED)
def test_the_first_file_of_an_update_changes_nothing(host, docker, releases, name):
    shop, _, second = releases
    host.write(f"{SHIPPED}.files.dpkg-new", second["shop.files"])
    place(host, second, name)
    assert_refused(host, docker, shop)


def test_a_new_application_does_not_start_without_the_index(host, docker):
    shop = ship(host, files_of("1"))
    (host.root / TOP / "index.json").unlink()
    with pytest.raises(StartError, match=r"shop\.files is missing or of another version"):
        unit.start(shop)
    assert (docker.containers, copied(host)) == ({}, {})


def test_an_override_file_of_another_release_is_not_read(host, docker, releases, monkeypatch):
    shop, *_ = releases
    host.write(f"{SHIPPED}/compose.override.yaml", "{}")
    monkeypatch.setattr(compose, "run", run := Mock(wraps=compose.run))
    unit.start(shop)
    assert ("up" in str(run.call_args_list), "compose.override.yaml" in str(run.call_args_list)) == (True, False)


def test_an_incomplete_application_holds_back_the_update_of_another_but_not_its_start(host, docker, releases):
    shop, *_ = releases
    ship(host, {"compose.yaml": "1"}, "blog")
    (host.root / TOP / "blog/compose.yaml").unlink()
    unit.start(shop)
    ship(host, files_of("2"))
    with pytest.raises(StartError, match=r"blog/compose\.yaml is missing"):
        unit.start(shop)


@pytest.mark.parametrize("is_whole", [False, True])
def test_an_installation_during_an_attempt_ends_that_attempt(host, docker, releases, monkeypatch, is_whole):
    shop, first, second = releases
    ship_release(host, "2")
    pull = compose.pull_images

    def pull_slowly(*arguments):
        place(host, first, *({*first, *second} if is_whole else ["shop/www/b"]))
        return pull(*arguments)

    monkeypatch.setattr(compose, "pull_images", pull_slowly)
    with pytest.raises(StartError):
        unit.start(shop)
    assert (docker.events, own_files(host)) == (["pull web:2"], files_of("1"))


def test_after_a_boot_the_former_version_starts_without_its_jobs(host, docker, releases):
    shop, _, second = releases
    place(host, second, "index.json", "shop.files")
    for container in docker.containers.values():
        container["State"]["Status"] = "exited"
    with pytest.raises(StartError):
        unit.start(shop)
    assert docker.events == ["start shop-db-1 shop-web-1"]


def test_an_upgrade_repairs_the_files_that_0_9_0_has_mixed_and_keeps_edits(host, docker, release, monkeypatch):
    def publish(**files):
        return release(files={f"www/{name}": text for name, text in files.items()}, volumes=WWW, others=db)

    db, copy = {"db": {"image": "db:1"}}, staging._copy
    publish(a="1", b="1", early="1", late="1")
    host.write(f"{COPY}/shop/www/early", "edited")
    # The kernel's times advance in steps of some milliseconds.
    docker.during_drain = lambda: time.sleep(0.05)
    time.sleep(0.05)
    with monkeypatch.context() as patch:
        patch.setattr(
            staging,
            "_copy",
            lambda source, *rest: copy(source.replace(f"{SHIPPED}/www/b", f"{COPY}/shop/www/b"), *rest),
        )
        shop = publish(a="2", b="2", early="1", late="2")
    time.sleep(0.05)
    host.write(f"{COPY}/shop/www/late", "edited")
    assert copied(host)["www/b"] == "1"
    monkeypatch.setenv(way_back.FORMER, "0.9.0")
    monkeypatch.setattr(
        plan.systemd, "show", lambda *_, **__: {shop.unit: Unit(shop.unit, "loaded", "active", "exited")}
    )
    assert plan.outdated(shop.host) == [shop]
    docker.events.clear()
    unit.start(shop)
    files = {name: text for name, text in copied(host).items() if name.startswith("www/")}
    assert files == {"www/a": "2", "www/b": "2", "www/early": "edited", "www/late": "edited"}
    assert (docker.events, plan.outdated(shop.host)) == (["drain web", "create web", "undrain"], [])
