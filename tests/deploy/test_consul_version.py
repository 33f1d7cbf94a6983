"""Scenario: consul.version of a project decides the Consul of a host with apt and of one with dnf, in this order.

The repositories have the tests' one program under several versions.
"""

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.consul import package_tree
from consul_docker_host.testbed.consul_binary import consul_binary
from consul_docker_host.testbed.images import put_file
from consul_docker_host.testbed.rpm import CONSUL_REPOSITORY, TARGET
from pyinfra_deploy.remote import script
from tests.deploy.kit import changes, fleet_of, pids, ready_ssh_image, trouble, waves

pytestmark = [pytest.mark.long, pytest.mark.sequence]

# Those that no test may install have an empty program.
VERSIONS = {"1.14.1": True, "1.14.10": False, "1.15.9": False, "1.15.10": True, "1.16.0": False}
# apt's lists stay as they are, and lack the repository.
APT = """
cd /srv/consul
for deb in *.deb; do
    dpkg-deb --field $deb
    printf 'Filename: ./%s\\nSize: %s\\nSHA256: %s\\n\\n' $deb $(stat -c %s $deb) $(sha256sum <$deb | cut -c-64)
done >Packages
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/consul ./' >/etc/apt/sources.list.d/consul.list
"""
PINS = "cat /etc/apt/preferences.d/consul.pref /etc/dnf/dnf.conf 2>/dev/null || :"


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    folder = tmp_path_factory.mktemp("versions")
    images = (("server", ready_ssh_image(lab, "debian-13")), ("client-rpm", ready_ssh_image(lab, "rpm-12")))
    with fleet_of(lab, folder, *images) as running:
        deb, rpm = running.hosts
        deb.run("mkdir /srv/consul")
        rpm.run(f"rm -r {CONSUL_REPOSITORY}")
        (folder / "empty").touch()
        for version, is_real in VERSIONS.items():
            tree = package_tree(folder / version, consul_binary() if is_real else folder / "empty", version)
            run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", str(tree), str(folder / "consul.deb")])
            put_file(deb.container, f"/srv/consul/consul_{version}.deb", folder / "consul.deb")
            rpm.run(f"cp {'/usr/bin/consul' if is_real else '/dev/null'} {TARGET}/consul")
            rpm.run(f"sh {TARGET}/consul.sh {TARGET} {CONSUL_REPOSITORY} {version}", seconds=120)
        deb.run(f"{APT}\ndpkg --remove consul")
        rpm.run("rpm --erase --force-debian consul")
        yield running


def choose(fleet, version, **data):
    (fleet.folder / "cdh.toml").write_text(f'[consul]\nversion = "{version}"\n')
    fleet.write(data)


def families(fleet):
    return zip(fleet.hosts, ("deb", "rpm"), strict=True)


def installed(fleet):
    answers = (host.output(script.command("installed.sh", family, "consul")) for host, family in families(fleet))
    return {answer.partition("\n")[2] for answer in answers}


def upgrade_systems(fleet):
    deb, rpm = fleet.hosts
    deb.run("apt-get update && apt-get --yes dist-upgrade", seconds=120)
    rpm.run("dnf --assumeyes --refresh upgrade", seconds=120)


def test_a_version_that_no_repository_has_changes_nothing(fleet):
    choose(fleet, "2.0")
    report = fleet.report("deploy")
    for each in report["hosts"]:
        assert each["reason"].startswith("no repository of this host has Consul 2.0: "), trouble(report)
    assert installed(fleet) == {""}
    assert [host.name for host in fleet.hosts if "consul" in host.output(PINS)] == []
    assert fleet.server.output("apt-cache madison consul") == ""


def test_a_host_without_consul_gets_the_release_and_keeps_it(fleet):
    choose(fleet, "1.14.1")
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    for each in report["hosts"]:
        assert each["differences"][:2] == ["consul: not installed -> 1.14.1", "consul's pin: none -> 1.14.1"]
    upgrade_systems(fleet)
    assert installed(fleet) == {"1.14.1-1"}


def test_another_series_is_an_upgrade_of_the_server_and_then_the_client(fleet):
    choose(fleet, "1.15")
    planned = fleet.report("deploy", "--dry")["hosts"]
    differences = ["consul: 1.14.1-1 -> 1.15", "consul's pin: 1.14.1 -> 1.15"]
    assert [each["differences"] for each in planned] == [differences] * 2
    assert installed(fleet) == {"1.14.1-1"}
    before = [pids(host)["consul"] for host in fleet.hosts]
    assert waves(fleet.inv("deploy", check=True)) == ["server", "client-rpm"]
    after = [pids(host)["consul"] for host in fleet.hosts]
    assert [old == new for old, new in zip(before, after, strict=True)] == [False, False]
    upgrade_systems(fleet)
    assert installed(fleet) == {"1.15.10-1"}
    assert changes(fleet, "deploy") == [[], []]


def test_the_setting_downgrades_nothing_and_the_status_shows_the_difference(fleet):
    choose(fleet, "1.14")
    report = fleet.report("deploy")
    for each in report["hosts"]:
        assert each["reason"].startswith('has Consul 1.15.10-1, but consul.version is "1.14"; '), trouble(report)
    assert installed(fleet) == {"1.15.10-1"}
    status = fleet.report("deploy.status")
    assert [(each["joined"], each["drift"]) for each in status["hosts"]] == [(True, ["Consul's version"])] * 2


def test_a_release_in_the_inventory_overrides_the_setting_and_moves_the_pin(fleet):
    choose(fleet, "1.15", cdh_consul="1.14.1")
    changed = changes(fleet, "deploy", "--allow=consul:downgrade")
    assert [steps[:2] for steps in changed] == [["Install Consul", "Pin Consul"]] * 2
    upgrade_systems(fleet)
    assert installed(fleet) == {"1.14.1-1"}
