"""One deploy makes a cluster of two hosts, in which a container is registered and resolved."""

import pytest

from tests.deploy.kit import fleet_of, trouble
from tests.smoke.conftest import DEB, RPM, image_of
from tests.support.packages import DIG, NAME

pytestmark = pytest.mark.sequence
IMPORT = """
mkdir /root/image && cd /root/image && cp /usr/bin/busybox . && echo 'the page' >index.html
tar -c . | docker import --change 'ENTRYPOINT ["/busybox"]' - web
"""
SERVICE = "web.service.consul"


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    images = ("server", image_of(lab, RPM)), ("client", image_of(lab, DEB))
    with fleet_of(lab, tmp_path_factory.mktemp("fleet"), *images) as running:
        yield running


def test_a_deploy_makes_a_cluster(fleet):
    fleet.write()
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    assert fleet.server.output("consul members").count(" alive ") == 2


def test_a_container_resolves_on_the_other_host(fleet):
    (client,) = fleet.clients
    client.run(IMPORT)
    client.run("docker run --detach --name web --stop-timeout 0 --publish 8080:80 web httpd -f")
    fleet.server.wait_until(f"getent hosts {SERVICE}", 30)
    assert fleet.server.output(f"{DIG} {SERVICE}") == client.address()
    assert fleet.server.output(f"{DIG} SRV {SERVICE}").split()[2] == "8080"
    assert fleet.server.output(f"curl -fsS http://{SERVICE}:8080") == "the page"


def test_another_container_reaches_it_by_name(fleet):
    command = f"docker run --rm $({NAME} env --docker) web wget -q -O - http://{SERVICE}:8080"
    assert fleet.clients[0].output(command) == "the page"


def test_it_stays_in_dns_while_its_consul_restarts(fleet):
    fleet.clients[0].run("systemctl --no-block restart consul")
    found = fleet.server.output(f"for _ in $(seq 20); do {DIG} {SERVICE}; sleep 0.1; done")
    assert found.split() == [fleet.clients[0].address()] * 20


def test_it_leaves_dns_before_docker_stops_it(fleet):
    (client,) = fleet.clients
    client.wait_until(f"{NAME} services | grep registered", 30)
    client.run(f"{NAME} set --no-apply DRAIN_SECONDS=2 && systemctl --no-block restart docker")
    fleet.server.wait_until(f"dig {SERVICE} | grep -q NXDOMAIN", 30)
    assert fleet.server.output(f"curl -fsS http://{client.address()}:8080") == "the page"
    client.run("systemctl start docker && docker start web")
    fleet.server.wait_until(f"getent hosts {SERVICE}", 30)


def test_a_removed_container_leaves_dns(fleet):
    fleet.clients[0].run("docker rm --force web")
    fleet.server.wait_until(f"dig {SERVICE} | grep -q NXDOMAIN", 30)
