"""The supported series of Consul, and every difference between them that matters to this package.

Rendering, `check`, the builder and the tests read this table. The builder loads the module, so it imports no other.
"""

from __future__ import annotations

import re
from typing import NamedTuple

Series = tuple[int, int]

SERIES: tuple[Series, ...] = (*((1, minor) for minor in range(14, 23)), (2, 0), (2, 1))
OLDEST, NEWEST = SERIES[0], SERIES[-1]


class Difference(NamedTuple):
    """Something that Consul has from ``since`` on and before ``until``, and what happens on a host without it."""

    kind: str
    since: Series
    without: str = ""
    until: Series | None = None


GRPC_TLS = "addresses.grpc_tls"
SERVICES_TOKEN = "acl.tokens.config_file_service_registration"  # noqa: S105 - the name of a key
DNS_TOKEN = "acl.tokens.dns"  # noqa: S105 - the name of a key
BOOTSTRAP_SECRET = "BootstrapSecret"  # noqa: S105 - the name of a field
TRANSFER_LEADER = "/v1/operator/raft/transfer-leader"
EARLY_ANONYMOUS = "early anonymous token"
GATES_RIGHT = "operator:read"

DIFFERENCES = {
    GRPC_TLS: Difference("key", (1, 14)),
    SERVICES_TOKEN: Difference("key", (1, 15), "this Consul registers the services of files with the default token"),
    DNS_TOKEN: Difference("key", (1, 17), "this Consul answers DNS queries with the default token"),
    "server_rejoin_age_max": Difference("key", (1, 15)),
    "start_join that retries": Difference("behaviour", (1, 15), "Consul exits if start_join reaches nobody"),
    BOOTSTRAP_SECRET: Difference("field", (1, 15), "/v1/acl/bootstrap chooses the first token itself"),
    EARLY_ANONYMOUS: Difference("behaviour", (1, 15), "a server with ACLs refuses all until the leader has them"),
    GATES_RIGHT: Difference("right", (2, 1), "cannot read the feature gates, and logs that every 5 s"),
    TRANSFER_LEADER: Difference("endpoint", (1, 15), "a leader that restarts or leaves causes an election"),
    "/v1/acl/rules/translate": Difference("endpoint", OLDEST, until=(1, 15)),
    "/v1/acl/rules/translate/": Difference("endpoint", OLDEST, until=(1, 15)),
    "/v1/operator/usage": Difference("endpoint", (1, 15)),
    "/v1/agent/version": Difference("endpoint", (1, 16)),
    "/v1/internal/service-virtual-ip": Difference("endpoint", (1, 16)),
    "/v1/acl/templated-policies": Difference("endpoint", (1, 17)),
    "/v1/acl/templated-policy/name/": Difference("endpoint", (1, 17)),
    "/v1/acl/templated-policy/preview/": Difference("endpoint", (1, 17)),
    "/v1/exported-services": Difference("endpoint", (1, 18)),
    "/v1/imported-services": Difference("endpoint", (1, 22)),
    "/v1/operator/utilization": Difference("endpoint", (1, 22)),
    "/v1/agent/metrics/certificates": Difference("endpoint", (2, 0)),
    "/v1/internal/rpc/methods": Difference("endpoint", (2, 0)),
    "/v1/operator/feature/": Difference("endpoint", (2, 1)),
    "/v1/operator/features": Difference("endpoint", (2, 1)),
    "operator raft transfer-leader": Difference("subcommand", (1, 15)),
    "operator usage instances": Difference("subcommand", (1, 15)),
    "services export": Difference("subcommand", (1, 16)),
    "snapshot decode": Difference("subcommand", (1, 19)),
    "operator feature": Difference("subcommand", (2, 1)),
}


def series_of(version: str) -> Series | None:
    """Return the series of a version such as "2.0", "1.22.7" or "Consul v1.14.11+ent"; None if it names none."""
    match = re.search(r"(?:^|\sv|^v)(\d{1,4})\.(\d{1,4})(?!\d)", version)
    return (int(match[1]), int(match[2])) if match else None


def shown(series: tuple[int, ...]) -> str:
    """Return a series as people write it."""
    return ".".join(map(str, series))


def has(version: str, name: str) -> bool:
    """Return whether this version has something; it has all that the table lacks. An unknown version is the newest."""
    series, difference = series_of(version) or NEWEST, DIFFERENCES.get(name)
    return difference is None or (series >= difference.since and not (difference.until and series >= difference.until))


def upgrade_for(name: str) -> str:
    """Return the remedy for a Consul that lacks something."""
    return f"upgrade to Consul {shown(DIFFERENCES[name].since)} or later, which has {name}"


def is_usable(series: Series | None) -> bool:
    """Return whether a series is supported, or is a later one of the newest major version.

    Hosts that install the newest Consul must keep joining on the day on which HashiCorp releases a series.
    """
    return series is not None and (series in SERIES or (series > NEWEST and series[0] == NEWEST[0]))


SUPPORTED = f"{shown(OLDEST)} to {shown(NEWEST)}"
