"""Members that lack the token of the level "keys", as those of release 0.8.0 do, get it from their upkeep."""

import pytest

from tests.support import members
from tests.support.packages import ADDRESS, DIG, NAME

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13")]

UPKEEP = f"{NAME}-upkeep"
TOKEN = f"{members.DIRECTORY}/keys.token"
DELETE_TOKEN = f"""
consul acl token delete -id $(consul acl token read -self -token-file {TOKEN} -format json | jq -r .AccessorID)
consul acl policy delete -name {NAME}-keys
"""


def rights(host):
    """Return the statuses of a write of a key and of a registration, both without a token."""
    put = f"""curl -s -o /dev/null -w '%{{http_code}}' -X PUT -d '{{"Name": "db"}}' {ADDRESS}:8500/v1"""
    return [host.output(f"{put}/{path}") for path in ("kv/article", "agent/service/register")]


def test_older_members_keep_open_until_keys_is_chosen(lab, settled, upstream):
    with members.fresh_hosts(lab, settled, upstream, "server", "client") as (server, client):
        members.init(server)
        assert rights(server) == ["200", "403"]
        server.run(f"systemctl stop {UPKEEP}.timer {UPKEEP}.service")
        invitation = members.token(server)
        members.as_root(server, f"set -e{DELETE_TOKEN}")
        members.join(client, invitation)
        assert (client.file(TOKEN).exists, rights(client)) == (False, ["200", "200"])
        assert f"upgrade {NAME} on the servers" in client.run([NAME, "check"], check=False).stdout
        server.run(f"rm {TOKEN}; {NAME} apply", seconds=members.SECONDS)
        for host in (server, client):
            host.run(f"systemctl start {UPKEEP}.service", seconds=members.SECONDS)
            assert (host.file(TOKEN).exists, rights(host), members.findings(host)) == (True, ["200", "200"], [])
            assert "can redirect or hide any service" in " ".join(host.run([NAME, "check"], check=False).stdout.split())
        client.run([NAME, "set", "CONSUL_ACCESS=keys"], seconds=members.SECONDS)
        client.wait_until(lambda: rights(client) == ["200", "403"], 60)
        client.wait_until(f"{DIG} consul.service.consul | grep -qFx {server.address()}", 30)
        assert "redirect" not in client.run([NAME, "check"], check=False).stdout
