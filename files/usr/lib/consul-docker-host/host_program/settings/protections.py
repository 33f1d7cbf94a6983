"""Recognise a wrong line of the settings file that was meant to protect Consul.

Ignoring such a line would start Consul without its gossip key, TLS, ACLs or access level.
"""

from __future__ import annotations

import re
from collections.abc import Collection

KEYS = ("GOSSIP_KEY_FILE", "CA_FILE", "CERT_FILE", "KEY_FILE", "ACL", "CONSUL_ACCESS")
ASSIGNMENT = rf"({'|'.join(KEYS)})="
WORD = re.compile("[A-Z][A-Z_]*")
# Also behind a byte order mark.
COMMENT = re.compile("[^!-~]*[#;]")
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


def embedded_key(line: str) -> str:
    """Return a protecting key that is assigned in the middle of a line, as after a missing line end; else ''."""
    # Editors show what follows a carriage return as a line of its own.
    found = re.search(rf"\r[ \t]*{ASSIGNMENT}", line)
    if not found and not COMMENT.match(line):
        unquoted = re.sub("\"[^\"]*\"|'[^']*'", "", line.partition("=")[2])
        found = re.search(ASSIGNMENT, unquoted.partition(" #")[0])
    return found[1] if found else ""


def intended_key(line: str, known: Collection[str]) -> str:
    """Return the protecting key that a wrong line was probably meant to set; else ''."""
    import difflib  # noqa: PLC0415 - only a mistake needs it

    if COMMENT.match(line):
        return ""
    before, _, after = re.sub(r"[-.]", "_", line.upper()).partition("=" if "=" in line else "/")
    words = WORD.findall(before)
    # Other words may stand before the name, such as "export", or it may have spaces in it.
    for name in (*words[-1:], "_".join(words), *words[:1]):
        nearest = difflib.get_close_matches(name, known, n=1, cutoff=SIMILARITY)
        if nearest:
            return nearest[0] if nearest[0] in KEYS else ""
    # The name ACL is too short to be similar to anything.
    if WORD.findall(after)[:1] == ["DENY"]:
        return "ACL"
    name = "_".join(words) if "=" in line else "".join(words[:1])
    return next((key for key, pattern in SYNONYMS.items() if re.search(pattern, name)), "")
