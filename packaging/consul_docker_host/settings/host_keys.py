"""The keys of /etc/default/consul-docker-host: their table, and the values of ``--host KEY=VALUE``.

The values are validated as a host does it.
"""

import difflib
import functools
import operator
import re
from collections.abc import Mapping, Sequence
from typing import Literal

from pydantic import BaseModel, ConfigDict, TypeAdapter

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.settings import join_tokens, values
from consul_docker_host.settings.host_fields import read_tables
from consul_docker_host.settings.model import SELECTIONS, Settings
lazy from host_program.settings import parser, protections
lazy from host_program.settings import values as rules

Kind = Literal[
    "address",
    "interface",
    "servers",
    "listen",
    "join",
    "datacenter",
    "node-name",
    "image",
    "bridges",
    "prefixes",
    "applications",
    "count",
    "choice",
    "text",
    "path",
    "gossip-key-file",
    "certificate-file",
    "private-key-file",
    "token-file",
]


class HostKey(BaseModel):
    """One key of the host's settings file."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    name: str
    setting: str
    kind: Kind
    required: bool = False
    choices: tuple[str, ...] = ()
    separator: str = ""
    comment: str = ""
    meaning: str = ""

    @property
    def explanation(self) -> str:
        """What the key does, for pages that explain each key by itself."""
        return " ".join((self.meaning or self.comment).split())

    def built_in(self, settings: Settings) -> str:
        """Return the settings' value in the notation of the host's file."""
        value = operator.attrgetter(self.setting)(settings)
        return self.separator.join(value) if self.separator else str(value)

    def line(self, value: str) -> str:
        """Return the key's line of the host's file; a value that may contain spaces is quoted."""
        if value and self.name.endswith("_COMMAND"):
            return parser.format_line(self.name, value)
        return f'{self.name}="{value}"' if self.separator else f"{self.name}={value}"

    def rule(self) -> str:
        """Return the rule for the host's scripts: the key's kind, whether it must have a value, and its choices."""
        return " ".join((self.kind, "required" if self.required else "optional", *self.choices))


@functools.cache
def read_host_keys() -> tuple[HostKey, ...]:
    """Return the table's keys, in its order."""
    return TypeAdapter(tuple[HostKey, ...]).validate_python(read_tables("host-keys.toml")["keys"])


def read_kinds() -> dict[Kind, str]:
    """Return what a value of each kind is, in words."""
    return TypeAdapter(dict[Kind, str]).validate_python(read_tables("host-keys.toml")["kinds"])


def host_values(pairs: Sequence[str], address: str) -> dict[str, str]:
    """Return the values by key; ``address`` is the link's. One BuildError has all mistakes.

    A key for a list collects its values; of another key, the last value counts.
    """
    found: dict[str, str] = {}
    mistakes = Mistakes()
    for pair in pairs:
        with mistakes.collected():
            name, equals, value = (part.strip() for part in pair.partition("="))
            if join_tokens.TOKEN.search(pair):
                place = "--host" if join_tokens.TOKEN.search(name) else f"--host {name}"
                raise BuildError(f"{place}: {join_tokens.REFUSAL}", hint="use JOIN_TOKEN_FILE or JOIN_TOKEN_COMMAND")
            if not equals or not name:
                raise BuildError(f"--host {pair}: is not KEY=VALUE", hint="write it as --host DATACENTER=eu-1")
            key = _key(name)
            # The host's file may have the value in quotes. In a command they may belong to its first and last word.
            quoted = re.fullmatch(r"""(["'])(.*)\1""", value)
            if quoted and not (key.kind == "text" and quoted[1] in quoted[2]):
                value = quoted[2]
            earlier = found.get(key.name, "") if key.separator else ""
            try:
                found[key.name] = _normalised(key, key.separator.join(filter(None, (earlier, value))), address)
            except ValueError as error:
                raise BuildError(f"--host {name}: {error}", hint=key.explanation) from None
    mistakes.refuse()
    return found


def refuse_join_conflicts(found: Mapping[str, str], settings: Settings) -> None:
    """Raise BuildError if a host with these values over the package's could not join by its token."""
    keys = {key.setting.removeprefix("consul."): key for key in read_host_keys()}
    merged = {field: found.get(key.name, key.built_in(settings)) for field, key in keys.items()}
    # A host refuses a line for such a key even if it is empty, unless the token has the same role.
    lines = [field for field in join_tokens.DECIDED if keys[field].name in found and field != "role"]
    merged |= dict.fromkeys(lines, "a line")
    mistakes = Mistakes()
    for field, source in join_tokens.find_conflicts(merged):
        name, token = keys[field].name, keys[source].name
        place = f"--host {name}" if name in found else f"consul.{field}"
        other = f"remove --host {token}" if token in found else f"add --host {token}="
        mistakes.add(f"{place}: cannot be combined with {token}, whose token decides it", hint=f"remove it, or {other}")
    mistakes.refuse()


def refuse_keyless_cluster(found: Mapping[str, str], settings: Settings) -> None:
    """Raise BuildError if a host with these values over the package's is to have a cluster, but would admit nobody."""
    values = {key.name: key.built_in(settings) for key in read_host_keys()} | dict(found)
    has_key = any(values[name] for name in ("GOSSIP_KEY_FILE", "JOIN_TOKEN_FILE", "JOIN_TOKEN_COMMAND"))
    if (values["ROLE"] == "server" or values["RETRY_JOIN"]) and not has_key and values["OPEN_GOSSIP"] != "yes":
        raise BuildError(
            "--host: a server, or a host with RETRY_JOIN, needs a gossip key",
            hint="add --host GOSSIP_KEY_FILE=FILE, or --host OPEN_GOSSIP=yes, which lets anybody join who reaches it",
        )


def refuse_unknown_applications(found: Mapping[str, str], settings: Settings) -> None:
    """Raise BuildError if APPLICATIONS names one that the package does not have."""
    known = [*(each.name for each in settings.applications), *SELECTIONS]
    if unknown := [name for name in found.get("APPLICATIONS", "").split() if name not in known]:
        raise BuildError(
            f"--host APPLICATIONS: the package has no {', '.join(unknown)}", hint=f"use {', '.join(known)}"
        )


def settings_text(found: Mapping[str, str]) -> str:
    """Return the lines of /etc/default/consul-docker-host."""
    return "".join(f"{parser.format_line(name, value)}\n" for name, value in found.items())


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
    value = str(rules.normalise(rules.Key(key.kind, key.required, key.choices), value, [address, "127.0.0.1", "::1"]))
    # User data is not secret, so it must not have a cloud's password.
    for entry in value.split(";") if key.kind == "join" else ():
        if "provider=" in entry:
            values.join_address(entry)
    line = parser.format_line(key.name, value)
    names = [each.name for each in read_host_keys()]
    if parser.parse_line(line).value != value or protections.embedded_key(line, names):
        raise ValueError("cannot be quoted for the host's settings file; put the command into a script, and name that")
    return value
