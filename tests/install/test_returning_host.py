"""The database's host dies, a deploy starts the database on another one, and the former host boots again."""

import pytest

from tests.install.compose_kit import lines_of
from tests.support.containers.application import reboot
from tests.support.containers.fleet import container_fleet
from tests.support.packages import NAME
from tests.support.simulation.builds import Application, Build
from tests.support.simulation.project import Project

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.long, pytest.mark.timeout(1200)]
KEY = f"{NAME} consul kv get {NAME}/replaced"
LOG = "journalctl --unit=consul _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID consul)"


@pytest.fixture(scope="module")
def fleet(lab, installer, tmp_path_factory):
    build = Build(version="1.0.0", applications=(Application(name="db", tag="1.0.0", has_data=True),))
    project = Project(build=build, servers=("s1",), placement={"s1": (), "a": ("db",), "b": ()}, secrets={})
    with container_fleet(lab, installer, project, tmp_path_factory.mktemp("project")) as made:
        assert made.deploy().code == 0
        yield made


def wait_for_database(fleet, *hosts):
    """Wait until the name leads to exactly these hosts."""
    wanted = {fleet.hosts[name].address() for name in hosts}

    def is_met():
        found = fleet.hosts["s1"].run("getent hosts db.service.consul", check=False).stdout
        return {line.split()[0] for line in found.splitlines()} == wanted

    fleet.hosts["s1"].wait_until(is_met, 45, what=f"the database is on {hosts}")


def wait_for_objection(host):
    host.wait_until(lambda: "a deploy has replaced this host" in lines_of(host)[-1]["text"], 45)
    return lines_of(host)[-1]


def test_the_right_host_has_the_name_after_a_loss_of_power(fleet):
    fleet.host_down("a")
    fleet.host_up("a")
    wait_for_database(fleet, "a")


def test_the_replaced_host_returns_and_never_gets_the_name(fleet):
    server = fleet.hosts["s1"]
    server.run(f"{NAME} consul snapshot save /root/before.snap")
    fleet.host_down("a")
    server.run(f"{NAME} consul force-leave -prune a")
    fleet.delete_host("a")
    fleet.move_application("db", "b")
    assert fleet.deploy(allow=("db:data-left-behind",)).code == 0
    fleet.host_up("a")
    assert wait_for_objection(fleet.hosts["a"])["state"] == "broken"
    wait_for_database(fleet, "b")
    assert "Synced service" in fleet.hosts["b"].output(LOG)
    assert "Synced service" not in fleet.hosts["a"].output(LOG)


def test_a_restore_of_consul_from_before_the_loss_changes_nothing(fleet):
    server = fleet.hosts["s1"]
    replaced = server.output(KEY)
    server.run(f"{NAME} consul snapshot restore /root/before.snap")
    server.wait_until(lambda: server.run(KEY, check=False).stdout.strip() == replaced, 30)
    for name in ("a", "b"):
        reboot(fleet.hosts[name])
    wait_for_objection(fleet.hosts["a"])
    wait_for_database(fleet, "b")


def test_a_deploy_does_not_accept_the_outdated_data_but_the_printed_command_does(fleet):
    fleet.add_host("a", "db")
    assert fleet.status().code == 1
    fleet.deploy()
    found = wait_for_objection(fleet.hosts["a"])
    fleet.hosts["a"].run(found["remedy"].rpartition(": ")[2], seconds=120)
    wait_for_database(fleet, "a", "b")
    assert fleet.deploy().code == 0
    wait_for_database(fleet, "a", "b")
