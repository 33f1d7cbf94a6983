"""Load the settings of this host: the package's built-in values, overridden by /etc/default/consul-docker-host.

Between the two are the values that follow from `init` or `join` (membership.py).

The file is parsed and never executed. A wrong line affects only its own key, unless it was meant to protect Consul
(protections.py). parser.py has the syntax, values.py the rules for the values, and edit.py changes the file.
"""

from __future__ import annotations

import json
import os
from typing import NamedTuple

from host_program import state
from host_program.settings import membership, protections
from host_program.settings.membership import Member
from host_program.settings.parser import Line, decode, parse_line, split_lines
from host_program.settings.values import PORT_LIMIT as PORT_LIMIT
from host_program.settings.values import Key, character_fault, normalise, shown
from host_program.settings.values import is_address as is_address
from host_program.settings.values import is_ipv4 as is_ipv4
from host_program.settings.values import is_ipv6 as is_ipv6
from host_program.system import scripts
from host_program.system.files import open_regular, read_text
from host_program.system.output import Failure

LIBRARY = scripts.LIBRARY
FILE = "/etc/default/consul-docker-host"
APPLY = "consul-docker-host apply"
SET, UNSET = "consul-docker-host set", "consul-docker-host unset"
# The value of a secret's key whose line is wrong; an empty value would mean that Consul uses no secret.
WRONG = "?"
SIZE_LIMIT = 1024 * 1024
# A file with more wrong lines is not a settings file.
PROBLEM_LIMIT = 100


class BuiltIn(NamedTuple):
    """The values of the build, from defaults.json."""

    version: str
    interface: str
    address: str
    http_port: int
    dns_port: int
    cluster_ports: str
    domain: str
    cache_size: int
    consul_unit: str
    docker_dns: str
    environment: bool
    guard: bool
    registrator: bool
    registrator_flags: str
    keys: dict[str, Key]
    docker_dns_if_new: bool = True
    alt_domain: str = ""

    @property
    def secrets(self) -> tuple[str, ...]:
        """The keys that name a file with a secret or a certificate."""
        return tuple(name for name, key in self.keys.items() if key.is_file)


class Problem(NamedTuple):
    """A line of the settings file that cannot be used, or whose file cannot be used; the key is empty if unknown."""

    place: str
    key: str
    reason: str

    def __str__(self) -> str:
        return ": ".join(part for part in self if part)


class Host(NamedTuple):
    """One host: the prefix of every path (empty on a running host), and its settings.

    ``lines`` has the line number of each key that the settings file sets, and NO_LINE for those of the membership.
    ``unprotected`` has each protecting key that only a wrong line tries to set, with that line's problem.
    """

    root: str
    built_in: BuiltIn
    values: dict[str, str]
    problems: tuple[Problem, ...]
    lines: dict[str, int]
    unprotected: tuple[tuple[str, Problem], ...] = ()
    member: Member | None = None

    @property
    def has_join_token(self) -> bool:
        """Whether the settings name a file or a command that has a join token."""
        return bool(self.values["JOIN_TOKEN_FILE"] or self.values["JOIN_TOKEN_COMMAND"])

    @property
    def awaits_join(self) -> bool:
        """Whether the settings name a join token, and the host is no member yet."""
        return self.member is None and self.has_join_token

    @property
    def fixed_address(self) -> str:
        """The address in HOST_IP; empty if that has a network, or nothing."""
        return "" if "/" in self.values["HOST_IP"] else self.values["HOST_IP"]

    @property
    def has_our_acls(self) -> bool:
        """Whether the host is a member, and no line has weakened its ACLs."""
        return self.member is not None and self.values["ACL"] == "deny"

    @property
    def former_access(self) -> str:
        """The former default of CONSUL_ACCESS if this host keeps it (former.py); else empty."""
        if "CONSUL_ACCESS" in self.lines or self.built_in.keys["CONSUL_ACCESS"].value or self.member is None:
            return ""
        # A membership without this token is older than the level "keys", or its servers are.
        is_older = not os.path.exists(self.path(membership.path(membership.KEYS_TOKEN)))
        return "open" if is_older else state.FORMER_CHOICE("CONSUL_ACCESS").read(self).strip()

    def path(self, place: str) -> str:
        """Return the path with the host's prefix."""
        return self.root + place

    def source(self, key: str) -> str:
        """Return the file and the line that set a key; without a line, the value is built in."""
        if self.lines.get(key) == membership.NO_LINE:
            return membership.DIRECTORY
        return f"{FILE}:{self.lines[key]}" if key in self.lines else FILE

    def problem(self, key: str, reason: str) -> Problem:
        """Return what is wrong with the value of a key, or with the file that it names."""
        return Problem(self.source(key), key, reason)

    def normalise(self, key: str, value: str) -> str:
        """Return a key's value as programs use it; raise ValueError with the reason if it is invalid on this host."""
        rule, dnsmasq = self.built_in.keys[key], [self.built_in.address]
        if rule.kind == "servers" and not state.LOOPBACK_SERVER.exists(self):
            dnsmasq += ["127.0.0.1", "::1"]
        return normalise(rule, value, dnsmasq)


