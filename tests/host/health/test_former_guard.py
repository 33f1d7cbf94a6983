"""`check` names what an upgrade has left open, and warns only if the cluster's address is public."""

import json
from unittest.mock import MagicMock

import pytest

from host_program.firewall.metadata import Metadata
from host_program.firewall.port_facts import PortFacts
from host_program.health.checks import guard
from host_program.health.probes.network import Guard
from host_program.settings import load_host


def risks(host, **found):
    probed = Guard(has_nft=True, is_current=True, refused=(), **found)
    *former, rules = guard.check(MagicMock(host=load_host(str(host.root)), guard=probed))
    assert rules.state == "ok"
    return [(each.state, f"{each.text} {each.remedy}".strip()) for each in former]


@pytest.mark.parametrize(("address", "wanted"), [("10.0.0.5", "ok"), ("203.0.113.5", "warn")])
def test_a_former_port_is_named_with_its_remedy(host, address, wanted):
    ports = [["db", "tcp", "5432", "80"], ["db", "tcp", "6379", "80"]]
    host.write("var/lib/consul-docker-host/shop.ports", json.dumps(ports))
    host.write("var/lib/consul-docker-host/shop.restricted", json.dumps(ports[1:]))
    ((state, text),) = risks(host, ports=PortFacts(entrances=(("eth0", address),), former=(("ip", "tcp", "5432"),)))
    assert state == wanted
    assert "(shop: port 5432 of db)" in text
    assert text.endswith("set FORMER_PORTS=closed")
    assert risks(host, ports=PortFacts(entrances=(("eth0", address),))) == []


def test_a_network_that_keeps_the_metadata_service_is_named_with_its_remedy(host):
    ((state, text),) = risks(host, metadata=Metadata(is_metadata_closed=True, kept_networks=(("shop", "br-1"),)))
    assert state == "ok"
    assert "on shop " in text
    assert text.endswith("set CLOUD_METADATA=closed")
    assert risks(host, metadata=Metadata(is_metadata_closed=True)) == []
