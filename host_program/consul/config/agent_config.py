"""Read the configuration that the administrator gave Consul: the flags of its unit, and the files that they name.

Values of this package are left out. Files are read in Consul's order and merged as Consul merges them, so that each
value is known with the file and line, or the flag, that sets it. Nothing here needs a running Consul, and nothing is
written.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from host_program import state
from host_program.consul.config import flags
from host_program.consul.config.hcl import HclError, read_document
from host_program.consul.config.unit import (
    DIRECTORY,
    CommandLine,
    ConsulUnit,
    read_unit,
)
from host_program.settings import Host
from host_program.system.files import open_regular
from host_program.system.output import shorten

# The layer below the administrator's files, and the one above them.
BELOW, ABOVE = LAYERS = state.CONSUL_BELOW, state.CONSUL_ABOVE
# A program that listens at one of these listens at every address.
EVERYWHERE = {"0.0.0.0", "::", "[::]"}  # noqa: S104 - nothing is bound
LOOPBACK = "127.0.0.1"
# The keys of the addresses at which other hosts reach Consul.
OWN_ADDRESSES = ("bind_addr", "advertise_addr", "advertise_addr_wan", "serf_lan", "serf_wan")
FILE_LIMIT = 4 * 1024 * 1024
# Consul joins lists of several files; of every other value the last one counts.
LISTS = {
    "auto_config.authorization.static.bound_audiences",
    "auto_config.dns_sans",
    "auto_config.ip_sans",
    "auto_config.server_addresses",
    "auto_encrypt.dns_san",
    "auto_encrypt.ip_san",
    "checks",
    "config_entries.bootstrap",
    "http_config.allow_write_http_from",
    "http_config.block_endpoints",
    "primary_gateways",
    "recursors",
    "retry_join",
    "retry_join_wan",
    "segments",
    "serf_lan_allowed_cidrs",
    "serf_wan_allowed_cidrs",
    "services",
    "telemetry.prefix_filter",
    "ui_config.metrics_proxy.add_headers",
    "ui_config.metrics_proxy.path_allowlist",
    "watches",
}
# In these objects the administrator chooses the keys, whose case therefore matters.
FREE = ("node_meta", "dns_config.service_ttl", "http_config.response_headers", "ui_config.dashboard_url_templates")
# Consul refuses two blocks of these names in one file.
OBJECTS = {"acl", "addresses", "auto_config", "auto_encrypt", "autopilot", "connect", "dns_config", "gossip_lan"}
OBJECTS |= {"gossip_wan", "http_config", "limits", "node_meta", "performance", "ports", "telemetry", "tls"}
OBJECTS |= {"ui_config", "unix_sockets"}
# Former names of keys. The present name counts if a file has both.
FORMER = {
    "acl_agent_master_token": "acl.tokens.agent_recovery",
    "acl_agent_token": "acl.tokens.agent",
    "acl_datacenter": "primary_datacenter",
    "acl_default_policy": "acl.default_policy",
    "acl_down_policy": "acl.down_policy",
    "acl_enable_key_list_policy": "acl.enable_key_list_policy",
    "acl_master_token": "acl.tokens.initial_management",
    "acl_replication_token": "acl.tokens.replication",
    "acl_token": "acl.tokens.default",
    "acl_ttl": "acl.token_ttl",
    "acl.tokens.agent_master": "acl.tokens.agent_recovery",
    "acl.tokens.master": "acl.tokens.initial_management",
    "ca_file": "tls.defaults.ca_file",
    "ca_path": "tls.defaults.ca_path",
    "cert_file": "tls.defaults.cert_file",
    "enable_acl_replication": "acl.enable_token_replication",
    "key_file": "tls.defaults.key_file",
    "non_voting_server": "read_replica",
    "tls_cipher_suites": "tls.defaults.tls_cipher_suites",
    "tls_min_version": "tls.defaults.tls_min_version",
    "ui": "ui_config.enabled",
    "ui_content_path": "ui_config.content_path",
    "ui_dir": "ui_config.dir",
    "verify_incoming": "tls.defaults.verify_incoming",
    "verify_incoming_https": "tls.https.verify_incoming",
    "verify_incoming_rpc": "tls.internal_rpc.verify_incoming",
    "verify_outgoing": "tls.defaults.verify_outgoing",
    "verify_server_hostname": "tls.internal_rpc.verify_server_hostname",
}
# Keys whose values are added to the list of another key.
JOINED = {"check": "checks", "service": "services", "start_join": "retry_join", "start_join_wan": "retry_join_wan"}


class Value(NamedTuple):
    """A value of Consul's configuration, and the places that set it; a list may come from several."""

    value: Any
    sources: tuple[str, ...]

    @property
    def source(self) -> str:
        """The places in one text, such as "/etc/consul.d/site.hcl:12" or "-client of consul.service"."""
        return ", ".join(self.sources)


