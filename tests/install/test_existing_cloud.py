"""Scenario: a Consul that finds its cluster with the cloud's help goes on, whatever is done with the package.

Meanwhile all containers of Docker and Podman are given our address, and lose it with the package.
"""

from pathlib import Path

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.deb_kit import Deb
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, NAME, Installer
from tests.support.programs.cloud import put_into_cloud

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12")]

SERVER = """datacenter = "eu-1"
server = true
bootstrap_expect = 1
data_dir = "/opt/consul"
bind_addr = "{address}"
"""
CLIENT = """datacenter = "eu-1"
data_dir = "/opt/consul"
bind_addr = "{address}"
retry_join = ["provider=aws tag_key=consul tag_value=server"]
retry_interval = "2s"
"""
DAEMON, OWN = "/etc/docker/daemon.json", '{"log-driver": "local"}\n'
PODMAN = "/etc/containers/containers.conf.d/50-consul-docker-host.conf"
MEMBERS = "consul members -http-addr=127.0.0.1:8500 | grep -c ' alive '"


def start_consul(host: Host, text: str) -> None:
    host.put("/etc/consul.d/consul.hcl", text.format(address=host.address()))
    host.run("chown consul:consul /etc/consul.d/consul.hcl; systemctl enable consul; systemctl --no-block start consul")


def assert_joined(host: Host, when: str) -> None:
    """Fail unless it is a member, and finds its cluster again after a restart, by which a client leaves."""
    host.wait_until(f'[ "$({MEMBERS})" = 2 ]', 60, what=f"{when}: it is a member")
    host.run("systemctl restart consul", seconds=90)
    host.wait_until(f'[ "$({MEMBERS})" = 2 ]', 60, what=f"{when}: it has joined again")


def test_a_client_joins_with_the_clouds_help_through_install_upgrade_and_purge(
    lab: Lab, ready: str, upstream: Upstream, installer: Installer, old: Path
) -> None:
    with (
        lab.host(ready, name="server", resolv_conf=upstream.resolv_conf) as server,
        lab.host(ready, name="client", resolv_conf=upstream.resolv_conf) as client,
    ):
        start_consul(server, SERVER)
        put_into_cloud(client, server.address())
        start_consul(client, CLIENT)
        client.run("mkdir -p /etc/docker")
        client.put(DAEMON, OWN)
        client.put("/usr/local/bin/podman", "#!/bin/sh\n", mode=0o755)
        assert_joined(client, "before")
        deb = Deb(client)
        deb.apt("install", deb.put(old, name="old.deb"))
        for engine in ("docker", "podman"):
            client.run([NAME, f"{engine}-dns", "on"])
        assert_joined(client, "installed")
        installer.install(client)
        assert_joined(client, "upgraded")
        for engine in ("docker", "podman"):
            assert client.output([NAME, f"{engine}-dns", "status"]) == f"{engine}-dns: on"
        assert ADDRESS in client.file(DAEMON).text
        installer.remove(client)
        assert client.file(DAEMON).text == OWN
        assert not client.file(PODMAN).exists
        assert_joined(client, "removed")
        installer.purge(client)
        assert_joined(client, "purged")
        assert client.failed_units() == ""
