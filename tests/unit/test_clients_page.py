"""The tables of docs/guides/clients.md are the expectations that tests/clients asserts."""

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.prove.consul_binary import VERSIONS
from tests.clients.consul_cli import CLI
from tests.clients.steps import REFUSED, WORKS
from tests.clients.table import CLIENTS, DEFAULT, SETUPS, expected


def rows_below(head):
    page = (ROOT / "docs/guides/clients.md").read_text(encoding="utf-8")
    (table,) = [block for block in page.split("\n\n") if block.startswith(head)]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines()[2:]]


def cell(outcomes):
    working = list(outcomes.values()).count(WORKS)
    return WORKS if working == len(outcomes) else f"{working} of {len(outcomes)}"


def test_the_page_has_the_result_of_each_client_in_each_set_up():
    head = "| client | plain Consul | default level | `CONSUL_ACCESS=full` | `ACL=deny` with a token |"
    assert rows_below(head) == [
        [
            f"{client.name} {VERSIONS[0] if client is CLI else client.version}",
            *(cell(expected(client, one)) for one in SETUPS),
        ]
        for client in CLIENTS
    ]


def test_the_page_names_exactly_what_the_default_level_refuses():
    refused = {
        client.name: ", ".join(f"`{step}`" for step, outcome in expected(client, DEFAULT).items() if outcome == REFUSED)
        for client in CLIENTS
    }
    shown = [row[:2] for row in rows_below("| client | refused |")]
    assert shown == [[name, steps] for name, steps in refused.items() if steps]


def test_no_step_hides_another_of_the_same_name():
    for client in CLIENTS:
        assert len(expected(client, DEFAULT)) == len(client.steps), client.name
