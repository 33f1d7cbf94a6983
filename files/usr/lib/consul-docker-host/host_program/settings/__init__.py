"""Load the settings of this host: the package's built-in values, overridden by /etc/default/consul-docker-host.

The file is parsed and never executed. A wrong line affects only its own key, unless it was meant to protect Consul
(protections.py). The shell scripts read the lines in the same way, and a test compares the two.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable
from typing import NamedTuple

from host_program import state
from host_program.settings import protections
from host_program.system.files import LIMIT, open_regular, read_text
from host_program.system.output import Failure

LIBRARY = "/usr/lib/consul-docker-host"
RUN, STATE = state.RUN, state.STATE
ON_LOOPBACK, OTHER_LINK, ELSEWHERE = state.ON_LOOPBACK, state.OTHER_LINK, state.API_ELSEWHERE
OTHER_AGENT, OTHER_REGISTRAR = state.OTHER_AGENT, state.OTHER_REGISTRAR
WAITING_RESTART, LOOPBACK_SERVER = state.CONSUL_RESTART, state.LOOPBACK_SERVER
FILE = "/etc/default/consul-docker-host"
APPLY = "consul-docker-host apply"
# The value of a secret's key whose line is wrong; an empty value would mean that Consul uses no secret.
WRONG = "?"
IPV4 = re.compile(r"(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)", re.ASCII)
# No part of an IPv6 address is missing except where it has "::" once.
IPV6_TEXT = re.compile(r"(?!.*:::)(?!.*::.*::)(?!:[^:])(?!:\Z)(?!.*[^:]:\Z)(?=.*:)[0-9A-Fa-f:.]+", re.ASCII)
IPV6_PARTS = 8
HEXADECIMAL = re.compile("[0-9A-Fa-f]{0,4}", re.ASCII)
SCOPE = re.compile("[A-Za-z0-9_.-]{1,15}", re.ASCII)
PORT_LIMIT = 65535
# The shell scripts compare bytes, so only ASCII counts as printable there.
PRINTABLE = re.compile("[ -~]*")
UNPRINTABLE = "contains a character that cannot be printed"


class Key(NamedTuple):
    """A key of the host's settings file: the rule for its value, and its built-in value."""

    kind: str
    required: bool
    choices: tuple[str, ...]
    value: str

    @property
    def is_file(self) -> bool:
        """Whether the key names a file with a secret or a certificate."""
        return self.kind.endswith("-file")


class BuiltIn(NamedTuple):
    """The values of the build, from defaults.json."""

    version: str
    interface: str
    address: str
    http_port: int
    dns_port: int
    cluster_ports: str
    domain: str
    consul_unit: str
    docker_dns: str
    environment: bool
    guard: bool
    registrator: bool
    registrator_flags: str
    keys: dict[str, Key]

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

    ``lines`` has the line number of each key that the settings file sets. ``unprotected`` has each protecting key that
    only a wrong line tries to set, with that line's problem.
    """

    root: str
    built_in: BuiltIn
    values: dict[str, str]
    problems: tuple[Problem, ...]
    lines: dict[str, int]
    unprotected: tuple[tuple[str, Problem], ...] = ()

    def path(self, place: str) -> str:
        """Return the path with the host's prefix."""
        return self.root + place

    def source(self, key: str) -> str:
        """Return the file and the line that set a key; without a line, the value is built in."""
        return f"{FILE}:{self.lines[key]}" if key in self.lines else FILE

    def problem(self, key: str, reason: str) -> Problem:
        """Return what is wrong with the value of a key, or with the file that it names."""
        return Problem(self.source(key), key, reason)


def load_host(root: str) -> Host:
    """Read the built-in values and the host's own; an incomplete installation raises Failure with 3."""
    built_in = read_built_in(root)
    if os.path.exists(f"{root}{OTHER_LINK}"):
        built_in = built_in._replace(interface=read_text(f"{root}{OTHER_LINK}").strip() or built_in.interface)
    if os.path.exists(f"{root}{ON_LOOPBACK}"):
        built_in = built_in._replace(interface="lo")
    values = {name: key.value for name, key in built_in.keys.items()}
    problems = []
    lines: dict[str, int] = {}
    unprotected: dict[str, Problem] = {}
    for number, line in enumerate(read_lines(root + FILE), start=1):
        parsed = parse_line(line, number, built_in.keys, lambda server: fault_of_server(server, root, built_in.address))
        embedded = protections.embedded_key(line)
        if embedded:
            parsed = Problem(f"{FILE}:{number}", "", f"{embedded}= must begin a line of its own")
        if isinstance(parsed, Problem):
            problems.append(parsed)
            intended = embedded or protections.intended_key(line, built_in.keys)
            if intended:
                unprotected[intended] = parsed
            if parsed.key in built_in.secrets:
                values[parsed.key] = WRONG
                lines[parsed.key] = number
        elif parsed:
            values[parsed[0]] = parsed[1]
            lines[parsed[0]] = number
            unprotected.pop(parsed[0], None)
    return Host(root, built_in, values, tuple(problems), lines, tuple(unprotected.items()))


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


def read_lines(path: str) -> list[str]:
    """Return a file's lines as a shell reads them, without NUL bytes; empty if the file cannot be read."""
    try:
        with open_regular(path) as file:
            return file.read(LIMIT).decode("utf-8", "surrogateescape").replace("\0", "").split("\n")
    except OSError:
        return []


