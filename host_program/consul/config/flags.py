"""Know the arguments of `consul agent`: which key of Consul's configuration each flag sets."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, NamedTuple

# For each flag the key that it sets: https://developer.hashicorp.com/consul/docs/reference/cli/command/agent
KEYS = {
    "advertise": "advertise_addr",
    "advertise-wan": "advertise_addr_wan",
    "allow-write-http-from": "http_config.allow_write_http_from",
    "alt-domain": "alt_domain",
    "bind": "bind_addr",
    "bootstrap-expect": "bootstrap_expect",
    "check_output_max_size": "check_output_max_size",
    "client": "client_addr",
    "data-dir": "data_dir",
    "datacenter": "datacenter",
    "default-query-time": "default_query_time",
    "dns-port": "ports.dns",
    "domain": "domain",
    "encrypt": "encrypt",
    "grpc-port": "ports.grpc",
    "grpc-tls-port": "ports.grpc_tls",
    "http-port": "ports.http",
    "https-port": "ports.https",
    "join": "retry_join",
    "join-wan": "retry_join_wan",
    "log-file": "log_file",
    "log-level": "log_level",
    "log-rotate-bytes": "log_rotate_bytes",
    "log-rotate-duration": "log_rotate_duration",
    "log-rotate-max-files": "log_rotate_max_files",
    "max-query-time": "max_query_time",
    "node": "node_name",
    "node-id": "node_id",
    "node-meta": "node_meta",
    "pid-file": "pid_file",
    "primary-gateway": "primary_gateways",
    "protocol": "protocol",
    "raft-protocol": "raft_protocol",
    "recursor": "recursors",
    "retry-interval": "retry_interval",
    "retry-interval-wan": "retry_interval_wan",
    "retry-join": "retry_join",
    "retry-join-wan": "retry_join_wan",
    "retry-max": "retry_max",
    "retry-max-wan": "retry_max_wan",
    "segment": "segment",
    "serf-lan-allowed-cidrs": "serf_lan_allowed_cidrs",
    "serf-lan-bind": "serf_lan",
    "serf-lan-port": "ports.serf_lan",
    "serf-wan-allowed-cidrs": "serf_wan_allowed_cidrs",
    "serf-wan-bind": "serf_wan",
    "serf-wan-port": "ports.serf_wan",
    "server-port": "ports.server",
    "ui-content-path": "ui_config.content_path",
    "ui-dir": "ui_config.dir",
}
SWITCHES = {
    "auto-reload-config": "auto_reload_config",
    "bootstrap": "bootstrap",
    "disable-host-node-id": "disable_host_node_id",
    "disable-keyring-file": "disable_keyring_file",
    "enable-local-script-checks": "enable_local_script_checks",
    "enable-script-checks": "enable_script_checks",
    "log-json": "log_json",
    "non-voting-server": "read_replica",
    "read-replica": "read_replica",
    "rejoin": "rejoin_after_leave",
    "server": "server",
    "syslog": "enable_syslog",
    "ui": "ui_config.enabled",
}
# The flags whose values are a list: those of the files are appended to them.
LISTS = {"allow-write-http-from", "join", "join-wan", "primary-gateway", "recursor", "retry-join", "retry-join-wan"}
LISTS |= {"serf-lan-allowed-cidrs", "serf-wan-allowed-cidrs"}
PATHS = {"config-dir", "config-file"}
# What the flag -dev sets below the files.
DEVELOPMENT = {"server": True, "bind_addr": "127.0.0.1", "ui_config.enabled": True, "ports.grpc": 8502}
# Their values may be, or contain, a secret.
SECRETS = {"encrypt", "hcl"}
FLAG = re.compile(r"--?([^-=][^=]*)(?:=(.*))?", re.DOTALL)
# The same flags within one argument, which is a command for a shell.
IN_COMMAND = re.compile(r"""(\s-(?:encrypt|hcl)(?:=|\s+))('[^']*'|"(?:\\.|[^"\\])*"|\S+)""")
FALSE = {"0", "f", "F", "false", "FALSE", "False"}


class Flag(NamedTuple):
    """An argument: the flag's name and value, as Go's parser of flags reads it."""

    name: str
    value: str

    @property
    def setting(self) -> tuple[str, Any] | None:
        """The key that it sets and its value; None if it sets none."""
        if self.name in SWITCHES:
            return SWITCHES[self.name], self.value not in FALSE
        key = KEYS.get(self.name)
        if key == "node_meta":
            name, _, value = self.value.partition(":")
            return f"node_meta.{name}", value
        if not key:
            return None
        if self.name in LISTS:
            return key, [self.value]
        return key, int(self.value) if re.fullmatch(r"-?\d{1,9}", self.value) and _is_number(key) else self.value


def parse(arguments: Sequence[str]) -> list[Flag]:
    """Return the flags among the arguments; like Consul, stop at the first argument that is none."""
    flags = []
    rest = iter(arguments)
    for argument in rest:
        flag = FLAG.fullmatch(argument)
        if not flag:
            break
        name, value = flag[1], flag[2]
        if value is None:
            value = "true" if name in SWITCHES or name == "dev" else next(rest, "")
        flags.append(Flag(name, value))
    return flags


def is_development(flags: Sequence[Flag]) -> bool:
    """Return whether the flags have -dev, with which the agent keeps all data in memory."""
    return any(flag.name == "dev" and flag.value not in FALSE for flag in flags)


def shown(arguments: Sequence[str]) -> str:
    """Return the arguments for people, without the values that may be secrets."""
    words = []
    is_hidden = False
    for argument in arguments:
        flag = FLAG.fullmatch(argument)
        is_secret = bool(flag) and flag is not None and flag[1] in SECRETS
        if is_hidden:
            words.append("(hidden)")
        elif is_secret and "=" in argument:
            words.append(f"{argument.partition('=')[0]}=(hidden)")
        else:
            words.append(IN_COMMAND.sub(r"\1(hidden)", argument))
        is_hidden = is_secret and "=" not in argument and not is_hidden
    return " ".join(words)


def _is_number(key: str) -> bool:
    return key.startswith("ports.") or key in {"bootstrap_expect", "protocol", "raft_protocol", "retry_max"}
