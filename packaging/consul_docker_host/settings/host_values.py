"""Validate the host settings of ``--host KEY=VALUE`` as a host does, and write them as its settings file."""

from __future__ import annotations

import difflib
import re
from collections.abc import Mapping, Sequence

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.settings import values
from consul_docker_host.settings.host_keys import HostKey, read_host_keys
from pyinfra_deploy.sources import host_module


def host_values(pairs: Sequence[str], address: str) -> dict[str, str]:
    """Return the values by key; ``address`` is the link's. One BuildError has all mistakes.

    A key for a list collects its values; of another key, the last value counts.
    """
    found: dict[str, str] = {}
    mistakes = Mistakes()
    for pair in pairs:
        with mistakes.collected():
            name, equals, value = (part.strip() for part in pair.partition("="))
            if not equals or not name:
                raise BuildError(f"--host {pair}: is not KEY=VALUE", hint="write it as --host DATACENTER=eu-1")
            key = _key(name)
            # The host's file may have the value in quotes.
            value = re.sub(r"""\A(["'])(.*)\1\Z""", r"\2", value)
            earlier = found.get(key.name, "") if key.separator else ""
            try:
                found[key.name] = _normalised(key, key.separator.join(filter(None, (earlier, value))), address)
            except ValueError as error:
                raise BuildError(f"--host {name}: {error}", hint=key.explanation) from None
    mistakes.refuse()
    return found


def settings_text(found: Mapping[str, str]) -> str:
    """Return the lines of /etc/default/consul-docker-host."""
    format_line = host_module("settings.parser").format_line
    return "".join(f"{format_line(name, value)}\n" for name, value in found.items())


def _key(name: str) -> HostKey:
    keys = {key.name: key for key in read_host_keys()}
    if name.upper() in keys:
        return keys[name.upper()]
    near = [key.name for key in keys.values() if key.setting == name]
    near += difflib.get_close_matches(name.upper().replace("-", "_"), keys, n=1)
    # The value is not shown: it may be a secret.
    hint = f"did you mean {near[0]}?" if near else f"the keys are {', '.join(keys)}"
    raise BuildError(f"--host {name}: unknown key", hint=hint)


def _normalised(key: HostKey, value: str, address: str) -> str:
    rules = host_module("settings.values")
    value = str(rules.normalise(rules.Key(key.kind, key.required, key.choices), value, [address, "127.0.0.1", "::1"]))
    # User data is not secret, so it must not have a cloud's password.
    for entry in value.split(";") if key.kind == "join" else ():
        if "provider=" in entry:
            values.join_address(entry)
    return value
