"""Read the configuration that the administrator gave Consul: the command line of its unit, and the files that it names.

Values of this package are left out. Files are read in Consul's order and merged as Consul merges them, so that each
value is known with the file and line, or the flag, that sets it. Nothing here needs a running Consul, and nothing is
written.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterator
from typing import Any, NamedTuple

from host_program.consul.config import flags as agent_flags
from host_program.consul.config.flags import Flag
from host_program.consul.config.hcl import Document, HclError, read_document
from host_program.settings import RUN, Host
from host_program.system import unit_files
from host_program.system.files import open_regular
from host_program.system.output import shorten
from host_program.system.unit_files import UnitFile

PACKAGED_UNIT = "consul.service"
DIRECTORY = "/etc/consul.d"
# The directories whose files are rendered by this package.
OURS = (f"{RUN}/", "/usr/share/consul-docker-host/")
# A program that listens at one of these listens at every address.
EVERYWHERE = {"0.0.0.0", "::", "[::]"}  # noqa: S104 - nothing is bound
LOOPBACK = "127.0.0.1"
# The keys of the addresses at which other hosts reach Consul.
OWN_ADDRESSES = ("bind_addr", "advertise_addr", "advertise_addr_wan", "serf_lan", "serf_wan")
# The layer below the administrator's files, and the one above them.
BELOW, ABOVE = LAYERS = f"{RUN}/base.d", f"{RUN}/consul.d"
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
SECRET = re.compile(r"(^|\.)encrypt$|(^|_|\.)(token|secret|password)s?($|_(?!ttl$)|\.)|(key_id|_key)$")
# Cloud auto-join takes credentials as words of an address: provider=aws secret_access_key=...
WORD = re.compile(r"\b(\w+)=(\S+)")
CREDENTIAL = re.compile("secret|key|token|password|credential", re.IGNORECASE)
# What the name of a word of cloud auto-join has although its value is public.
PUBLIC_WORDS = {"tag_key", "label_key", "credentials_file"}
SHELLS = {"sh", "bash", "dash", "ash", "ksh", "zsh"}
# Their "consul agent" is an image with its argument, and reads no file of this host.
ENGINES = {"docker", "podman", "nerdctl", "ctr", "rkt", "snap", "systemd-nspawn", "chroot", "lxc-attach"}
# The commands to which the generator adds our directories: it sees them as they are written in the unit.
EXTENDABLE = re.compile(r"[-:+!|]*(/\S*/env ([A-Za-z_]+=\S* )*)?(/?\S*/)?consul\s+agent(\s|$)")
# A command with one of these characters needs a shell to be understood.
SHELL_SYNTAX = re.compile(r"[;&|<>`$(){}*?\[\]~#]")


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


class CommandLine(NamedTuple):
    """The command line of Consul's unit, without this package's own arguments.

    ``place`` is the file and line of its ExecStart. ``argv`` begins with Consul's program, without what runs it, such
    as env. ``directory`` is its working directory. ``problem`` is why the line is not understood: ``argv`` is then the
    whole line, and no argument of it is known. ``limit`` is why the generator does not add our directories to the line;
    empty if it does.
    """

    unit: str
    place: str
    argv: tuple[str, ...]
    directory: str = "/"
    problem: str = ""
    limit: str = ""

    @property
    def flags(self) -> list[Flag]:
        """The flags of `consul agent`."""
        return [] if self.problem else agent_flags.parse(self.argv[2:])

    @property
    def shown(self) -> str:
        """The line for people, without secrets; words such as secret_access_key=... are hidden as in a file."""
        return str(without_secrets("", agent_flags.shown(self.argv)))


class AgentConfig(NamedTuple):
    """The administrator's configuration of Consul: its command line, files, and values by their dotted keys."""

    command: CommandLine | None
    files: tuple[str, ...]
    values: dict[str, Value]
    faults: tuple[Fault, ...]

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


def command_line(host: Host, *, with_ours: bool = False) -> CommandLine | None:
    """Return the command line of Consul's unit; None if there is no unit, or the administrator masked it.

    Drop-ins of this package and its arguments are left out, unless ``with_ours``.
    """
    name = host.built_in.consul_unit
    if name != PACKAGED_UNIT:
        # The script of our own unit starts a container with the administrator's directory between ours.
        below, above = ([f"-config-dir={each}"] if with_ours else [] for each in (BELOW, ABOVE))
        argv = ("consul", "agent", *below, f"-config-dir={DIRECTORY}", *above)
        return CommandLine(name, f"/usr/lib/systemd/system/{name}", argv)
    unit = unit_files.load(host, name, with_ours=with_ours)
    if unit is None or unit.is_masked:
        return None
    return command_line_of(host, unit, with_ours=with_ours)


