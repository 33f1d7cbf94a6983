"""The rules for hosts that join unattended. Packages, images and user data name a token, and never contain one."""

import re
from collections.abc import Iterator, Mapping

TOKEN = re.compile(r"CDH[0-9]+-(client|server)-[A-Za-z0-9_-]")
REFUSAL = "contains a join token, which is a secret; name a file on the host with it, or a command that fetches it"
SOURCES = ("join_token_file", "join_token_command")
# The keys of [consul] that the cluster decides, each with its value on a host that is in no cluster yet.
DECIDED = {
    "role": "client",
    "acl": "off",
    "open_gossip": "no",
    **{f"{name}_file": "" for name in ("gossip_key", "ca", "cert", "key")},
    **{f"{name}_token_file": "" for name in ("agent", "dns", "services", "management")},
}


def find_conflicts(consul: Mapping[str, object]) -> Iterator[tuple[str, str]]:
    """Yield each key of the table [consul] that contradicts joining by a token, with the key that names the token."""
    sources = [name for name in SOURCES if consul[name]]
    if sources:
        others = (name for name, idle in DECIDED.items() if consul[name] != idle)
        yield from ((name, sources[0]) for name in (*sources[1:], *others))
