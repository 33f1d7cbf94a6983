"""Real clients give the same results with the package as with plain Consul, except what the level of access refuses."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.clients.consul_cli import CLI, USAGE
from tests.clients.discovery import HAPROXY
from tests.clients.hosts import LOCATIONS
from tests.clients.steps import outcomes
from tests.clients.table import CLIENTS, INIT, PLAIN, SETUPS, expected
from tests.support.packages import NAME

# The first test may have to download the clients and to make the images.
pytestmark = [pytest.mark.long, pytest.mark.timeout(1200), pytest.mark.needs("micromamba")]


def test_the_control_has_no_package(setups):
    host = setups.locations[PLAIN]["host"].host
    assert host.run(["dpkg-query", "--status", NAME], check=False).returncode == 1


def test_debians_haproxy_has_the_documented_version(setups):
    """The other clients are pinned."""
    assert setups.locations[PLAIN]["host"].host.output("haproxy -v").startswith(f"HAProxy version {HAPROXY.version}.")


@pytest.mark.parametrize("where", LOCATIONS)
@pytest.mark.parametrize(
    "client",
    [*CLIENTS, pytest.param(USAGE, id="consul-usage", marks=pytest.mark.needs_consul("operator usage instances"))],
    ids=lambda client: client.name.lower().replace(" ", "-"),
)
def test_a_client_works_as_with_plain_consul(setups, client, where):
    # The four hosts run the client at the same time, because it mostly waits.
    with ThreadPoolExecutor() as pool:
        found = list(pool.map(lambda setup: differences(setups, client, setup, where), SETUPS))
    assert not any(found), "\n".join(line for lines in found for line in lines)


def test_cron_gets_roots_rights_from_env(setups):
    found = differences(setups, CLI, INIT, "cron")
    assert not found, "\n".join(found)


def differences(setups, client, setup, where):
    results = outcomes(client, setups.locations[setup][where])
    return [
        f"{setup}, step {step!r}: should be {wanted!r}, is: {results[step]}"
        for step, wanted in expected(client, setup, where).items()
        if results[step] != wanted
    ]
