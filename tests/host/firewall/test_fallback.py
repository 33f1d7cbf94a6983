"""A boot loads the saved rules without Python; a host that has neither gets the built-in ones."""

import shutil
import time

import pytest

from tests.host.conftest import FakeHost, needs_root
from tests.host.firewall.common import BRIDGE, GUARD
from tests.host.wires import Network, ip

pytestmark = needs_root


def reboot(host: FakeHost, network: Network) -> None:
    ip("netns", "exec", network.host, "nft", "flush", "ruleset")
    shutil.rmtree(host.root / "run")


@pytest.mark.parametrize("is_docker_first", [False, True])
def test_a_boot_starts_no_python(host: FakeHost, network: Network, *, is_docker_first: bool) -> None:
    network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")
    host.call(GUARD, "up", netns=network.host)
    # An edit that changes no rule has been seen.
    time.sleep(0.02)
    host.configure("DATACENTER=dc2\n")
    host.call(GUARD, "heal", netns=network.host)
    reboot(host, network)
    python = host.replace("python3", "exit 1")
    if is_docker_first:
        host.write("etc/systemd/system/multi-user.target.wants/consul-docker-host.target", "")
        host.call("usr/lib/consul-docker-host/preload-guard", netns=network.host)
    assert host.call(GUARD, "up", netns=network.host).output == ""

    assert not python.exists()
    (host.fakes / "python3").unlink()
    host.call(GUARD, "check", netns=network.host)


@pytest.mark.parametrize("has_python", [True, False])
def test_settings_that_changed_while_the_host_was_off_need_python(
    host: FakeHost, network: Network, *, has_python: bool
) -> None:
    network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")
    host.call(GUARD, "up", netns=network.host)
    reboot(host, network)
    host.configure("CONSUL_ACCESS=dns\n")
    if not has_python:
        host.replace("python3", "exit 1")

    done = host.call(GUARD, "up", netns=network.host)

    assert network.reaches(network.container) is not has_python
    assert ("python3 does not work" in done.stderr) is not has_python


def test_a_first_boot_without_python_admits_the_host_and_dns_of_containers(host: FakeHost, network: Network) -> None:
    network.connect(network.container, "veth1", master="docker0", subnet="172.30.0")
    host.replace("python3", "exit 1")

    assert "built-in rules" in host.call(GUARD, "up", netns=network.host).stdout

    assert network.reaches(network.host)
    assert network.reaches(network.container, port=53)
    assert not network.reaches(network.container)
    assert not network.reaches(network.neighbour, port=53)
    assert network.reaches(network.neighbour, "10.99.0.1")
    host.call(GUARD, "down", netns=network.host)
    assert network.reaches(network.neighbour)