def command_line_of(host: Host, unit: UnitFile, *, with_ours: bool = False) -> CommandLine | None:
    """Return the command line of any unit; None if it starts nothing."""
    commands = unit.all("ExecStart")
    if not commands:
        return None
    entry = commands[-1]
    specifiers = unit_files.specifiers_of(unit.name)
    words = unit_files.command_words(entry.value, unit_files.environment_of(host, unit), specifiers)
    directory = unit_files.expand_specifiers(unit.last("WorkingDirectory").lstrip("-"), specifiers)
    directory = directory if directory.startswith("/") else "/"
    argv = _find_agent(words)
    if argv is None:
        reason = _why_not(words)
        return CommandLine(unit.name, entry.place, tuple(words), directory, reason, limit=reason)
    if not with_ours:
        argv = list(_without_ours(argv))
    limit = "" if EXTENDABLE.match(entry.value) else _why_not(words)
    return CommandLine(unit.name, entry.place, tuple(argv), directory, limit=limit)


def _find_agent(words: list[str]) -> list[str] | None:
    """Return the words from Consul's program on; None if the line does not run `consul agent` itself."""
    for at, word in enumerate(words[:-1]):
        if os.path.basename(word) in ENGINES:
            return None
        if os.path.basename(word) == "consul" and words[at + 1] == "agent":
            return words[at:]
    if len(words) > 2 and os.path.basename(words[0]) in SHELLS and re.fullmatch(r"-[a-z]*c", words[1]):
        return _find_in_shell(words[2])
    return None


def _find_in_shell(text: str) -> list[str] | None:
    """Return the words of a command for a shell, if it is a plain one."""
    if SHELL_SYNTAX.search(text):
        return None
    try:
        words = shlex.split(text)
    except ValueError:
        return None
    return _find_agent(words) if words and os.path.basename(words[0]) not in SHELLS else None


def _why_not(words: list[str]) -> str:
    program = words[0] if words else "nothing"
    if os.path.basename(program) in SHELLS:
        return f"runs a command of {program}"
    if os.path.basename(program) == "consul":
        return "has the arguments of consul in a variable"
    return f"runs {program}, not consul agent itself"


def _without_ours(argv: list[str]) -> Iterator[str]:
    """Yield the words without our own -config-dir arguments."""
    is_skipped = False
    for at, word in enumerate(argv):
        if is_skipped:
            is_skipped = False
            continue
        flag = agent_flags.FLAG.fullmatch(word) if at > 1 else None
        if flag and flag[1] in agent_flags.PATHS:
            value = flag[2] if flag[2] is not None else "".join(argv[at + 1 : at + 2])
            if is_ours(value):
                is_skipped = flag[2] is None
                continue
        yield word


def is_ours(path: str) -> bool:
    """Return whether a path is in a directory that this package renders."""
    return f"{os.path.normpath(path)}/".startswith(OURS)


def read(host: Host) -> AgentConfig:
    """Read the command line and the files of this host's Consul.

    Without a unit, the directory of HashiCorp's package is read, because its unit reads that one.
    """
    return read_command(host, command_line(host))


def read_command(host: Host, command: CommandLine | None) -> AgentConfig:
    """Read the files that a command line names, and its flags."""
    default = CommandLine("", "", ("consul", "agent", *_default_arguments(host)))
    reader = _Reader(host, command or default)
    if command is None or not command.problem:
        reader.read()
    else:
        reader.faults.append(Fault(command.place, command.problem))
    return AgentConfig(command, tuple(reader.files), reader.values, tuple(reader.faults))


def _default_arguments(host: Host) -> list[str]:
    return [f"-config-dir={DIRECTORY}"] if os.path.isdir(host.path(DIRECTORY)) else []


def paths(config: AgentConfig) -> list[str]:
    """Return the files and directories of a configuration, in Consul's order."""
    command = config.command
    if command is None:
        return [DIRECTORY]
    given = [flag.value for flag in command.flags if flag.name in agent_flags.PATHS]
    return [os.path.normpath(os.path.join(command.directory, each)) for each in given]


