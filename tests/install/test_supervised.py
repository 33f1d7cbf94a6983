"""Scenario: Debian's supervisord runs Consul. It goes on, and listens at our address once its administrator lets it."""

from collections.abc import Iterator

import docker
import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab, reboot
from tests.install.test_existing_names import INSTALL, with_downloads
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, NAME, Installer

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-12"),
    pytest.mark.sequence,
]

PROGRAM = """[program:consul]
command=/usr/bin/consul agent -server -bootstrap-expect=1 -datacenter=own1 -data-dir=/srv/consul -config-dir=/srv/conf
user=consul
"""
MEMBER = "timeout 5 consul members -http-addr={address}:8500 | grep -q ' alive .* own1 '"
PROCESS = "pgrep -x consul"


@pytest.fixture(scope="module")
def host(engine: docker.DockerClient, lab: Lab, ready: str, upstream: Upstream, installer: Installer) -> Iterator[Host]:
    """Give a host with the package on which supervisord ran Consul before."""
    image = with_downloads(engine, ready, "supervised", ("supervisor",))
    with lab.host(image, name="supervised", resolv_conf=upstream.resolv_conf) as host:
        host.run(f"{INSTALL} supervisor; mkdir /srv/consul /srv/conf; chown consul /srv/consul", seconds=120)
        host.put("/etc/supervisor/conf.d/consul.conf", PROGRAM)
        host.run("supervisorctl update")
        host.wait_until(MEMBER.format(address="127.0.0.1"), 30, what="Consul runs")
        process = host.output(PROCESS)
        output = installer.install(host).output
        assert "another unit runs Consul; it is not changed" in output
        assert host.output(PROCESS) == process
        yield host


def test_consul_starts_again_beside_our_address(host: Host) -> None:
    host.run("supervisorctl restart consul", seconds=60)
    host.wait_until(MEMBER.format(address="127.0.0.1"), 30, what="Consul runs")
    assert host.failed_units() == ""


def test_the_remedy_lets_it_listen_at_our_address_also_after_a_boot(host: Host) -> None:
    output = host.run([NAME, "check"], check=False).stdout
    addition = output.partition(f"to let it listen at {ADDRESS}, add ")[2].partition(" to its client_addr")[0]
    assert addition, output
    host.put("/srv/conf/address.hcl", f'client_addr = "127.0.0.1 {addition}"\n')
    host.run("supervisorctl restart consul", seconds=60)
    for boot in (False, True):
        if boot:
            reboot(host)
        host.wait_until(MEMBER.format(address=ADDRESS), 60, what=f"Consul answers at our address, {boot=}")
        host.wait_until(f"{DIG} consul.service.consul @{ADDRESS} | grep -qFx {host.address()}", 30)


def test_a_purge_leaves_it_running_and_able_to_start(host: Host, installer: Installer) -> None:
    process = host.output(PROCESS)
    installer.purge(host)
    assert host.output(PROCESS) == process
    host.run("supervisorctl restart consul", seconds=60)
    host.wait_until(MEMBER.format(address="127.0.0.1"), 30, what="Consul runs")
