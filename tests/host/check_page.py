"""docs/reference/check.md: what the check reports for each fault of the tests, as it really prints it.

A test compares its fault's row; with --rewrite-golden it writes the row.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping

from consul_docker_host.core.locks import Lock
from consul_docker_host.core.workspace import ROOT, write_text
from devtools.docs.markdown import page, plain, table
from host_program.health.checks import CHECKS
from tests.host.faults import Fault

PAGE = ROOT / "docs" / "reference" / "check.md"
REWRITE = "./inv test.unit --args='tests/host/health/test_checks.py --rewrite-golden'"
HEADS = ["if", "state", "it prints, with the remedy"]
INTRODUCTION = """\
`consul-docker-host check` prints those of these items that apply to the host, in this order. Find the item, then the
message. In the examples, Consul has the address 10.0.0.5, the upstream DNS server is 10.0.0.2, and a container is
named `web`.

| state | means | exit code |
| --- | --- | --- |
| ok | the item works | 0 |
| warn | it works with a fault, or could not be checked | 1 |
| starting, stopping | Consul is not ready yet, or leaves its cluster | 1 |
| broken | it does not work | 2 |

The worst item determines the exit code; 3 means that no check could run."""


def row_of(name: str, line: Mapping[str, str]) -> str:
    """Return a fault's row of the page."""
    cells = [plain(name), line["state"], f"{printed(line['text'])}<br>-> {printed(line['remedy'])}"]
    return table(HEADS, [cells]).splitlines()[-1]


def printed(text: str) -> str:
    """Return what a program prints so that a page shows all of it, also the backticks of a template of Consul."""
    return plain(text).replace("`", "\\`")


def assert_documented(name: str, line: Mapping[str, str], faults: Mapping[str, Fault], *, rewrite: bool) -> None:
    """Fail unless the page has what the check printed for a fault, or write it there."""
    row = row_of(name, line)
    if rewrite:
        with Lock(PAGE.parent, busy="another test is writing the page", seconds=60):
            rows = PAGE.read_text(encoding="utf-8").splitlines() if PAGE.is_file() else []
            write_text(PAGE, text_of(faults, [*rows, row]))
    assert row in PAGE.read_text(encoding="utf-8").splitlines(), f"the page has another text: {REWRITE}"


def text_of(faults: Mapping[str, Fault], rows: list[str]) -> str:
    """Return the page with those rows that belong to a fault; of several for one fault, the last."""
    known = {row.split(" | ")[0]: row for row in rows if row.startswith("| ")}
    parts = [INTRODUCTION]
    for item, check in CHECKS.items():
        parts += [f"## {item}", purpose(check.__module__)]
        firsts = [row_of(name, EMPTY).split(" | ")[0] for name, fault in faults.items() if fault.item == item]
        if own := [known[first] for first in firsts if first in known]:
            parts.append("\n".join([*table(HEADS, []).splitlines(), *own]))
    return page("What check reports", "tests/host/faults*.py", *parts, command=REWRITE)


EMPTY = {"state": "", "text": "", "remedy": ""}


def purpose(module: str) -> str:
    """Return the sentence of an item's module behind its name, such as "Consul's HTTP API at our address."."""
    source = ROOT / "files/usr/lib/consul-docker-host" / f"{module.replace('.', '/')}.py"
    text = (ast.get_docstring(ast.parse(source.read_text(encoding="utf-8"))) or "").splitlines()[0]
    rest = text.partition('"')[2].partition('"')[2].lstrip(":, ")
    return plain(rest[0].upper() + rest[1:])
