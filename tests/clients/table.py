"""All clients, in the order in which they run and in which docs/dev/testing.md lists them."""

from tests.clients.consul_cli import CLI
from tests.clients.discovery import HAPROXY, PROMETHEUS, TRAEFIK
from tests.clients.py_consul import PY_CONSUL
from tests.clients.steps import BLOCKED, DENIED, WORKS
from tests.clients.storage import TERRAFORM, VAULT

# The CLI comes last, because `consul rtt` waits for agents that have run for a while.
CLIENTS = (VAULT, TERRAFORM, TRAEFIK, PROMETHEUS, HAPROXY, PY_CONSUL, CLI)
PLAIN, INIT, DEFAULT, FULL = SETUPS = ("plain", "init", "default", "full")


def expected(client, setup, where):
    """Return the outcome of each step of a client. Only in a cluster of `init` does it depend on the location."""
    lacks_token = setup == INIT and (where == "container" or not client.reads_token_file)

    def of(step):
        if setup == DEFAULT and step.is_blocked:
            return BLOCKED
        return DENIED if lacks_token and step.needs_token else WORKS

    return {step.name: of(step) for step in client.steps}
