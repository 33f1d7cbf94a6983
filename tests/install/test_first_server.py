"""Scenario: what a host defined before `init` gets into the new cluster without waiting for Consul's next full sync."""

import pytest

from tests.install.init_kit import kill
from tests.support import members
from tests.support.packages import DIG, NAME

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13")]


def test_a_service_of_a_file_resolves_after_init(lab, settled, upstream):
    with members.fresh_hosts(lab, settled, upstream, "first") as (host,):
        host.put("/etc/consul.d/own.hcl", 'service {\n  name = "own"\n  port = 22\n}\n')
        # Consul 1.14 registers the services of files with the default token.
        host.run([NAME, "set", "CONSUL_ACCESS=open"], seconds=members.SECONDS)
        # A busy host creates its tokens after the agent's first sync.
        kill(host, "manage, 'call'", "init")
        host.wait_until("journalctl -u consul | grep 'Service registration blocked by ACLs'", 60)
        said = members.init(host).output
        assert "ACLs keep" not in said
        host.wait_until(f'[ "$({DIG} own.service.consul)" = {host.address()} ]', 10)
        assert members.findings(host) == []
        assert '"changes": []' in host.output(f"{NAME} plan --json")
