"""The first release calls its registrar registrator.service: what an upgrade does with it, on a host with Docker."""

import pytest

from consul_docker_host.testbed.consul import consul_image
from tests.install.deb_kit import Deb
from tests.install.release_kit import FORMER_REGISTRAR, REGISTRAR, install_release, load_former_image, wait_for_upgrade
from tests.support.containers.with_docker import load_images
from tests.support.packages import NAME, READY_SECONDS
from tests.support.releases import OLDEST_VERSION

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.timeout(900),
]
REGISTERED = "consul catalog services | grep -qx nginx"


@pytest.fixture
def host(bases, lab, distribution, upstream, installer, registrator):
    """Give a server with the first release, Docker and Registrator's image."""
    image = consul_image(lab.client, bases.docker_host(), distribution)
    with lab.host(image, name="former-registrator", resolv_conf=upstream.resolv_conf) as host:
        Deb(host).apt("install", "bind9-dnsutils", "curl", "docker.io", "dnsmasq", "nftables")
        load_images(host)
        load_former_image(host, registrator)
        install_release(host, OLDEST_VERSION, distribution.family)
        installer.become_server(host)
        yield host


def test_the_new_unit_takes_the_services_over_and_a_drop_in_is_reported(host, installer):
    host.run("docker run --detach --name web --publish 80 nginx")
    host.wait_until(REGISTERED, READY_SECONDS)
    drop_in = f"/etc/systemd/system/{FORMER_REGISTRAR}.d/own.conf"
    host.run(f"printf '[Service]\\nNice=5\\n' | install -D -m 0644 /dev/stdin {drop_in}")
    installer.install_dependencies(host)
    installer.bring(host)
    # Other packages of the same upgrade reload systemd between the two steps.
    steps = f"dpkg --unpack {installer.target} && systemctl daemon-reload && dpkg --configure --pending"
    output = host.run(steps, seconds=180).output
    wait_for_upgrade(host)
    assert not host.service(FORMER_REGISTRAR).is_active
    assert host.output("docker ps --format '{{.Names}}'") == "web"
    assert host.failed_units() == ""
    assert drop_in in output
    assert f"systemctl edit {REGISTRAR}" in output
    host.wait_until(f"{NAME} services | grep -q 'nginx.*registered'", READY_SECONDS)
    host.run("docker rm --force web")
    host.wait_until(f"! {REGISTERED}", READY_SECONDS)
