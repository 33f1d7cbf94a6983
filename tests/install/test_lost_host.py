"""The tutorial's team loses the database's host, mixes up two inventories, and deletes a host from its inventory."""

import re
import time
from dataclasses import dataclass, field

import pytest

from pyinfra_deploy.facts import RECORD
from tests.install.shop_site import DEPLOY, bare_site, step_with
from tests.support.packages import NAME

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.long, pytest.mark.timeout(1200)]
__all__ = ["bare_site"]  # pytest finds the fixture `site` here

RESTORE = "--name restore"
ALLOW = "--allow db:outdated-data"
ORDERS = "SELECT id, item FROM orders"
STATUS = "cdh deploy.status --inventory fleet.py"
WEB, NEW = "10.0.0.2", "10.0.0.4"
COPY_FOR_STAGING = """
cp -a . ../staging && cd ../staging
echo DB_PASSWORD=of-staging | tee secrets/db.env >secrets/shop.env
echo REPORT_TOKEN=of-staging >>secrets/shop.env
cdh build --version 2.0.0
"""
# The address of the server is that of production's.
WRITE_STAGING = """
sed 's/shop-fleet/shop-staging/; /^clients/,$d' fleet.py >staging.py
echo 'clients = ({clients}, dict(SHARED, cdh_registry_logins=LOGIN))' >>staging.py
"""


@dataclass
class Loss:
    """The orders from before the dump, and the moment at which the host was dead."""

    dumped: set[str] = field(default_factory=set)
    moment: float = 0


@pytest.fixture(scope="module")
def loss():
    return Loss()


def resolved(site, service):
    """Return the addresses of a service."""
    found = site.server.run(f"getent hosts {service}.service.consul", check=False).stdout
    return {line.split()[0] for line in found.splitlines()}


def accepted(site, since):
    return [each for each in site.customer.since(since) if each["order"]]


def wait_for_orders(site):
    begin = time.monotonic()
    site.server.wait_until(lambda: len(accepted(site, begin)) >= 10, 60, what="the shop accepts orders")


def has_package(host):
    return host.run(["dpkg", "--status", NAME], check=False).returncode == 0


def assert_closed(site, loss):
    assert resolved(site, "db") == set()
    assert site.customer.since(loss.moment)
    assert accepted(site, loss.moment) == []
    assert not has_package(site.database)


def assert_no_empty_start(site, loss, command):
    refused = site.shell(command, code=1).stdout
    assert f"refused: db would start on {site.database.address()} without its data" in refused
    assert "The database's host is lost" in refused
    assert f"{command} --allow db:data-left-behind\n" in refused
    assert_closed(site, loss)


def test_the_shop_serves(site):
    site.shell(DEPLOY)
    site.open_shop()
    assert resolved(site, "db") == {site.database.address()}


def test_the_host_dies_after_a_dump_and_a_blank_one_gets_its_address(site, loss):
    address = site.database.address()
    wait_for_orders(site)
    loss.dumped = set(site.sql(ORDERS))
    site.follow("db() {")
    wait_for_orders(site)
    site.database.container.kill()
    site.database.container.wait()
    loss.moment = time.monotonic()
    site.database = site.blank_host("database")
    assert site.database.address() == address
    site.follow("ssh-keygen -R")
    site.follow("docker.io docker-cli")
    site.server.wait_until(lambda: not resolved(site, "db"), 60, what="Consul notices the loss")
    assert re.search(r"database +\S+ +failed", site.server.output(f"{NAME} consul members"))


def test_the_deploy_refuses_an_empty_database(site, loss):
    assert_no_empty_start(site, loss, DEPLOY)


def test_it_still_refuses_when_consul_has_forgotten_the_host(site, loss):
    site.follow("force-leave -prune")
    nodes = f"{NAME} consul catalog nodes"
    site.server.wait_until(lambda: "database" not in site.server.output(nodes), 90, what="the node is pruned")
    assert_no_empty_start(site, loss, DEPLOY)


