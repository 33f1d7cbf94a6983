"""Recognise a wrong line of the settings file that was meant to protect Consul.

Ignoring such a line would start Consul without its gossip key, TLS, ACLs or access level, or at a public address.
"""

from __future__ import annotations

import re
from collections.abc import Collection

KEYS = ("GOSSIP_KEY_FILE", "CA_FILE", "CERT_FILE", "KEY_FILE", "ACL", "CONSUL_ACCESS", "HOST_INTERFACE")
WORD = "[A-Z][A-Z_]*"
# Other names that people give these keys.
SYNONYMS = {
    "GOSSIP_KEY_FILE": "GOSSIP|ENCRYPT",
    "CA_FILE": "(^|_)CA(_|$)",
    "KEY_FILE": "(TLS|SSL|PRIVATE)_KEY",
    "CERT_FILE": "CERT|(^|_)(TLS|SSL)",
    "ACL": "(^|_)ACLS?(_|$)",
    "CONSUL_ACCESS": "ACCESS(_LEVEL)?$",
}
# Admits one wrong letter in CA_FILE, but not CONSUL_ARGS for CONSUL_ACCESS.
SIMILARITY = 0.8


def embedded_key(text: str, known: Collection[str]) -> str:
    """Return a key that is assigned in the middle of a line without its comment, as after a missing line end; else ''.

    Only a protecting key counts after a space as well, because the registrar has options such as -tags ROLE=web.
    """
    rest = text.partition("=")[2]
    if "=" not in rest:
        return ""
    unquoted = re.sub("\"[^\"]*\"|'[^']*'", "0", rest)
    found = re.search(f"({'|'.join(KEYS)})=", unquoted) or re.search(f"[a-z0-9]({'|'.join(known)})=", unquoted)
    return found[1] if found else ""


def swallowed_key(comment: str, known: Collection[str]) -> str:
    """Return a key that was appended to a comment without a line end; else ''."""
    found = "=" in comment and re.search(r'(?:[a-z0-9]\.?|^#[A-Z_]+=(?:"")?)([A-Z_]+)=', comment)
    return found[1] if found and found[1] in known else ""


def intended_key(line: str, known: Collection[str]) -> str:
    """Return the protecting key that a wrong line was probably meant to set; else ''."""
    import difflib  # noqa: PLC0415 - only a mistake needs it

    # A comment behind an invisible character.
    if re.match("[^!-~]*[#;]", line):
        return ""
    before, _, after = re.sub(r"[-.]", "_", line.upper()).partition("=" if "=" in line else "/")
    words = re.findall(WORD, before)
    # Other words may stand before the name, such as "declare", or it may have spaces in it.
    for name in (*words[-1:], "_".join(words), *words[:1]):
        nearest = difflib.get_close_matches(name, known, n=1, cutoff=SIMILARITY)
        if nearest:
            return nearest[0] if nearest[0] in KEYS else ""
    # The name ACL is too short to be similar to anything.
    if re.findall(WORD, after)[:1] == ["DENY"]:
        return "ACL"
    name = "_".join(words) if "=" in line else "".join(words[:1])
    return next((key for key, pattern in SYNONYMS.items() if re.search(pattern, name)), "")