class Fault(NamedTuple):
    """A file, or a line of a unit, that cannot be understood."""

    place: str
    reason: str

    def __str__(self) -> str:
        return f"{self.place}: {self.reason}"


class Parsed(NamedTuple):
    """The content of one file: its keys, each with its value and source, and what Consul would refuse."""

    items: tuple[tuple[str, Any, str], ...] = ()
    faults: tuple[Fault, ...] = ()
    is_readable: bool = True


class AgentConfig(NamedTuple):
    """The administrator's configuration of Consul: its command line, files, and values by their dotted keys.

    ``unit`` and ``parsed`` keep what was read, so that nobody reads it again.
    """

    command: CommandLine | None
    files: tuple[str, ...]
    values: dict[str, Value]
    faults: tuple[Fault, ...]
    unit: ConsulUnit = ConsulUnit()
    parsed: Mapping[str, Parsed] = {}

    @property
    def given(self) -> dict[str, Any]:
        """The values without their sources."""
        return {key: value.value for key, value in self.values.items()}

    def get(self, key: str, default: Any = None) -> Any:
        """Return the value of a key."""
        return self.values[key].value if key in self.values else default

    def text(self, key: str, default: str = "") -> str:
        """Return the value of a key if it is a string."""
        value = self.get(key)
        return value if isinstance(value, str) else default

    def number(self, key: str, default: int) -> int:
        """Return the value of a key if it is a whole number."""
        value = self.get(key)
        return int(value) if isinstance(value, (int, float)) and not isinstance(value, bool) else default

    def texts(self, key: str) -> list[str]:
        """Return the strings in the list of a key."""
        value = self.get(key)
        return [each for each in value if isinstance(each, str)] if isinstance(value, list) else []

    def has(self, key: str) -> bool:
        """Return whether a key, or any key below it, has a value."""
        return key in self.values or any(each.startswith(f"{key}.") for each in self.values)

    def source(self, key: str) -> str:
        """Return where a key is set; empty if it is not."""
        return self.values[key].source if key in self.values else ""


def read(host: Host) -> AgentConfig:
    """Read the command line and the files of this host's Consul.

    Without a unit, the directory of HashiCorp's package is read, because its unit reads that one.
    """
    unit = read_unit(host)
    return read_command(host, unit.command)._replace(unit=unit)


def read_command(
    host: Host,
    command: CommandLine | None,
    parsed: Mapping[str, Parsed] | None = None,
    planned: Mapping[str, bytes] | None = None,
) -> AgentConfig:
    """Read a command line's flags, and its files unless they are ``parsed``; ``planned`` files replace our layers."""
    usual = [f"-config-dir={DIRECTORY}"] if command is None and os.path.isdir(host.path(DIRECTORY)) else []
    reader = _Reader(host, command or CommandLine("", "", ("consul", "agent", *usual)), planned)
    reader.parsed.update(parsed or {})
    if command is None or not command.problem:
        reader.read()
    else:
        reader.faults.append(Fault(command.place, command.problem))
    return AgentConfig(command, tuple(reader.files), reader.values, tuple(reader.faults), parsed=reader.parsed)