def test_a_failed_restore_leaves_nothing_that_the_next_step_would_start(site, loss):
    site.shell("head --bytes=-100 shop.dump >cut.dump")
    failed = site.shell(step_with(RESTORE).block.replace("shop.dump", "cut.dump"), code=1)
    assert "pg_restore: error" in failed.stderr
    assert site.database.output("docker ps --all --quiet; docker volume ls --quiet") == ""
    assert_no_empty_start(site, loss, f"{DEPLOY} {ALLOW}")


def test_the_restore_publishes_nothing_and_its_data_must_be_accepted(site, loss):
    site.follow(RESTORE)
    assert site.database.output("docker ps --all --quiet; docker volume ls --quiet") == "db_data"
    assert f"{DEPLOY} {ALLOW}\n" in site.shell(DEPLOY, code=1).stdout
    assert_closed(site, loss)


def test_the_shop_serves_with_the_dump_and_has_every_order_since_the_loss(site, loss):
    site.follow(ALLOW)
    wait_for_orders(site)
    assert resolved(site, "db") == {site.database.address()}
    assert resolved(site, "shop") == {host.address() for host in site.clients}
    assert loss.dumped < set(site.sql(ORDERS))
    assert site.lost(loss.moment) == []
    assert len(site.lost()) >= 10, "the orders between the dump and the loss cannot have survived"


def test_a_repeated_restore_leaves_the_serving_database_alone(site, loss):
    before = site.containers("db-postgres-1", "{{.State.StartedAt}}")
    assert "Directory not empty" in site.shell(step_with(RESTORE).block, code=1).stderr
    wait_for_orders(site)
    assert site.containers("db-postgres-1", "{{.State.StartedAt}}") == before
    assert site.lost(loss.moment) == []
    assert [secret for secret in site.secrets if any(secret in text for text in site.printed)] == []


@pytest.fixture(scope="module")
def staging(site):
    """Give a copy of the project with another version and other secrets."""
    site.shell(COPY_FOR_STAGING)
    return site.project.parent / "staging"


def state_of(site):
    """Return what a refused deploy must leave as it is."""
    files = f"find {RECORD} /etc/default/{NAME} /etc/{NAME} -type f -exec sha256sum {{}} +"
    look = f"dpkg-query --show {NAME} && docker ps --quiet && {files}"
    cluster = site.server.output(f"{NAME} token --list && {NAME} consul catalog nodes")
    return [cluster, *(host.output(look) for host in (site.server, *site.clients))]


@pytest.mark.parametrize("clients", ["[]", f'["{NEW}"]'], ids=["alone", "beside a new host"])
def test_stagings_inventory_cannot_change_a_host_of_production(site, staging, clients):
    before, server = state_of(site), site.server.address()
    site.shell(WRITE_STAGING.format(clients=clients), checkout=staging)
    refused = site.shell("cdh deploy --inventory staging.py --allow db", code=1, checkout=staging).stdout
    assert f'{server} belongs to the fleet "shop-fleet", but staging.py describes the fleet "shop-staging"' in refused
    assert f"next: check the address of {server} in staging.py" in refused
    assert state_of(site) == before
    assert not has_package(site.engine)


def test_a_host_that_the_inventory_lacks_is_named_and_the_printed_commands_retire_it(site, loss):
    site.shell(f"sed -i '/{WEB}/d' fleet.py")
    warning = f"warning: the inventory lacks the member web ({site.web.address()}), which serves shop\n"
    reports = [site.shell(command).stdout for command in (DEPLOY, STATUS)]
    by_deploy, by_status = (re.findall(r"(?m)^    (ssh .*)$", each.partition(warning)[2]) for each in reports)
    assert by_deploy
    assert by_deploy == by_status
    assert site.web.address() in resolved(site, "shop")
    site.shell("\n".join(by_deploy))
    site.server.wait_until(lambda: resolved(site, "shop") == {site.database.address()}, 60, what="web has left DNS")
    assert site.web.output("docker ps --quiet") == ""
    assert "warning" not in site.shell(STATUS).stdout
    wait_for_orders(site)
    assert site.lost(loss.moment) == []