class _Reader:
    """The values that are merged so far: flags with lists, then the files, then the other flags, as in Consul."""

    def __init__(self, host: Host, command: CommandLine) -> None:
        self.host = host
        self.command = command
        self.files: list[str] = []
        self.values: dict[str, Value] = {}
        self.faults: list[Fault] = []

    def read(self) -> None:
        flags = self.command.flags
        formats = [flag.value for flag in flags if flag.name == "config-format"]
        if any(flag.name == "dev" and flag.value not in agent_flags.FALSE for flag in flags):
            for key, value in agent_flags.DEVELOPMENT.items():
                self._add(key, value, self._name_flag("dev"))
        self._add_flags(flags, are_lists=True)
        for flag in flags:
            if flag.name in agent_flags.PATHS:
                self._read_path(flag.value, formats[-1] if formats else "")
        self._add_flags(flags, are_lists=False)
        for flag in flags:
            if flag.name == "hcl":
                self._read_text(flag.value, self._name_flag("hcl"), is_json=False, has_lines=False)

    def _add_flags(self, flags: list[Flag], *, are_lists: bool) -> None:
        for flag in flags:
            setting = flag.setting
            if setting and isinstance(setting[1], list) is are_lists:
                self._add(*setting, self._name_flag(flag.name))

    def _name_flag(self, name: str) -> str:
        return f"-{name} of {self.command.unit}" if self.command.unit else f"-{name}"

    def _read_path(self, place: str, given: str) -> None:
        place = os.path.normpath(os.path.join(self.command.directory, place))
        path = self.host.path(place)
        try:
            names = sorted(os.listdir(path), key=os.fsencode) if os.path.isdir(path) else None
        except OSError as error:
            self._refuse(place, error)
            return
        if names is None:
            self._read_file(place, given)
        for name in names or ():
            if not os.path.isdir(f"{path}/{name}"):
                self._read_file(f"{place}/{name}", given)

    def _read_file(self, place: str, given: str) -> None:
        language = given or {".hcl": "hcl", ".json": "json"}.get(os.path.splitext(place)[1], "")
        if not language:
            return
        path = self.host.path(place)
        try:
            # Consul's user owns the directory, and may put a pipe into the place of a file.
            with open_regular(path) as file:
                if os.fstat(file.fileno()).st_size > FILE_LIMIT:
                    raise OSError(0, f"is larger than {FILE_LIMIT // 1024 // 1024} MB", path)
                content = file.read(FILE_LIMIT)
            # Consul replaces what is not UTF-8 in JSON.
            text = content.decode("utf-8", "replace" if language == "json" else "strict")
        except OSError as error:
            self._refuse(place, error)
            return
        except UnicodeDecodeError as error:
            self.faults.append(Fault(place, f"is not UTF-8: {error.reason}"))
            return
        self.files.append(place)
        if text.strip():
            self._read_text(text, place, is_json=language == "json")

    def _refuse(self, place: str, error: OSError) -> None:
        reason = "only root and Consul can read it" if isinstance(error, PermissionError) else str(error.strerror)
        self.faults.append(Fault(place, reason))

    def _read_text(self, text: str, place: str, *, is_json: bool, has_lines: bool = True) -> None:
        try:
            # Consul takes the content of a .hcl file for JSON if it begins with a brace.
            document = read_document(text, is_json=is_json or text.lstrip()[:1] == "{")
        except HclError as error:
            self.faults.append(Fault(f"{place}:{error.line}" if has_lines else place, shorten(error.reason)))
            return
        if document.comment_line:
            self.faults.append(Fault(f"{place}:{document.comment_line}", "Consul does not accept comments in JSON"))
        if document.comma_line and is_json:
            self.faults.append(Fault(f"{place}:{document.comma_line}", "nothing follows the comma"))
        for key, value, source in self._present_names(_flatten(document, place, has_lines=has_lines)):
            if key in OBJECTS and isinstance(value, list) and len(value) > 1:
                self.faults.append(
                    Fault(source, f"{key} is given {len(value)} times in one file, which Consul refuses")
                )
            self._add(key, value, source)

    def _present_names(self, items: list[tuple[str, Any, str]]) -> Iterator[tuple[str, Any, str]]:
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


def _flatten(document: Document, place: str, *, has_lines: bool) -> list[tuple[str, Any, str]]:
    """Return the values of a file by their dotted keys, each with its file and line."""
    items: list[tuple[str, Any, str]] = []

    def add(values: dict[str, Any], path: tuple[str, ...], prefix: str) -> None:
        for name, given in values.items():
            key = f"{prefix}{name if prefix.rstrip('.') in FREE else name.lower()}"
            line = document.lines.get((*path, name), 0) or _nearest(document, path)
            is_list = key in LISTS or not isinstance(given, list) or len(given) != 1
            value = given if is_list or not isinstance(given[0], dict) else given[0]
            if isinstance(value, dict) and key not in JOINED and key not in LISTS:
                add(value, (*path, name), f"{key}.")
            else:
                items.append((key, value, f"{place}:{line}" if has_lines else place))

    add(document.values, (), "")
    return items


def _nearest(document: Document, path: tuple[str, ...]) -> int:
    """Return the line of the nearest key above a path that has one, because keys within lists have none."""
    for length in range(len(path), 0, -1):
        if path[:length] in document.lines:
            return document.lines[path[:length]]
    return 1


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