def load_host(root: str) -> Host:
    """Read the built-in values and the host's own; an incomplete installation raises Failure with 3."""
    built_in = read_built_in(root)
    if os.path.exists(f"{root}{state.OTHER_LINK}"):
        built_in = built_in._replace(interface=read_text(f"{root}{state.OTHER_LINK}").strip() or built_in.interface)
    if os.path.exists(f"{root}{state.ON_LOOPBACK}"):
        built_in = built_in._replace(interface="lo")
    host = Host(root, built_in, {name: key.value for name, key in built_in.keys.items()}, (), {})
    host = _with_default_access(host)
    place = membership.path(membership.RECORD)
    try:
        host = with_settings(host._replace(member=membership.read(host)), "")
        place = FILE
        return with_settings(host, decode(read_file(host)))
    except ValueError as error:
        problem = Problem(place, "", str(error))
        return host._replace(problems=(problem,), unprotected=((protections.KEYS[0], problem),))


def read_file(host: Host) -> bytes:
    """Return the settings file, empty if there is none; raise ValueError with the reason if it cannot be read."""
    path = host.path(FILE)
    try:
        with open_regular(path) as file:
            content = file.read(SIZE_LIMIT + 1)
    except OSError as error:
        if not os.path.lexists(path) or os.path.realpath(path) == os.devnull:
            return b""
        remedy = "run this as root" if isinstance(error, PermissionError) else "replace it by a readable file"
        raise ValueError(f"cannot be read ({error.strerror}); {remedy}") from None
    if len(content) > SIZE_LIMIT:
        raise ValueError("is larger than 1 MB; remove what is not a setting")
    return content


def with_settings(host: Host, text: str) -> Host:
    """Return the host with the built-in values overridden by this text; raise ValueError if too much is wrong."""
    keys = host.built_in.keys
    values = {name: key.value for name, key in keys.items()}
    of_member = membership.values(host.member) if host.member else {}
    if host.member and host.member.is_server and not values["BACKUP_DIR"]:
        of_member["BACKUP_DIR"] = membership.BACKUP_DIR
    values.update(of_member)
    problems = []
    lines = dict.fromkeys(of_member, membership.NO_LINE)
    unprotected: dict[str, Problem] = {}
    for number, written in enumerate(split_lines(text), start=1):
        line, place = parse_line(written), f"{FILE}:{number}"
        if swallowed := protections.swallowed_key(line.comment, keys):
            problems.append(Problem(place, "", f"{swallowed}= is part of a comment; give it a line of its own"))
        if not line.name and not line.fault:
            continue
        embedded = embedded_key(written, host)
        key = line.key if line.key in keys and not embedded else ""
        try:
            values[key] = _value(host, line, embedded)
        except ValueError as error:
            problems.append(Problem(place, key, str(error)))
            intended = embedded if embedded in protections.KEYS else protections.intended_key(written, keys)
            if intended:
                unprotected[intended] = problems[-1]
            if key in host.built_in.secrets:
                values[key], lines[key] = WRONG, number
        else:
            lines[key] = number
            unprotected.pop(key, None)
        if len(problems) > PROBLEM_LIMIT:
            raise ValueError(f"has more than {PROBLEM_LIMIT} wrong lines; the first is {problems[0]}")
    host = host._replace(values=values, problems=tuple(problems), lines=lines, unprotected=tuple(unprotected.items()))
    return _with_default_access(host)


def _with_default_access(host: Host) -> Host:
    """Return the host with a level of access; if nobody has chosen one, it depends on the cluster."""
    if host.values["CONSUL_ACCESS"]:
        return host
    level = host.former_access or ("keys" if host.has_our_acls else "open")
    return host._replace(values={**host.values, "CONSUL_ACCESS": level})


def embedded_key(written: str, host: Host) -> str:
    """Return a second key that a line sets, outside its comment; else empty."""
    comment = parse_line(written).comment
    return protections.embedded_key(written.rpartition(comment)[0] if comment else written, host.built_in.keys)


def _value(host: Host, line: Line, embedded: str) -> str:
    if embedded:
        raise ValueError(f"{embedded}= must begin a line of its own")
    if line.key in host.built_in.keys and not line.fault:
        return host.normalise(line.key, line.value)
    unknown = f"{shown(line.name, 'the text before =')} is not a known key"
    raise ValueError(character_fault(line.name.replace("\t", " ")) or line.fault or unknown)


def read_built_in(root: str) -> BuiltIn:
    """Read defaults.json."""
    try:
        with open(f"{root}{LIBRARY}/defaults.json", encoding="utf-8") as file:
            content = json.load(file)
        keys = {
            name: Key(each["kind"], each["required"], tuple(each["choices"]), each["value"])
            for name, each in content["keys"].items()
        }
        values = {name: content[name] for name in BuiltIn._fields if name != "keys"}
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise Failure(f"installation is incomplete: {LIBRARY}/defaults.json: {error}", 3) from None
    return BuiltIn(keys=keys, **values)
