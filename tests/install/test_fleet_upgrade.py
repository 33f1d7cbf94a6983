"""A fleet that the last release has deployed is upgraded, rolled back and patched, while a customer places orders."""

import json

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.shell import close_shells
from tests.install.shop_site import DEPLOY, site
from tests.support.documented import block_with
from tests.support.packages import DIG, NAME
from tests.support.releases import install_last_release

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long,
    pytest.mark.timeout(1200),
    pytest.mark.needs("history"),
]
__all__ = ["site"]  # pytest finds the fixture here

ROLLBACK = "cdh deploy.rollback --inventory fleet.py"
STATUS = "cdh deploy.status --inventory fleet.py --json"
PROGRAM = "find host_program -name '*.py' ! -name __main__.py | LC_ALL=C sort | xargs cat | sha256sum"
STORED = f"cat /etc/default/{NAME} /opt/consul/node-id; docker volume ls --quiet"
LOOP = block_with(ROOT / "docs/operate/runbook.md", "before-reboot")
ALL_HOSTS = "10.0.0.1 10.0.0.2 10.0.0.3"
# Makes apt's only source a directory with an update that restarts Docker, as Docker's own updates do.
OFFER_UPDATE = r"""set -e
mkdir -p /srv/updates/tree/DEBIAN && cd /srv/updates
build() {
    printf 'Package: patched\nVersion: %s\nArchitecture: all\nDescription: -\nMaintainer: -\n' $1 >tree/DEBIAN/control
    dpkg-deb --build tree new.deb
}
build 1
dpkg --install new.deb
printf '#!/bin/sh\nsystemctl restart docker\n' | install /dev/stdin tree/DEBIAN/postinst
build 2
cp tree/DEBIAN/control Packages
printf 'Filename: new.deb\nSize: %s\nSHA256: %.64s\n' $(stat -c %s new.deb) "$(sha256sum new.deb)" >>Packages
echo 'deb [trusted=yes] file:/srv/updates ./' >/etc/apt/sources.list
"""


def hosts(site):
    return site.server, *site.clients


def on_all(site, command):
    return [host.output(command) for host in hosts(site)]


def versions(site, package=NAME):
    return on_all(site, ["dpkg-query", "--show", "--showformat=${Version}", package])


def programs(site):
    return on_all(site, f"cd /usr/lib/{NAME} && {PROGRAM}")


def program_of(source):
    return run(["sh", "-c", PROGRAM], cwd=source).stdout.strip()


def lasting(site):
    """Return what neither an upgrade nor a rollback may change."""
    return {
        "stored": on_all(site, STORED),
        "container": site.containers("db-postgres-1", "{{.Id}} {{.State.StartedAt}}"),
        "name": on_all(site, f"{DIG} db.service.consul"),
        "first order": site.sql("SELECT item FROM orders WHERE id = 1"),
    }


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    return install_last_release(tmp_path_factory.mktemp("release") / "source")


@pytest.fixture(scope="module")
def before(site, release):
    """Let the last release deploy two versions, and give what must last."""
    site.shell("rm -r dist")
    for version in ("1.0.0", "1.0.1"):
        site.shell(f"cdh build --version {version} && {DEPLOY}", source=release)
    site.open_shop()
    assert programs(site) == [program_of(release)] * 3
    found = lasting(site)
    assert (found["name"], found["first order"]) == ([site.database.address()] * 3, ["teapot"])
    return found


def test_the_upgrade_fails_no_request_and_leaves_the_database_running(site, before):
    """The shop resolves the database's name for each request, and `requests` looks for every order afterwards."""
    site.shell("cdh build --version 1.1.0")
    with site.requests("upgrade") as failed:
        site.shell(DEPLOY)
    assert failed == []
    assert (versions(site), programs(site)) == (["1.1.0"] * 3, [program_of(ROOT)] * 3)
    assert lasting(site) == before


@pytest.mark.parametrize(("option", "version"), [("", "1.0.1"), ("--to 1.0.0", "1.0.0")])
def test_a_fresh_checkout_rolls_back_to_a_package_that_the_last_release_has_kept(
    site, release, before, option, version
):
    checkout = site.new_checkout(version)
    with site.requests("rollback") as failed:
        site.shell(f"{ROLLBACK} {option}", checkout=checkout)
    assert failed == []
    assert (versions(site), programs(site)) == ([version] * 3, [program_of(release)] * 3)
    assert lasting(site) == before


def test_the_database_is_upgraded_again_while_its_server_has_the_last_release(site, before):
    with site.requests("mixed versions") as failed:
        site.shell(f"{DEPLOY} --limit 10.0.0.3")
    assert failed == []
    assert versions(site) == ["1.0.0", "1.0.0", "1.1.0"]
    assert lasting(site) == before


def test_the_other_hosts_follow_and_the_fleet_is_healthy(site, before):
    with site.requests("second upgrade") as failed:
        site.shell(DEPLOY)
    assert failed == []
    assert versions(site) == ["1.1.0"] * 3
    assert lasting(site) == before
    assert json.loads(site.shell(STATUS).stdout)["ok"]


def test_a_release_that_renames_the_volume_stops_the_deploy_and_its_printed_command_keeps_every_order(site):
    site.shell("sed -i 's/data:/pgdata:/' db/compose.yaml && cdh build --version 1.2.0")
    database = site.containers("db-postgres-1", "{{.Id}} {{.State.StartedAt}}")
    with site.requests("renamed volume") as failed:
        printed = site.shell(DEPLOY, code=1).stdout
    assert "postgres would start with empty storage at /var/lib/postgresql/data" in printed
    assert (failed, site.containers("db-postgres-1", "{{.Id}} {{.State.StartedAt}}")) == ([], database)
    orders = set(site.sql("SELECT id, item FROM orders"))
    site.database.run(printed.partition("to copy the data: ")[2].partition("; to start without")[0], seconds=180)
    site.shell(DEPLOY)
    assert orders <= set(site.sql("SELECT id, item FROM orders"))
    assert "db_pgdata" in site.database.output("docker inspect --format {{.Mounts}} db-postgres-1")


def patch(site, addresses, code=0):
    """Run the runbook's loop, and return for each host whether it has rebooted."""
    for host in hosts(site):
        host.container.update(restart_policy={"Name": "always"})
        host.run("touch /run/same-boot")
        close_shells(host.container)
    site.shell(LOOP.replace(ALL_HOSTS, addresses), code=code)
    return [not host.file("/run/same-boot").exists for host in hosts(site)]


def test_the_loop_patches_and_reboots_a_web_host_without_a_failed_request(site):
    on_all(site, OFFER_UPDATE)
    with site.requests("patch") as failed:
        assert patch(site, "10.0.0.2") == [False, True, False]
    assert failed == []
    assert versions(site, "patched") == ["1", "2", "1"]


def test_the_loop_stops_at_a_host_that_has_a_warning(site):
    site.web.run([NAME, "drain"])
    assert patch(site, "10.0.0.2 10.0.0.3", code=1) == [False] * 3
    assert versions(site, "patched") == ["1", "2", "1"]
    site.web.run([NAME, "undrain"])


def test_the_shop_serves_with_its_orders_after_the_loop_has_rebooted_every_host(site):
    orders = set(site.sql("SELECT id, item FROM orders"))
    assert patch(site, ALL_HOSTS) == [True] * 3
    assert versions(site, "patched") == ["2"] * 3
    assert orders <= set(site.sql("SELECT id, item FROM orders"))
    site.server.wait_until("curl --fail --silent --data kettle http://shop.service.consul:8000/orders", 30)
