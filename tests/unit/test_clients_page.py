"""The tables of docs/dev/testing.md are the expectations that tests/clients asserts."""

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul_binary import VERSIONS
from tests.clients.consul_cli import CLI
from tests.clients.steps import BLOCKED, DENIED, WORKS
from tests.clients.table import CLIENTS, DEFAULT, FULL, INIT, PLAIN, expected


def rows_below(head):
    page = (ROOT / "docs/dev/testing.md").read_text()
    (table,) = [block for block in page.split("\n\n") if block.startswith(head)]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines()[2:]]


def cell(outcomes):
    working = list(outcomes.values()).count(WORKS)
    return WORKS if working == len(outcomes) else f"{working} of {len(outcomes)}"


def test_the_page_has_the_result_of_each_client_in_each_set_up():
    head = "| client | plain Consul | `init`: root | `init`: container | no ACLs | no ACLs, `CONSUL_ACCESS=full` |"
    columns = ((PLAIN, "host"), (INIT, "host"), (INIT, "container"), (DEFAULT, "host"), (FULL, "host"))
    assert rows_below(head) == [
        [
            f"{client.name} {VERSIONS[0] if client is CLI else client.version}",
            *(cell(expected(client, *column)) for column in columns),
        ]
        for client in CLIENTS
    ]


@pytest.mark.parametrize(("setup", "refusal"), [(INIT, DENIED), (DEFAULT, BLOCKED)])
def test_the_page_names_exactly_what_is_refused(setup, refusal):
    refused = {
        client.name: [f"`{step}`" for step, each in expected(client, setup, "container").items() if each == refusal]
        for client in CLIENTS
    }
    shown = [row[:2] for row in rows_below(f"| client | {refusal} |")]
    assert shown == [[name, ", ".join(steps)] for name, steps in refused.items() if steps]


def test_no_step_hides_another_of_the_same_name():
    for client in CLIENTS:
        assert len(expected(client, DEFAULT, "host")) == len(client.steps), client.name
