"""Hosts that take their packages from a signed repository: versions, channels, wrong key, removal, in order."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from pyinfra_deploy.remote.repository import KEY_FILES, source_file
from tests.deploy.kit import Fleet, changes, fleet_of, install_by_hand, of, ready_ssh_image, rebuilt, trouble
from tests.repository.client import Client
from tests.repository.site import NEW_VERSION, OLD_VERSION, URL, Site, make_keys, published_site
from tests.support.packages import NAME
from tests.support.variants import OLD_UNIT

pytestmark = [pytest.mark.long, pytest.mark.sequence]

FAMILIES = {"server": Family.DEB, "client-rpm": Family.RPM}


@pytest.fixture(scope="module")
def fleet(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fleet]:
    """Give a server that apt manages and a client that dnf manages, whose dependencies are there."""
    images = [("server", ready_ssh_image(lab, "debian-13")), ("client-rpm", ready_ssh_image(lab, "rpm-12"))]
    with fleet_of(lab, tmp_path_factory.mktemp("fleet"), *images) as running:
        # What apt says is of our archive alone: no other can be reached.
        running.server.run("rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /var/lib/apt/lists/*")
        yield running


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Site:
    """Give published trees."""
    return published_site(tmp_path_factory.mktemp("published") / "site", make_keys())


@pytest.fixture(scope="module")
def key(fleet: Fleet, site: Site) -> Path:
    """Give the archive's public key as a file of the operator's."""
    path = fleet.folder / "archive.asc"
    path.write_text(site.keys.public("old"))
    return path


def serve(fleet: Fleet, tree: Path) -> None:
    """Serve a tree to every host, on its own loopback."""
    for host in fleet.hosts:
        Client(host).serve(tree)


def wanted(key: Path, version: str, **more: object) -> dict[str, object]:
    """Return the data of a fleet on the repository."""
    return {"cdh_repository_url": URL, "cdh_repository_key": str(key), "cdh_version": version, **more}


def origin(host: Host) -> str:
    """Return what the host's package manager says of where the package comes from."""
    asked = f"apt-cache policy {NAME}" if FAMILIES[host.name] is Family.DEB else f"dnf --quiet info --installed {NAME}"
    return host.output(asked)


def test_a_repository_that_another_key_signed_is_refused(fleet: Fleet, site: Site) -> None:
    wrong = fleet.folder / "wrong.asc"
    wrong.write_text(site.keys.public("wrong"))
    serve(fleet, site.trees["old"])
    fleet.write(wanted(wrong, OLD_VERSION))
    for options in (["--limit=servers"], ["--limit=clients", "--allow=no-leader"]):
        report = fleet.report("deploy", *options)
        failed = report["hosts"][0]
        assert (failed["state"], failed["step"], failed["after"]) == ("failed", "Install the package", ""), failed
        assert "cdh_repository_key" in failed["remedy"], failed


def test_a_fleet_is_installed_from_the_repository_and_a_second_run_changes_nothing(
    fleet: Fleet, site: Site, key: Path
) -> None:
    serve(fleet, site.trees["old"])
    fleet.write(wanted(key, OLD_VERSION))
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    for host in fleet.hosts:
        assert of(report, host)["after"].startswith(OLD_VERSION)
    assert f"{URL}/apt" in origin(fleet.hosts[0])
    assert NAME in origin(fleet.hosts[1])
    again = fleet.report("deploy")
    assert again["ok"], trouble(again)
    assert [each["changed"] for each in again["hosts"]] == [[], []]


def test_a_package_of_the_same_version_from_elsewhere_is_replaced(fleet, key, tmp_path):
    install_by_hand(fleet, rebuilt(tmp_path, f'[package]\nversion = "{OLD_VERSION}"\n'))
    fleet.write(wanted(key, OLD_VERSION))
    for words in (("deploy", "--dry"), ("deploy",)):
        assert not any(host.file(f"/usr/lib/systemd/system/{OLD_UNIT}").exists for host in fleet.hosts)
        assert [steps[:1] for steps in changes(fleet, *words)] == [["Install the package"]] * 2
    assert all(host.file(f"/usr/lib/systemd/system/{OLD_UNIT}").exists for host in fleet.hosts)
    assert changes(fleet, "deploy") == [[], []]


def test_the_named_version_is_installed_whether_newer_or_older(fleet: Fleet, site: Site, key: Path) -> None:
    serve(fleet, site.trees["new"])
    for version in (NEW_VERSION, OLD_VERSION):
        fleet.write(wanted(key, version, cdh_protect=False))
        report = fleet.report("deploy")
        assert report["ok"], trouble(report)
        assert [each["after"].startswith(version) for each in report["hosts"]] == [True, True]
        assert [each["changed"][0] for each in report["hosts"]] == ["Install the package"] * len(fleet.hosts)


def test_the_testing_channel_is_added_beside_stable_and_removed_again(fleet: Fleet, site: Site, key: Path) -> None:
    serve(fleet, site.publish("rotated", "--channel=testing"))
    for channel, is_there in (("testing", True), ("stable", False)):
        fleet.write(wanted(key, NEW_VERSION, cdh_channel=channel))
        report = fleet.report("deploy")
        assert report["ok"], trouble(report)
        for host in fleet.hosts:
            family = FAMILIES[host.name].value
            assert host.file(source_file(family, "testing")).exists is is_there
            assert host.file(source_file(family, "stable")).exists


def test_a_version_that_is_not_there_is_reported_and_the_host_stays_as_it_is(fleet: Fleet, key: Path) -> None:
    fleet.write(wanted(key, "7.7.7"))
    report = fleet.report("deploy")
    assert not report["ok"]
    failed = of(report, fleet.server)
    assert (failed["state"], failed["step"]) == ("failed", "Install the package")
    assert "7.7.7" in failed["reason"], failed
    assert "cdh_version" in failed["remedy"], failed
    assert fleet.server.output(f"dpkg-query -W -f '${{Version}}' {NAME}") == NEW_VERSION


def test_a_removal_deletes_the_repositorys_source_files(fleet: Fleet, key: Path) -> None:
    fleet.write(wanted(key, NEW_VERSION, cdh_purge=True))
    report = fleet.report("deploy.remove", "--allow=consul:quorum-lost")
    assert report["ok"], trouble(report)
    for host in fleet.hosts:
        family = FAMILIES[host.name].value
        for path in (KEY_FILES[family], source_file(family, "stable"), source_file(family, "testing")):
            assert not host.file(path).exists, path
