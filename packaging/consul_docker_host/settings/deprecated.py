"""Accept the settings of earlier versions: translate a key or a value, and warn about keys without an effect."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import warn
from consul_docker_host.settings.model import Registrator
from consul_docker_host.settings.positions import find_lines
from consul_docker_host.settings.sources import Source, default_of, merge

ACCESS = {"containers": "open", "host": "read"}
IMAGE_ONLY = ("image", "resync", "ttl", "ttl_refresh", "deregister")


def translate(source: Source) -> Source:
    """Return the source with consul.access in place of consul.write_access."""
    value = default_of(source.tables, ("consul", "write_access"))
    if value is None:
        return source
    where = _position(source, "consul", "write_access")
    access = ACCESS.get(str(value).lower())
    if not access:
        hint = 'write consul.access = "open" for containers, or "read" for host'
        raise BuildError(f"{where}: {value!r} is neither containers nor host", hint=hint)
    consul = {key: each for key, each in source.tables["consul"].items() if key != "write_access"}
    if str(consul.setdefault("access", access)).lower() != access:
        reason = f"{value!r} contradicts consul.access = {consul['access']!r}"
        raise BuildError(f"{where}: {reason}", hint="remove consul.write_access")
    warn(f'{where}: is deprecated; use consul.access = "{access}"')
    return replace(source, tables={**source.tables, "consul": consul})


def translate_empty_selection(merged: dict[str, Any], own: Sequence[Source]) -> dict[str, Any]:
    """Return the tables with "none" for a user's own empty docker.applications, which selects no application."""
    key = ("docker", "applications")
    sources = [source for source in own if default_of(source.tables, key) is not None]
    if not (sources and merged.get("applications") and default_of(merged, key) == []):
        return merged
    warn(f'{_position(sources[-1], *key)}: [] selects no application; write ["none"], or remove the key')
    return merge(merged, {"docker": {"applications": ["none"]}})


def warn_without_effect(registrator: Registrator, defaults: Source, own: Sequence[Source]) -> None:
    """Warn about each changed key that only Registrator's image reads, if the built-in registrar runs instead."""
    if not registrator.enabled or registrator.engine != "native":
        return
    for key in IMAGE_ONLY:
        sources = [source for source in own if key in source.tables.get("registrator", {})]
        if sources and getattr(registrator, key) != defaults.tables["registrator"][key]:
            where = _position(sources[-1], "registrator", key)
            warn(f'{where}: has no effect on the built-in registrar; remove it, or set registrator.engine = "image"')


def _position(source: Source, *key: str) -> str:
    line = find_lines(source.text).get(key)
    return f"{source.name}{f':{line}' if line else ''}: {'.'.join(key)}"
