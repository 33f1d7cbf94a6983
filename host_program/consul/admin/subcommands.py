"""Know Consul's own commands: the endpoint of each, the agent and token of its options, and the units that run it."""

from __future__ import annotations

import glob
import os
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from host_program.consul import discovery
from host_program.consul.config import endpoints
from host_program.consul.config.effective import Effective
from host_program.consul.config.unit import ENGINES, ConsulUnit
from host_program.settings import Host
from host_program.system import unit_files
from host_program.system.files import read_text
from host_program.system.http import Address, Secure
from host_program.system.sockets import is_local

USAGE = 3
TOKEN_LIMIT = 65536
# The longest key with which a command begins counts. None: it reads only files.
ENDPOINTS: dict[str, str | None] = {
    "acl": "/v1/acl/token",
    "acl bootstrap": "/v1/acl/bootstrap",
    "acl set-agent-token": "/v1/agent/token/",
    "config": "/v1/config/",
    "connect ca": "/v1/connect/ca/configuration",
    "connect expose": "/v1/config/",
    "connect proxy": "/v1/agent/connect/ca/leaf/",
    "force-leave": "/v1/agent/force-leave/",
    "intention": "/v1/connect/intentions/",
    "join": "/v1/agent/join/",
    "keyring": "/v1/operator/keyring",
    "leave": "/v1/agent/leave",
    "monitor": "/v1/agent/monitor",
    "operator autopilot": "/v1/operator/autopilot/configuration",
    "operator autopilot state": "/v1/operator/autopilot/state",
    "operator feature": "/v1/operator/feature/",
    "operator raft list-peers": "/v1/operator/raft/configuration",
    "operator raft remove-peer": "/v1/operator/raft/peer",
    "operator raft transfer-leader": "/v1/operator/raft/transfer-leader",
    "operator usage": "/v1/operator/usage",
    "peering": "/v1/peering/",
    "peering list": "/v1/peerings",
    "reload": "/v1/agent/reload",
    "services export": "/v1/config/",
    "snapshot": "/v1/snapshot",
    "snapshot decode": None,
    "snapshot inspect": None,
}
API_OPTIONS = {"ca-file", "ca-path", "client-cert", "client-key", "http-addr", "tls-server-name", "token", "token-file"}
HELP = {"-h", "-help", "--help"}
OWN_UNITS = "/etc/systemd/system"
EXEC_KEYS = ("ExecStartPre", "ExecStart", "ExecStartPost", "ExecReload", "ExecStop", "ExecStopPost")
# After these words, "consul" is not a command that asks this host's agent directly.
OTHERS = {"consul-docker-host", "ssh", "kubectl", *ENGINES}


def name_of(arguments: Sequence[str]) -> str:
    """Return the key of ENDPOINTS for a command; empty if it has none, or only prints its help."""
    if HELP.intersection(arguments):
        return ""
    names = (" ".join(arguments[:length]) for length in (3, 2, 1))
    return next((name for name in names if name in ENDPOINTS), "")


def is_blocked(arguments: Sequence[str], blocked: Sequence[str]) -> bool:
    """Return whether a command needs an endpoint that begins with one of the blocked paths."""
    endpoint = ENDPOINTS.get(name_of(arguments))
    return endpoint is not None and endpoint.startswith(tuple(blocked))


def option(arguments: Sequence[str], name: str) -> str:
    """Return the last value of an option, which Consul takes with one dash or two, and with or without "="."""
    value = ""
    for at, word in enumerate(arguments):
        flag, has_value, rest = word.partition("=")
        if flag in {f"-{name}", f"--{name}"}:
            value = rest if has_value else "".join(arguments[at + 1 : at + 2])
    return value


def has_only_api_options(words: Sequence[str]) -> bool:
    """Return whether the words are only options that select the agent and the token, with their values."""
    rest = iter(words)
    for word in rest:
        flag, has_value, _ = word.partition("=")
        if not flag.startswith("-") or flag.lstrip("-") not in API_OPTIONS or not (has_value or next(rest, "")):
            return False
    return True


