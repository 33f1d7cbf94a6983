"""Say which key of the inventory stands for a host setting that a host has complained about."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pyinfra_deploy.inventory.data import NOT_SET, SECRETS, SETTINGS, Hosts
from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.risks import grouped, listed

# The inventory's key of each host setting.
NAMES = {key: name for name, key in {**SETTINGS, **SECRETS}.items()}
# A host names a setting before its value or its fault. "(ACL)" is only the kind of an error.
NAMED = re.compile(r"\b([A-Z][A-Z_]+)[=:]")


def lines_of_deploy(outcomes: Sequence[Outcome], hosts: Hosts) -> Iterator[str]:
    """Yield a line for each key that is named in the fault or in a warning of a host."""
    texts = {each.host: [each.reason, *(f"{one.text} {one.remedy}" for one in each.warnings)] for each in outcomes}
    return _lines({host: "\n".join(parts) for host, parts in texts.items()}, hosts)


def lines_of_status(rows: Sequence[Mapping[str, Any]], hosts: Hosts) -> Iterator[str]:
    """Yield the same for the hosts of a status."""
    texts = {row["host"]: [row["reason"], *(each["text"] for each in row["warnings"])] for row in rows}
    return _lines({host: "\n".join(parts) for host, parts in texts.items()}, hosts)


def _lines(texts: Mapping[str, str], hosts: Hosts) -> Iterator[str]:
    named = ((key, host) for host, text in texts.items() for key in dict.fromkeys(NAMED.findall(text)) if key in NAMES)
    for key, names in grouped((key, host) for key, host in named if hosts[host].get(NAMES[key], "") not in NOT_SET):
        yield (
            f"{listed(names)}: the inventory sets {key} by {NAMES[key]};"
            " correct it there, because a deploy overwrites the host's value"
        )