def is_unknown(host: Host, theirs: AgentConfig) -> bool:
    """Return whether Consul may run with another configuration: no unit, a fault, or another unit that runs it."""
    return theirs.command is None or bool(theirs.faults) or state.OTHER_AGENT.exists(host)


def values_of(document: dict[str, Any]) -> dict[str, Any]:
    """Return the values of one of the package's documents by their dotted keys."""
    return {key: value for key, value, _ in _present_names(_flatten(document, {}, ""))}


def paths(config: AgentConfig) -> list[str]:
    """Return the files and directories of a configuration, in Consul's order."""
    command = config.command
    if command is None:
        return [DIRECTORY]
    given = [flag.value for flag in command.flags if flag.name in flags.PATHS]
    return [os.path.normpath(os.path.join(command.directory, each)) for each in given]


class _Reader:
    """The values that are merged so far: flags with lists, then the files, then the other flags, as in Consul."""

    def __init__(self, host: Host, command: CommandLine, planned: Mapping[str, bytes] | None) -> None:
        self.host = host
        self.command = command
        self.planned = planned
        self.parsed: dict[str, Parsed] = {}
        self.files: list[str] = []
        self.values: dict[str, Value] = {}
        self.faults: list[Fault] = []

    def read(self) -> None:
        given = self.command.flags
        formats = [flag.value for flag in given if flag.name == "config-format"]
        if flags.is_development(given):
            for key, value in flags.DEVELOPMENT.items():
                self._add(key, value, self._name_flag("dev"))
        self._add_flags(given, are_lists=True)
        for flag in given:
            if flag.name in flags.PATHS:
                self._read_path(flag.value, formats[-1] if formats else "")
        self._add_flags(given, are_lists=False)
        for flag in given:
            if flag.name == "hcl":
                self._merge(_parse(flag.value, self._name_flag("hcl"), is_json=False, has_lines=False))

    def _add_flags(self, given: list[flags.Flag], *, are_lists: bool) -> None:
        for flag in given:
            setting = flag.setting
            if setting and isinstance(setting[1], list) is are_lists:
                self._add(*setting, self._name_flag(flag.name))

    def _name_flag(self, name: str) -> str:
        return f"-{name} of {self.command.unit}" if self.command.unit else f"-{name}"

    def _read_path(self, name: str, language: str) -> None:
        path = os.path.normpath(os.path.join(self.command.directory, name))
        try:
            files = self._files_at(path)
        except OSError as error:
            self._merge(_unreadable(path, error))
            return
        for file in files:
            kind = language or {".hcl": "hcl", ".json": "json"}.get(os.path.splitext(file)[1], "")
            if not kind:
                continue
            if file not in self.parsed:
                self.parsed[file] = self._read_file(file, is_json=kind == "json")
            if self.parsed[file].is_readable:
                self.files.append(file)
            self._merge(self.parsed[file])

    def _files_at(self, path: str) -> list[str]:
        if self.planned is not None and path in LAYERS:
            return sorted(file for file in self.planned if os.path.dirname(file) == path)
        if not os.path.isdir(self.host.path(path)):
            return [path]
        files = (f"{path}/{name}" for name in sorted(os.listdir(self.host.path(path)), key=os.fsencode))
        return [file for file in files if not os.path.isdir(self.host.path(file))]

    def _read_file(self, path: str, *, is_json: bool) -> Parsed:
        try:
            content = self.planned[path] if self.planned and path in self.planned else _content(self.host.path(path))
            # Consul replaces what is not UTF-8 in JSON.
            text = content.decode("utf-8", "replace" if is_json else "strict")
        except OSError as error:
            return _unreadable(path, error)
        except UnicodeDecodeError as error:
            return Parsed(faults=(Fault(path, f"is not UTF-8: {error.reason}"),), is_readable=False)
        return _parse(text, path, is_json=is_json) if text.strip() else Parsed()

    def _merge(self, parsed: Parsed) -> None:
        self.faults += parsed.faults
        for item in parsed.items:
            self._add(*item)

    def _add(self, key: str, value: Any, source: str) -> None:
        if value is None:
            return
        if key in LISTS:
            value = value if isinstance(value, list) else [value]
            before = self.values.get(key, Value([], ()))
            sources = before.sources if source in before.sources else (*before.sources, source)
            self.values[key] = Value([*before.value, *value], sources)
        else:
            # Consul takes a list of one for a single value.
            self.values[key] = Value(value[0] if isinstance(value, list) and len(value) == 1 else value, (source,))


