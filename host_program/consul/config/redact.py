"""Hide the secrets in values of Consul's configuration."""

from __future__ import annotations

import re
from typing import Any

SECRET = re.compile(r"(^|\.)encrypt$|(^|_|\.)(token|secret|password)s?($|_(?!ttl$)|\.)|(key_id|_key)$")
# Cloud auto-join takes credentials as words of an address: provider=aws secret_access_key=...
WORD = re.compile(r"\b(\w+)=(\S+)")
CREDENTIAL = re.compile("secret|key|token|password|credential", re.IGNORECASE)
# What the name of a word of cloud auto-join has although its value is public.
PUBLIC_WORDS = {"tag_key", "label_key", "credentials_file"}


def is_secret(key: str) -> bool:
    """Return whether the value of a key must not be shown."""
    return SECRET.search(key) is not None


def without_secrets(key: str, value: Any) -> Any:
    """Return the value of a key for people, without secrets."""
    if is_secret(key):
        return "(hidden)"
    if isinstance(value, str):
        return WORD.sub(
            lambda match: (
                f"{match[1]}=(hidden)" if CREDENTIAL.search(match[1]) and match[1] not in PUBLIC_WORDS else match[0]
            ),
            value,
        )
    if isinstance(value, list):
        return [without_secrets(key, each) for each in value]
    if isinstance(value, dict):
        return {name: without_secrets(f"{key}.{name}", each) for name, each in value.items()}
    return value
