"""Decide the settings of Consul's DNS."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def for_existing_agent(built_in: Mapping[str, Any]) -> dict[str, Any]:
    """Return the part of the package's agent.json that a pre-existing Consul gets."""
    return {"dns_config": built_in.get("dns_config", {})}
