"""All clients, in the order in which they run and in which docs/guides/clients.md lists them."""

from tests.clients.consul_cli import CLI
from tests.clients.discovery import HAPROXY, PROMETHEUS, TRAEFIK
from tests.clients.py_consul import PY_CONSUL
from tests.clients.storage import TERRAFORM, VAULT

# The CLI comes last, because `consul rtt` waits for agents that have run for a while.
CLIENTS = (VAULT, TERRAFORM, TRAEFIK, PROMETHEUS, HAPROXY, PY_CONSUL, CLI)
PLAIN, DEFAULT, FULL, ACL = SETUPS = ("plain", "default", "full", "acl")


def expected(client, setup):
    """Return the outcome of each step of a client, the same on the host and in a container."""
    return client.expected(is_default_level=setup == DEFAULT)
