"""Attacker: a container on a host whose Consul ran before the package, which is not ours to restrict.

Where no container reached the API before, our address must not become a new way to it. Where they did, they
go on, and the check names what they can take and the line that closes it.
"""

import json
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.support.containers.namespace import CONTAINER
from tests.support.packages import ADDRESS, DIG, NAME, Installer

pytestmark = pytest.mark.long

RESOLV_CONF = "# written by hand\nnameserver 192.0.2.53\n"
CONFIG = """datacenter = "eu-1"
data_dir = "/opt/consul"
server = true
bootstrap_expect = 1
node_name = "existing"
bind_addr = "{address}"
retry_join = ["{address}"]
encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
"""
NEW = "kmV3LRWjVZGGPIYXQ3m8yYHaMCTpx7Ph7WqDCOXZ4m4="
KEY = "pUqJrVyVRj5jsiYEkM"
ASK = f"curl --silent --max-time 3 http://{ADDRESS}:8500/v1"
APP = "ip netns exec app"


@pytest.fixture
def host(lab: Lab, ready: str, installer: Installer) -> Iterator[Host]:
    """Give a host with the files of a Consul with a gossip key, and a container."""
    with lab.host(ready, name="existing", resolv_conf=RESOLV_CONF) as host:
        installer.bring(host)
        host.put("/etc/consul.d/consul.hcl", CONFIG.format(address=host.address()))
        host.run(f"chown consul:consul /etc/consul.d/consul.hcl\nset -e\n{CONTAINER}")
        yield host


def start(host: Host, more: str = "") -> None:
    """Start Consul as its administrator did."""
    host.run(f"echo '{more}' >>/etc/consul.d/consul.hcl && systemctl enable --now consul", seconds=90)
    host.wait_until("curl -fsS http://127.0.0.1:8500/v1/status/leader | grep -q :8300", seconds=60)


def link(host: Host, name: str) -> dict[str, str]:
    """Return what the check finds of a link."""
    links = json.loads(host.run([NAME, "check", "--json"], check=False, seconds=60).stdout)["links"]
    found: dict[str, str] = next(each for each in links if each["name"] == name)
    return found


def wait_for_address(host: Host) -> None:
    host.wait_until(f"{ASK}/status/leader | grep -q :8300", seconds=90, what="the API answers at our address")


def test_an_api_that_containers_could_not_reach_stays_closed_until_it_is_opened(
    host: Host, installer: Installer
) -> None:
    start(host)
    installer.install(host)
    wait_for_address(host)
    assert host.run(f"{APP} {ASK}/status/leader", check=False).returncode != 0
    host.wait_until(f"{APP} {DIG} consul.service.consul @{ADDRESS} | grep -qFx {host.address()}", seconds=30)
    assert "CONSUL_ACCESS=open" in link(host, "api")["text"]
    # What their own tools do goes on.
    assert KEY in host.output("consul keyring -list")
    assert "existing" in host.output("consul operator raft list-peers")
    assert "Saved" in host.output("consul snapshot save /var/tmp/backup")

    host.run(f"echo CONSUL_ACCESS=open >>/etc/default/{NAME} && {NAME} apply", seconds=60)
    host.wait_until(f"{APP} {ASK}/status/leader | grep -q :8300", seconds=60, what="containers use the API")
    assert KEY not in host.output(f"{APP} {ASK}/operator/keyring")
    assert KEY in host.output(f"{NAME} consul keyring -list")
    # The agent of each command is a member, which needs the keys that the cluster has received before it.
    host.put("/root/new.key", f"{NEW}\n", mode=0o600)
    for action in ("-install", "-use"):
        host.run(f"{NAME} consul keyring {action} @/root/new.key", seconds=60)
    assert NEW in host.output(f"{NAME} consul keyring -list-primary")


def test_an_api_that_containers_could_reach_stays_open_and_check_warns(host: Host, installer: Installer) -> None:
    start(host, 'client_addr = "0.0.0.0"')
    assert KEY in host.output(f"{APP} curl -s -m 3 http://172.17.0.1:8500/v1/operator/keyring")
    installer.install(host)
    wait_for_address(host)
    assert ":8300" in host.output(f"{APP} {ASK}/status/leader")
    found = link(host, "api")
    assert (found["state"], "the gossip key" in found["text"]) == ("warn", True)
    assert "CONSUL_ACCESS=open" in found["remedy"]
