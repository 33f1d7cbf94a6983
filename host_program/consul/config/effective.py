"""Read the effective configuration of Consul: the administrator's, and this package's below and above it.

This is what Consul reads at its next start. Each value is known with where it comes from: built in, a line of the
settings file, a file of the administrator, or a flag of the unit.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from host_program.consul.config import agent_config
from host_program.consul.config.agent_config import ABOVE, AgentConfig, Value
from host_program.consul.config.redact import without_secrets
from host_program.consul.config.unit import CommandLine, is_ours
from host_program.settings import Host

BUILT_IN = "built in"
# Consul's own values, where nothing sets them.
DEFAULTS: dict[str, Any] = {
    "bind_addr": "0.0.0.0",  # noqa: S104 - nothing is bound
    "client_addr": "127.0.0.1",
    "datacenter": "dc1",
    "domain": "consul",
    "ports.dns": 8600,
    "ports.http": 8500,
    "ports.https": -1,
    "ports.serf_lan": 8301,
    "ports.serf_wan": 8302,
    "ports.server": 8300,
    "server": False,
}
# The key of the settings file behind each value of the layer above the administrator's files.
KEYS = {
    "acl.tokens.agent": "AGENT_TOKEN_FILE",
    "acl.tokens.config_file_service_registration": "SERVICES_TOKEN_FILE",
    "acl.tokens.dns": "DNS_TOKEN_FILE",
    "acl.tokens.initial_management": "MANAGEMENT_TOKEN_FILE",
    "acl": "ACL",
    "advertise_addr": "HOST_IP",
    "advertise_reconnect_timeout": "DISPOSABLE",
    "bind_addr": "HOST_IP",
    "bootstrap": "BOOTSTRAP_EXPECT",
    "bootstrap_expect": "BOOTSTRAP_EXPECT",
    "datacenter": "DATACENTER",
    "disable_keyring_file": "GOSSIP_KEY_FILE",
    "encrypt": "GOSSIP_KEY_FILE",
    "http_config": "CONSUL_ACCESS",
    "node_name": "NODE_NAME",
    "ports.http": "CONSUL_ACCESS",
    "retry_join": "RETRY_JOIN",
    "server": "ROLE",
    "tls.defaults.ca_file": "CA_FILE",
    "tls.defaults.cert_file": "CERT_FILE",
    "tls": "KEY_FILE",
}
# The parts of go-sockaddr's templates that yield our address, and that leave it out: see consul/rendering/layers.py.
OURS = re.compile(r"\{\{ GetAllInterfaces \| include \"address\" \"\^([0-9.\[\]]+)\$\"[^}]*\}\}")
EXCLUDED = re.compile(r"\(GetAllInterfaces \| exclude \"address\" \"\^[0-9.\[\]]+\$\"\)")
# The values that hold both the administrator's addresses and ours.
UNIONS = ("client_addr", "addresses.http", "addresses.dns")


class Effective(NamedTuple):
    """The effective configuration, and the administrator's part of it.

    ``has_ours`` is whether Consul's command line has our directories, so that the settings file has an effect on it.
    """

    config: AgentConfig
    theirs: AgentConfig
    has_ours: bool

    def get(self, key: str) -> Any:
        """Return the value of a key; where nothing sets it, Consul's own."""
        return self.config.get(key, DEFAULTS.get(key))

    def place(self, key: str) -> str:
        """Return a key with its value and its source, such as "ports.http = -1 in /etc/consul.d/site.hcl:7"."""
        return assignment(key, self.config.values[key]) if key in self.config.values else ""


def read(host: Host) -> Effective:
    """Read the files and arguments with which Consul starts next."""
    return extend(host, agent_config.read(host))


def extend(host: Host, theirs: AgentConfig, planned: Mapping[str, bytes] | None = None) -> Effective:
    """Add the package's layers to the administrator's configuration: the files that exist, or the ``planned`` ones."""
    command = theirs.unit.extended
    full = agent_config.read_command(host, command, theirs.parsed, planned)
    values = {key: value._replace(sources=_sources(host, theirs, key, value)) for key, value in full.values.items()}
    faults = tuple(fault for fault in full.faults if not is_ours(fault.place))
    return Effective(theirs._replace(values=values, faults=faults), theirs, command is not None and reads_ours(command))


def reads_ours(command: CommandLine) -> bool:
    """Return whether a command line has the directory with this host's settings."""
    return any(flag.name == "config-dir" and os.path.normpath(flag.value) == ABOVE for flag in command.flags)


def _sources(host: Host, theirs: AgentConfig, key: str, value: Value) -> tuple[str, ...]:
    return tuple(dict.fromkeys(each for source in value.sources for each in _translate(host, theirs, key, source)))


def _translate(host: Host, theirs: AgentConfig, key: str, source: str) -> list[str]:
    """Return the origin of what stands in one of our files; another source is returned as it is."""
    if not is_ours(source.rpartition(":")[0]):
        return [source]
    if not source.startswith(f"{ABOVE}/"):
        return [BUILT_IN]
    name = settings_key(key)
    if name in host.lines:
        return [host.source(name)]
    if key in theirs.values and key in agent_config.OWN_ADDRESSES:
        return [theirs.source(key)]
    return [theirs.source(key), BUILT_IN] if key in UNIONS and key in theirs.values else [BUILT_IN]


def settings_key(key: str) -> str:
    """Return the key of the settings file that sets a key of Consul; empty if none does."""
    while key:
        if key in KEYS:
            return KEYS[key]
        key = key.rpartition(".")[0]
    return ""


def assignment(key: str, value: Value) -> str:
    """Return a value for people, with its key and its source, but without secrets."""
    shown = shown_value(without_secrets(key, value.value))
    flag = re.match(r"(--?\S+) of (\S+)", value.source)
    return f"{flag[1]} {shown} in {flag[2]}" if flag else f"{key} = {shown} in {value.source}"


def shown_value(value: Any) -> str:
    """Return a value as it is written in a file of Consul."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, list):
        return f"[{', '.join(shown_value(each) for each in value)}]"
    return f'"{readable(value)}"' if isinstance(value, str) else str(value)


def readable(text: str) -> str:
    """Return addresses for people: ours in place of the template that yields it, and their own templates as written."""
    return EXCLUDED.sub("GetAllInterfaces", OURS.sub(lambda match: match[1].replace("[.]", "."), text))
