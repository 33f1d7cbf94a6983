"""Scenario: a package of a user's own settings keeps its promises, at its own address, ports and names."""

import json
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.testbed.distributions import Distribution, Family
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.support.containers.namespace import CONTAINER, IN_IT
from tests.support.containers.upstream import Upstream
from tests.support.flavour import DEFAULTS_PATH, cluster_of_one, flavoured
from tests.support.packages import ADDRESS, DIG, NAME, READY_SECONDS, Installer

pytestmark = [
    pytest.mark.runs_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long_also_on("debian-12", "rpm-12", "rpm-13"),
]


@dataclass(frozen=True, slots=True, kw_only=True)
class Flavour:
    """An installed package's built-in values, as its own program reads them."""

    host: Host
    values: dict[str, Any]

    def __getitem__(self, name: str) -> Any:
        return self.values[name]

    def built_in(self, key: str) -> str:
        """Return the built-in value of a key of the host's file."""
        return str(self.values["keys"][key]["value"])


@pytest.fixture(scope="module")
def flavour(
    lab: Lab,
    ready: str,
    upstream: Upstream,
    distribution: Distribution,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[Flavour]:
    """Give a host with the package, as a cluster of one; what only a site has, such as tokens, is left out."""
    folder = tmp_path_factory.mktemp("site") / "checkout"
    package = flavoured(folder, "rpm" if distribution.family is Family.RPM else "deb")
    with lab.host(ready, name="flavour", resolv_conf=upstream.resolv_conf) as host:
        # As on a new host, where dnsmasq comes with the package; test_existing_names has those where it ran before.
        host.run("systemctl disable --now dnsmasq")
        Installer(package=package, family=distribution.family).install(host)
        values = json.loads(host.file(DEFAULTS_PATH).text)
        installed = Flavour(host=host, values=values)
        if key := installed.built_in("GOSSIP_KEY_FILE"):
            host.run(f"mkdir -p {os.path.dirname(key)} && umask 077 && consul keygen >{key}")  # noqa: PTH120
        text = "".join(f"{name}={value}\n" for name, value in cluster_of_one(values).items())
        host.put(f"/etc/default/{NAME}", text)
        host.run([NAME, "apply"])
        leader = f"curl -sf --max-time 2 http://{values['address']}:{values['http_port']}/v1/status/leader | grep -q :"
        host.wait_until(leader, READY_SECONDS, what="the cluster of one has a leader")
        yield installed


def test_the_address_is_on_its_interface(flavour: Flavour) -> None:
    assert f" {flavour['address']}/32 " in flavour.host.output(f"ip -4 -o address show dev {flavour['interface']}")


def test_consul_has_the_settings_and_its_ports(flavour: Flavour) -> None:
    agent = json.loads(
        flavour.host.output(f"curl -sf http://{flavour['address']}:{flavour['http_port']}/v1/agent/self")
    )
    assert agent["Config"]["Datacenter"] == flavour.built_in("DATACENTER")
    ports = {agent["DebugConfig"][name] for name in ("ServerPort", "SerfPortLAN", "SerfPortWAN")}
    assert ports == {int(port) for port in flavour["cluster_ports"].split()}


def test_names_of_its_domain_are_answered(flavour: Flavour) -> None:
    name, address = f"consul.service.{flavour['domain']}", flavour.host.address()
    for asked in (f"@{flavour['address']}", f"@{flavour['address']} -p {flavour['dns_port']}", ""):
        flavour.host.wait_until(f"{DIG} {name} {asked} | grep -qFx {address}", READY_SECONDS, what=f"{name} {asked}")
    assert flavour.host.output(f"getent hosts {name}").split()[0] == address


def test_a_container_finds_all_at_the_address(flavour: Flavour) -> None:
    if not flavour["environment"]:
        pytest.skip("environment.enabled = false")
    flavour.host.run("set -e\n" + CONTAINER.replace(ADDRESS, str(flavour["address"])))
    asked = f"{IN_IT} sh -c 'curl -sf http://$CONSUL_HTTP_ADDR/v1/status/leader'"
    assert flavour.host.address() in flavour.host.output(asked)
    name = f"consul.service.{flavour['domain']}"
    assert flavour.host.output(f"{IN_IT} {DIG} {name}") == flavour.host.address()


def test_the_guard_protects_this_address(flavour: Flavour) -> None:
    if not flavour["guard"]:
        pytest.skip("guard.enabled = false")
    assert str(flavour["address"]) in flavour.host.output("nft list table ip consul_docker_host")


def test_the_check_finds_nothing_wrong(flavour: Flavour) -> None:
    report = json.loads(flavour.host.run(f"{NAME} check --json", check=False).stdout)
    assert report["ok"] is True, report
    assert {item["name"] for item in report["links"] if item["state"] != "ok"} <= {"docker", "registrator"}, report


def test_a_removal_takes_the_address_and_the_names_away(
    flavour: Flavour, package: Path, distribution: Distribution
) -> None:
    Installer(package=package, family=distribution.family).remove(flavour.host)
    assert str(flavour["address"]) not in flavour.host.output("ip -4 -o address; cat /etc/resolv.conf")
    assert flavour.host.run("nft list table ip consul_docker_host", check=False).returncode != 0
