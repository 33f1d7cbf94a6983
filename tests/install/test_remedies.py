"""A host of a cluster is broken in ten ways, and works again once somebody does what `check` prints, as written.

What no remedy can know, such as the address of a server, the reader knows.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import pytest

from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.support.cluster import FOLDER, GOSSIP, Cluster, configure, give, gossip_key, links, two_hosts
from tests.support.containers.upstream import Upstream
from tests.support.packages import NAME, SERVER_SETTINGS

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13")]

SETTINGS = f"/etc/default/{NAME}"
SECONDS = 60.0
# A host that has joined once knows its cluster, whatever its settings are.
FORGET = "systemctl stop consul; rm -rf /opt/consul/*; systemctl start consul"
SET = re.compile(rf"{NAME} set (?P<key>[A-Z_]+)=(?P<value>[^ ;]+)")


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """What breaks the host, and the line of `check` that has to name it; SERVER stands for the server's name."""

    item: str
    text: str
    damage: str


def changed(key: str, value: str) -> str:
    """Return the command that changes a line of the settings file and applies it to a host without a memory."""
    return f"{NAME} set {key}={value}; {FORGET}"


FAULTS = {
    "no server is named": Fault(
        item="joined",
        text="no server is configured",
        damage=f"{NAME} unset RETRY_JOIN; {FORGET}",
    ),
    "a wrong server": Fault(item="joined", text="not joined: ", damage=changed("RETRY_JOIN", "NOBODY")),
    "another datacenter": Fault(item="joined", text="wrong datacenter", damage=changed("DATACENTER", "eu-9")),
    "a name that another host has": Fault(
        item="joined", text="this host's name", damage=changed("NODE_NAME", "SERVER")
    ),
    "no gossip key": Fault(
        item="joined",
        text="Remote state is encrypted",
        damage=f"{NAME} unset GOSSIP_KEY_FILE; {FORGET}",
    ),
    "a typing mistake": Fault(
        item="settings",
        text='"RETRY-JOINS" is not a known key',
        damage=f"sed -i s/^RETRY_JOIN=/RETRY-JOINS=/ {SETTINGS}",
    ),
    "a wrong file of Consul": Fault(
        item="consul", text="cannot start", damage="echo '{' >/etc/consul.d/web.json; systemctl restart consul"
    ),
    "a wrong line for dnsmasq": Fault(
        item="dnsmasq",
        text="cannot start",
        damage="printf '# own\\nfrobnicate=1\\n' >/etc/dnsmasq.d/own.conf; systemctl restart dnsmasq",
    ),
    "dnsmasq is masked": Fault(item="dnsmasq", text="is masked", damage="systemctl mask --now dnsmasq"),
    "a dead name server": Fault(
        item="upstreams",
        text="outside names are not answered",
        damage=f"{NAME} set UPSTREAMS=NOBODY",
    ),
}


@pytest.fixture(scope="module")
def cluster(lab: Lab, settled: str, upstream: Upstream, distribution: Distribution) -> Iterator[Cluster]:
    """Give a server and a client, which share a gossip key."""
    with two_hosts(lab, settled, upstream, distribution.name) as made:
        key = gossip_key(made)
        roles = (SERVER_SETTINGS, f"RETRY_JOIN={made.server.address()}\n")
        for host, role in zip(made.hosts, roles, strict=True):
            host.run(
                f"mkdir -m 0750 {FOLDER} && chgrp consul {FOLDER} && systemctl stop consul && rm -rf /opt/consul/*"
            )
            give(host, "gossip.key", key)
            configure(host, role + GOSSIP)
            host.run("systemctl start consul")
        yield made


@pytest.fixture
def client(cluster: Cluster) -> Host:
    """Give the client as it was, whatever an earlier test has left."""
    if faults(cluster.client):
        cluster.client.run("rm -f /etc/consul.d/web.json /etc/dnsmasq.d/own.conf; systemctl unmask dnsmasq")
        configure(cluster.client, f"RETRY_JOIN={cluster.server.address()}\n{GOSSIP}")
        cluster.client.run(f"systemctl restart dnsmasq; {FORGET}")
        wait_until_well(cluster.client)
    return cluster.client


def faults(host: Host) -> dict[str, dict[str, str]]:
    """Return the links that are not ok; Docker is not on these hosts."""
    return {name: item for name, item in links(host).items() if item["state"] != "ok" and name != "docker"}


def wait_until_well(host: Host) -> None:
    """Wait until every link is ok."""
    try:
        host.wait_until(lambda: not faults(host), SECONDS)
    except AssertionError:
        pytest.fail(f"{host.name} is not well: {faults(host)}", pytrace=False)


def follow(host: Host, line: Mapping[str, str], values: Mapping[str, str]) -> None:
    """Do what a line of `check` asks for, with what it names; ``values`` are those that the reader knows."""
    text, remedy = line["text"], line["remedy"]
    if found := SET.search(remedy):
        # A word in upper case stands for what the reader knows.
        value = values[found["key"]] if found["value"].isupper() else found["value"]
        host.run([NAME, "set", f"{found['key']}={value}"])
    elif found := re.search(r"did you mean (\w+)\?\), then: (.+)", remedy):
        file, number = text.split(":")[:2]
        host.run(f"sed -i '{number}s/^[^=]*/{found[1]}/' {file}; {found[2]}")
    elif remedy.startswith("fix that file"):
        host.run(["rm", re.findall(r"/etc/[^:]+", text)[0]])
    elif remedy.startswith("fix or remove that line"):
        number, file = re.findall(r"line (\d+) of (\S+)", text)[0]
        host.run(f"sed -i {number}d {file}")
    else:
        host.run(remedy.partition("; ")[0])


@pytest.mark.parametrize("name", FAULTS)
def test_the_remedy_of_check_repairs_a_client(cluster: Cluster, client: Host, upstream: Upstream, name: str) -> None:
    fault, server = FAULTS[name], cluster.server
    nobody = f"{server.address().rpartition('.')[0]}.250"
    client.run(fault.damage.replace("SERVER", server.name).replace("NOBODY", nobody), check=False)
    lines: list[dict[str, str]] = []

    def is_named() -> bool:
        # An agent that has just started is not asked whether it has joined.
        lines.append(links(client).get(fault.item, {"text": "", "remedy": ""}))
        return fault.text in lines[-1]["text"]

    client.wait_until(is_named, SECONDS, what=f"{fault.item}: {fault.text}")
    print(f"{lines[-1]['text']}\n-> {lines[-1]['remedy']}")
    assert lines[-1]["remedy"]
    values = {
        "RETRY_JOIN": server.address(),
        "NODE_NAME": "another",
        "GOSSIP_KEY_FILE": f"{FOLDER}/gossip.key",
        "UPSTREAMS": upstream.address,
    }
    follow(client, lines[-1], values)
    wait_until_well(client)
