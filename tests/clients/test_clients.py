"""Real clients give the same results with the package as with plain Consul, except what the default level refuses."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.clients.discovery import HAPROXY
from tests.clients.hosts import LOCATIONS
from tests.clients.steps import outcomes
from tests.clients.table import ACL, CLIENTS, PLAIN, SETUPS, expected
from tests.support.packages import NAME

# The first test may have to download the clients and to make the images.
pytestmark = pytest.mark.timeout(1200)


def test_the_control_has_no_package(setups):
    host = setups.locations[PLAIN]["host"].host
    assert host.run(["dpkg-query", "--status", NAME], check=False).returncode == 1


def test_debians_haproxy_has_the_documented_version(setups):
    """The other clients are pinned."""
    assert setups.locations[PLAIN]["host"].host.output("haproxy -v").startswith(f"HAProxy version {HAPROXY.version}.")


@pytest.mark.parametrize("where", LOCATIONS)
def test_acls_deny_a_client_without_the_token(setups, where):
    result = setups.locations[ACL][where].run("CONSUL_HTTP_TOKEN= consul kv put anonymous 1", "/root")
    assert "403 (Permission denied: anonymous token lacks permission 'key:write'" in result.stderr


@pytest.mark.parametrize("where", LOCATIONS)
@pytest.mark.parametrize("client", CLIENTS, ids=lambda client: client.name.lower().replace(" ", "-"))
def test_a_client_works_as_with_plain_consul(setups, client, where):
    # The four hosts run the client at the same time, because it mostly waits.
    with ThreadPoolExecutor() as pool:
        found = list(pool.map(lambda setup: outcomes(client, setups.locations[setup][where]), SETUPS))
    differences = [
        f"{setup}, step {step!r}: should be {wanted!r}, is: {results[step]}"
        for setup, results in zip(SETUPS, found, strict=True)
        for step, wanted in expected(client, setup).items()
        if results[step] != wanted
    ]
    assert not differences, "\n".join(differences)