def token(arguments: Sequence[str]) -> str:
    """Return the token that Consul's command would send."""
    if path := option(arguments, "token-file"):
        return read_text(path, TOKEN_LIMIT).strip()
    path = os.environ.get("CONSUL_HTTP_TOKEN_FILE", "")
    inherited = read_text(path, TOKEN_LIMIT).strip() if path else os.environ.get("CONSUL_HTTP_TOKEN", "")
    return option(arguments, "token") or inherited


def is_other_agent(host: Host, effective_config: Effective, address: str) -> bool:
    """Return whether a value of -http-addr or CONSUL_HTTP_ADDR names another agent than this host's."""
    if not address:
        return False
    served = endpoints.apis(host, effective_config)
    if address.startswith("unix://"):
        return not any(address in each.addresses for each in served)
    import socket  # noqa: PLC0415 - see system/sockets.py
    from urllib.parse import urlsplit  # noqa: PLC0415

    try:
        parts = urlsplit(address if "://" in address else f"//{address}")
        if parts.port not in {host.built_in.http_port, *(each.port for each in served)}:
            return True
        found = {str(each[4][0]) for each in socket.getaddrinfo(parts.hostname, None)}
    except (OSError, ValueError):
        return True
    return not any(each == host.built_in.address or is_local(each) for each in found)


def variables(place: Address) -> dict[str, str]:
    """Return the variables with which Consul's command reaches an endpoint."""
    address = discovery.shown(place).removeprefix("http://")
    if not isinstance(place, Secure):
        return {"CONSUL_HTTP_ADDR": address}
    found = {
        "CONSUL_HTTP_ADDR": address,
        "CONSUL_HTTP_SSL": "true",
        # The certificate of auto_encrypt has no CA in a file. api.find has checked the listener's user instead.
        "CONSUL_HTTP_SSL_VERIFY": "" if place.ca_file or place.ca_path else "false",
        # Every certificate of `consul tls cert create` and of auto_encrypt has this name.
        "CONSUL_TLS_SERVER_NAME": "localhost",
        "CONSUL_CACERT": place.ca_file,
        "CONSUL_CAPATH": place.ca_path,
        "CONSUL_CLIENT_CERT": place.cert_file,
        "CONSUL_CLIENT_KEY": place.key_file,
    }
    return {name: value for name, value in found.items() if value}


class UnitLine(NamedTuple):
    """A line of a unit, and the name of Consul's command in it."""

    entry: unit_files.Entry
    command: str


def find_in_units(host: Host, effective_config: Effective, blocked: Sequence[str]) -> Iterator[UnitLine]:
    """Yield the blocked commands of Consul's unit and of the administrator's own units.

    systemd may report such a unit as successful: a failed ExecStop=consul leave stops a server that stays a voter.
    """
    if not blocked:
        return
    paths = sorted(glob.glob(f"{glob.escape(host.path(OWN_UNITS))}/*.service"))
    own = [os.path.basename(path) for path in paths if "consul" in read_text(path, unit_files.LINE_LIMIT)]
    for name in dict.fromkeys((host.built_in.consul_unit, *own)):
        unit = unit_files.load(host, name)
        for entry in (entry for key in EXEC_KEYS for entry in unit.all(key)) if unit else ():
            for arguments in _commands(entry.value):
                address = option(arguments, "http-addr")
                if is_blocked(arguments, blocked) and not is_other_agent(host, effective_config, address):
                    yield UnitLine(entry, name_of(arguments))
                    break


def is_stopped_by_interrupt(host: Host) -> bool:
    """Return whether Consul's unit stops it with SIGINT, for which Consul has another setting than for SIGTERM."""
    return ConsulUnit(unit_files.load(host, host.built_in.consul_unit)).is_stopped_by_interrupt


def _commands(value: str) -> Iterator[list[str]]:
    """Yield the words after each "consul" in a command line, also within the argument of a shell."""
    parts = unit_files.split(value.lstrip(unit_files.PREFIXES))
    words = [word.strip("\"';") for part, _ in parts for word in part.split()]
    for at, word in enumerate(words):
        if os.path.basename(word) in OTHERS:
            return
        if os.path.basename(word) == "consul":
            yield words[at + 1 :]
