"""An update replaces or deletes neither a host's database nor a file that the package did not install."""

import re
import shlex
import stat
import subprocess

import pytest

from host_program.applications import project
from host_program.applications.compose import StartError
from host_program.applications.copy_plan import CopyPlan
from tests.host.applications.kit import COPY, SHIPPED, copied, install, ship

SQLITE = "SQLite format 3\0"
POSTGRES = {"d/PG_VERSION": "17", "d/base/1": "seed", "d/base/2": "seed"}


def update(host, files, writable=("d",), exclude=""):
    """Install a version, and return what it reports."""
    application = ship(host, files)
    host.write(f"{project.SHIPPED[1:]}/shop.exclude", exclude)
    plan = CopyPlan(application, [str(host.root / COPY / "shop" / name) for name in writable])
    return [each.text for each in (*plan.differences, *install(application, plan))]


def write(host, files):
    for name, text in files.items():
        host.write(f"{COPY}/shop/{name}", text)


@pytest.mark.parametrize(
    ("own", "shipped"),
    [
        ({"d/PG_VERSION": "17", "d/base/1": "today"}, POSTGRES),
        ({"d/sub/ibdata1": "today"}, {"d/sub/ibdata1": "old", "d/sub/shop/table.ibd": "old"}),
        ({"d/app.db": f"{SQLITE}today"}, {"d/app.db": f"{SQLITE}old", "d/app.db-wal": "old"}),
        ({"d/app.db": f"{SQLITE}today"}, {"d/app.db": ""}),
        ({"d/app.db": "checksumDUCKtoday"}, {"d/app.db": "checksumDUCKold", "d/app.db.wal": "old"}),
    ],
)
def test_a_database_of_the_host_gets_no_file_of_the_package(host, own, shipped):
    write(host, own)
    for _ in range(2):
        (text,) = update(host, shipped)
        assert "database" in text
        assert copied(host) == own


@pytest.mark.parametrize("writable", [("d",), ()])
@pytest.mark.parametrize("second", [{}, {**POSTGRES, "d/base/2": "newer seed", "d/base/3": "newer seed"}])
def test_a_database_that_began_as_the_packages_stays_complete(host, second, writable):
    assert update(host, POSTGRES) == []
    write(host, {"d/base/1": "today"})
    assert update(host, POSTGRES) == []
    assert len(update(host, second, writable)) == 1
    assert copied(host) == {**POSTGRES, "d/base/1": "today"}


def test_a_database_that_is_only_read_is_updated(host):
    update(host, {"d/places.db": f"{SQLITE}1"}, writable=())
    assert update(host, {"d/places.db": f"{SQLITE}2"}, writable=()) == []
    assert copied(host) == {"d/places.db": f"{SQLITE}2"}


def test_an_interrupted_first_copy_of_a_database_is_completed(host):
    write(host, {"d/PG_VERSION": "17"})
    assert update(host, POSTGRES) == []
    assert copied(host) == POSTGRES


@pytest.mark.parametrize("pattern", ["d/up*", "**/upload", "./d/**/upload"])
def test_excluded_files_of_an_earlier_package_stay(host, pattern):
    update(host, {"d/upload": "1", "d/dropped": "1"})
    assert update(host, {}, exclude=f"{pattern}\n") == []
    assert copied(host) == {"d/upload": "1"}


@pytest.mark.parametrize("own", ["d/a/b", "d/a/b/c", "d/a"])
def test_a_file_of_a_container_in_the_way_is_kept_and_reported(host, own):
    write(host, {own: "own"})
    for version in "12":
        (text,) = update(host, {"d/a/b": version})
        assert "did not install it" in text
        assert copied(host) == {own: "own"}


@pytest.mark.parametrize(("name", "writable"), [("a.conf", ("d",)), ("compose.yaml", ("",))])
def test_another_file_in_the_way_stops_the_update(host, name, writable):
    write(host, {name: "own"})
    with pytest.raises(StartError, match=f"{name} did not come from the package"):
        update(host, {"new": "1", name: "shipped"}, writable)
    assert copied(host) == {name: "own"}


def test_a_file_that_the_host_had_with_the_packages_content_is_not_deleted(host):
    write(host, {"d/upload": "1"})
    assert update(host, {"d/upload": "1"}) == []
    assert update(host, {}) == []
    assert copied(host) == {"d/upload": "1"}


def test_a_saved_copy_is_never_overwritten(host):
    update(host, {"d/a": "0"})
    for version in "12":
        write(host, {"d/a": f"own {version}"})
        (text,) = update(host, {"d/a": version})
        assert "has saved this host's version" in text
    assert copied(host) == {"d/a": "2", "d/a.saved": "own 1", "d/a.saved.2": "own 2"}


def test_a_file_that_was_edited_on_the_host_is_kept(host):
    update(host, {"compose.yaml": "1"})
    write(host, {"compose.yaml": "edited"})
    update(host, {"compose.yaml": "1"})
    assert copied(host) == {"compose.yaml": "edited"}


def test_the_empty_directory_that_docker_made_for_a_missing_mount_makes_way(host):
    (host.root / COPY / "shop/a.conf").mkdir(parents=True)
    assert update(host, {"a.conf": "1"}) == []
    assert copied(host) == {"a.conf": "1"}


@pytest.mark.parametrize(("own", "shipped"), [("own", "packaged"), (f"{SQLITE}own", f"{SQLITE}packaged")])
def test_the_advice_to_use_the_packages_file_overwrites_no_saved_copy(host, own, shipped):
    write(host, {"d/a": own, "d/a.saved": "earlier"})
    (difference,) = CopyPlan(ship(host, {"d/a": shipped}), ["/"]).differences
    assert difference.remedy.startswith('add "d/a" to')
    subprocess.run(shlex.split(re.search(r"mv \S+ \S+", difference.remedy)[0]), check=True)
    assert update(host, {"d/a": shipped}) == []
    assert copied(host) == {"d/a": shipped, "d/a.saved": "earlier", "d/a.saved.2": own}


def test_a_file_gets_the_packages_mode_and_its_name_may_have_spaces(host):
    application = ship(host, {"a private key": "1"})
    host.write(f"{SHIPPED}.files", host.read(f"{SHIPPED}.files").replace("0644", "0600"))
    install(application)
    assert stat.S_IMODE((host.root / COPY / "shop/a private key").stat().st_mode) == 0o600
    assert (update(host, {}), copied(host)) == ([], {})


def test_a_link_of_a_container_to_a_directory_is_not_removed(host):
    link = host.root / COPY / "shop/d/a/link"
    link.parent.mkdir(parents=True)
    link.symlink_to(host.root / "etc")
    (text,) = update(host, {"d/a": "1"})
    assert ("did not install it" in text, link.is_symlink()) == (True, True)


def test_nothing_is_removed_behind_a_link_that_has_taken_the_place_of_a_file(host):
    application = ship(host, {"d/a": "1"})
    plan = CopyPlan(application, ["/"])
    (host.root / "srv/empty").mkdir(parents=True)
    (host.root / COPY / "shop/d").mkdir(parents=True)
    (host.root / COPY / "shop/d/a").symlink_to(host.root / "srv")
    install(application, plan)
    assert (copied(host), (host.root / "srv/empty").is_dir()) == ({"d/a": "1"}, True)
