"""dist/install.sh with the real dnf; test_documented.py runs it with apt.

The simulated system is a Debian root, so its apt-get is removed. It has no Docker, so a stand-in is there before.
Consul is in a repository that the host knows.
"""

import pytest

from consul_docker_host.core.versions import DEFAULT_CONSUL
from consul_docker_host.testbed.consul import consul_repository
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.images import put_file
from tests.support.packages import ADDRESS, DIG, NAME
from tests.support.tested import DIST

pytestmark = [pytest.mark.family("rpm"), pytest.mark.long]


def test_one_command_installs_consul_and_the_package_and_can_be_repeated(lab, base, upstream, installer, distribution):
    if distribution.manager:
        pytest.skip("HashiCorp has no repository for zypper")
    with lab.host(consul_repository(lab.client, base), name="installed", resolv_conf=upstream.resolv_conf) as host:
        host.run("rm /usr/bin/apt-get; ln -s /bin/false /usr/local/bin/docker")
        put_file(host.container, f"/root/{installer.package.name}", installer.package)
        script = (DIST / "install.sh").read_text()
        host.put("/root/install.sh", script.replace(f"CONSUL_VERSION={DEFAULT_CONSUL}", f"CONSUL_VERSION={VERSION}"))
        host.run("sh /root/install.sh", seconds=300)
        host.run(["rpm", "--query", "consul", NAME])
        installer.become_server(host)
        assert host.output(f"{DIG} consul.service.consul @{ADDRESS}") == host.address()
        state = f"rpm -qa --last; cat /etc/default/{NAME}; systemctl show --property=MainPID consul"
        before = host.output(state)
        host.run("sh /root/install.sh", seconds=300)
        assert host.output(state) == before