def _content(path: str) -> bytes:
    # Consul's user owns the directory, and may replace a file by a pipe.
    with open_regular(path) as file:
        if os.fstat(file.fileno()).st_size > FILE_LIMIT:
            raise OSError(0, f"is larger than {FILE_LIMIT // 1024 // 1024} MB", path)
        return file.read(FILE_LIMIT)


def _unreadable(path: str, error: OSError) -> Parsed:
    reason = "only root and Consul can read it" if isinstance(error, PermissionError) else str(error.strerror)
    return Parsed(faults=(Fault(path, reason),), is_readable=False)


def _parse(text: str, path: str, *, is_json: bool, has_lines: bool = True) -> Parsed:
    try:
        document = read_document(text, is_json=is_json)
    except HclError as error:
        return Parsed(faults=(Fault(f"{path}:{error.line}" if has_lines else path, shorten(error.reason)),))
    faults = []
    if document.comment_line:
        faults.append(Fault(f"{path}:{document.comment_line}", "Consul does not accept comments in JSON"))
    if document.comma_line and is_json:
        faults.append(Fault(f"{path}:{document.comma_line}", "nothing follows the comma"))
    items = tuple(_present_names(_flatten(document.values, document.lines if has_lines else None, path)))
    for key, value, source in items:
        if key in OBJECTS and isinstance(value, list) and len(value) > 1:
            faults.append(Fault(source, f"{key} is given {len(value)} times in one file, which Consul refuses"))
    return Parsed(items, tuple(faults))


def _present_names(items: list[tuple[str, Any, str]]) -> Iterator[tuple[str, Any, str]]:
    """Yield the items of a file with today's names for former ones."""
    given = {key for key, _, _ in items}
    later = []
    for key, value, source in items:
        if key in FORMER:
            if FORMER[key] not in given:
                yield FORMER[key], value, source
        elif key in JOINED:
            later.append((JOINED[key], value if isinstance(value, list) else [value], source))
        else:
            yield key, value, source
    yield from later


def _flatten(
    document: dict[str, Any], lines: Mapping[tuple[str, ...], int] | None, file: str
) -> list[tuple[str, Any, str]]:
    """Return the values of a file by their dotted keys, each with its file, and its line if there are ``lines``."""
    items: list[tuple[str, Any, str]] = []

    def add(values: dict[str, Any], path: tuple[str, ...], prefix: str, outer_line: int) -> None:
        for name, given in values.items():
            key = f"{prefix}{name if prefix.rstrip('.') in FREE else name.lower()}"
            # Keys within lists have no line of their own.
            line = (lines or {}).get((*path, name)) or outer_line
            is_list = key in LISTS or not isinstance(given, list) or len(given) != 1
            value = given if is_list or not isinstance(given[0], dict) else given[0]
            if isinstance(value, dict) and key not in JOINED and key not in LISTS:
                add(value, (*path, name), f"{key}.", line)
            else:
                items.append((key, value, file if lines is None else f"{file}:{line}"))

    add(document, (), "", 1)
    return items


def put(document: dict[str, Any], key: str, value: object) -> None:
    """Set the value of a dotted key in a nested document; lists that are given one after the other are joined."""
    *parents, name = key.split(".")
    for parent in parents:
        inner = document.setdefault(parent, {})
        if not isinstance(inner, dict):
            return
        document = inner
    before = document.get(name)
    document[name] = [*before, *value] if isinstance(before, list) and isinstance(value, list) else value