def parse_line(
    line: str, number: int, keys: dict[str, Key], find_server_fault: Callable[[str], str]
) -> tuple[str, str] | Problem | None:
    """Return a line's key and value, or its problem, or None if it sets nothing.

    ``find_server_fault`` returns why dnsmasq on this host cannot ask a server, by the server's valid notation.
    """
    line = line.strip(" \t")
    if line[:1] in {"#", ";"}:
        return None
    line = line.rstrip(" \t\r\n\v\f")
    if not line:
        return None
    name, has_value, value = line.partition("=")
    key = keys.get(name)
    place = f"{FILE}:{number}"
    if not has_value:
        return Problem(place, name if key else "", "has no =")
    if not key:
        return Problem(place, "", f'"{name}" is not a known key' if PRINTABLE.fullmatch(name) else UNPRINTABLE)
    if value[:1] in {'"', "'"}:
        if len(value) < 2 or value[-1] != value[0]:
            return Problem(place, name, "has an open quote")
        value = value[1:-1]
    value = value.replace('\\"', '"')
    reason = fault(key, value)
    if not reason and key.kind == "servers":
        faults = [f'"{server}" {problem}' for server in value.split() if (problem := find_server_fault(server))]
        reason = faults[0] if faults else ""
    return Problem(place, name, reason) if reason else (name, value)


def fault(key: Key, value: str) -> str:
    """Return the reason why a value is invalid for its key; empty if it is valid."""
    if not PRINTABLE.fullmatch(value):
        return UNPRINTABLE
    if not value:
        return "is empty" if key.required else ""
    if key.kind == "choice":
        *others, last = key.choices
        return "" if value in key.choices else f'"{value}" must be {", ".join(others)} or {last}'
    if key.is_file:
        # The value is not shown, because it may be the secret itself.
        return "" if value.startswith("/") else "must be an absolute path"
    is_right, reason, is_list = RULES.get(key.kind, ANYTHING)
    wrong = [part for part in (value.split() if is_list else [value]) if not is_right(part)]
    return f'"{wrong[0]}" {reason}' if wrong else ""


def is_ipv4(text: str) -> bool:
    """Return whether the text is an IPv4 address with four decimal parts."""
    return IPV4.fullmatch(text) is not None


def is_ipv6(text: str) -> bool:
    """Return whether the text is an IPv6 address, with %INTERFACE where it needs one."""
    address, has_scope, scope = text.partition("%")
    if has_scope and not SCOPE.fullmatch(scope):
        return False
    if not IPV6_TEXT.fullmatch(address):
        return False
    *parts, last = address.split(":")
    count = sum(1 for part in (*parts, last) if part) + ("." in last)
    if not all(HEXADECIMAL.fullmatch(part) for part in parts) or not (HEXADECIMAL.fullmatch(last) or is_ipv4(last)):
        return False
    return count <= IPV6_PARTS - 1 if "::" in address else count == IPV6_PARTS


def is_address(text: str) -> bool:
    """Return whether the text is the IP address of a host."""
    return is_ipv4(text) or (is_ipv6(text) and "%" not in text)


def is_server(text: str) -> bool:
    """Return whether the text is ADDRESS or ADDRESS#PORT, as dnsmasq writes it."""
    address, has_port, port = text.partition("#")
    if not is_ipv4(address) and not is_ipv6(address):
        return False
    return not has_port or (re.fullmatch(r"[1-9]\d{0,4}", port, re.ASCII) is not None and int(port) <= PORT_LIMIT)


def fault_of_server(text: str, root: str, address: str) -> str:
    """Return why dnsmasq cannot ask this server, if it is dnsmasq itself; else empty.

    While another program holds 127.0.0.1, a file says so.
    """
    server = text.removesuffix("#53")
    if server in {"127.0.0.53", "127.0.0.54"}:
        return "is systemd-resolved, which asks dnsmasq; name the servers of your network"
    is_loopback = server in {"127.0.0.1", "::1"} and not os.path.exists(f"{root}{LOOPBACK_SERVER}")
    if is_loopback or server in {address, "0.0.0.0", "::"}:  # noqa: S104 - nothing is bound
        return "is dnsmasq itself; name the servers of your network"
    return ""


def _matches(pattern: str) -> Callable[[str], bool]:
    return lambda text: re.fullmatch(pattern, text, re.ASCII) is not None


Rule = tuple[Callable[[str], bool], str, bool]
ANYTHING: Rule = (lambda _: True, "", False)
# For each kind of key: the test of a value, the reason if it fails, and whether the value is a list.
RULES: dict[str, Rule] = {
    "address": (is_address, "is not an IP address", False),
    "servers": (is_server, "is not an IP address (with #port where it is not 53)", True),
    "listen": (
        lambda text: text == "all" or is_ipv4(text) or is_ipv6(text),
        "is not an IP address, nor the word all",
        True,
    ),
    "datacenter": (_matches("[a-z0-9_-]+"), "may contain only lower-case letters, digits, - and _", False),
    "node-name": (_matches("[A-Za-z0-9][A-Za-z0-9-]*"), "may contain only letters, digits and -", False),
    "count": (_matches(r"\d{1,2}"), "must be a number from 0 to 99", False),
    "image": (_matches("[A-Za-z0-9._:/@][A-Za-z0-9._:/@-]*"), "is not the name of an image", False),
    "bridges": (_matches(r"[A-Za-z0-9_.-]{1,15}\*?"), "is not the name of an interface", True),
}
