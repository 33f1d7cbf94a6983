"""Read the options of the host's dnsmasq from its unit and its files, each with its file and line.

https://dnsmasq.org/docs/dnsmasq-man.html
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from host_program import state
from host_program.settings import Host, is_address
from host_program.system import systemd, unit_files
from host_program.system.files import read_text
from host_program.system.output import shorten
from host_program.system.process import TIMED_OUT, run

VARIABLE = "CONSUL_DOCKER_HOST_DNSMASQ"
ARGUMENTS = "the arguments of dnsmasq.service"
OUR_FILE = "/etc/dnsmasq.d/consul.conf"
OUR_SERVERS = state.DOMAIN_SERVERS
# What distributions let dnsmasq read.
USUAL = "--conf-dir=/etc/dnsmasq.d,.rpmnew,.rpmsave,.rpmorig,.dpkg-dist,.dpkg-old,.dpkg-new"
SWITCHES = {
    "1": "enable-dbus",
    "D": "domain-needed",
    "N": "no-negcache",
    "R": "no-resolv",
    "b": "bogus-priv",
    "f": "filterwin2k",
    "h": "no-hosts",
    "n": "no-poll",
    "z": "bind-interfaces",
}
LETTERS = {
    "0": "dns-forward-max",
    "7": "conf-dir",
    "A": "address",
    "B": "bogus-nxdomain",
    "C": "conf-file",
    "F": "dhcp-range",
    "I": "except-interface",
    "P": "edns-packet-max",
    "S": "server",
    "V": "alias",
    "W": "srv-host",
    "Y": "txt-record",
    "a": "listen-address",
    "c": "cache-size",
    "i": "interface",
    "p": "port",
    "r": "resolv-file",
}
COMMENT = re.compile(r"(^|\s)#.*")
EVERY_LINE = r"(?m)^[ \t]*[^#\s].*"
# A list of blocked names may have a million lines, and a start of dnsmasq waits for this program. So it leaves out the
# records of single names and domains, except the servers of Consul's.
LISTS = r"local[ \t]*=|host-record|cname|(?:address|server)[ \t]*=[ \t]*/(?!#/|(?:.*/)?\.?consul/[^#])"
WITHOUT_LISTS = rf"(?m)^[ \t]*(?!{LISTS})[a-z].*"

OUR_DROP_IN = "50-consul-docker-host.conf"
# Debian's and Ubuntu's units start a script, which ends with this and the arguments.
HELPER_EXEC = "exec ${DAEMON} "


class Option(NamedTuple):
    """An option by its long name, with its value and where it is set."""

    key: str
    value: str
    place: str

    def __str__(self) -> str:
        return f"{self.key}={self.value} in {self.place}" if self.value else f"{self.key} in {self.place}"

    @property
    def fields(self) -> list[str]:
        """The parts of a value with commas."""
        return [field.strip() for field in self.value.lower().split(",")]

    @property
    def domains(self) -> list[str]:
        """The domains of a value such as /a/b/192.0.2.1."""
        if not self.value.startswith("/"):
            return []
        return [domain.strip("*.") for domain in self.value.lower().split("/")[1:-1]]

    @property
    def server(self) -> tuple[str, str]:
        """The address and port to which server= or rev-server= forwards; the address is empty if there is none."""
        target = self.fields[-1].rpartition("/")[2].partition("@")[0]
        address, _, port = target.partition("#")
        is_server = self.key in {"server", "local"} or (self.key == "rev-server" and len(self.fields) > 1)
        return address if is_server and is_address(address) else "", port or "53"


class Config(NamedTuple):
    """The options of dnsmasq's arguments, followed by those of its files, and the paths of these files."""

    options: list[Option]
    files: list[str]

    def has(self, *keys: str) -> bool:
        """Return whether one of the keys is set."""
        return any(option.key in keys for option in self.options)

    def values(self, key: str) -> list[str]:
        """Return all values of a key; dnsmasq accepts lists with commas."""
        return [value for option in self.options if option.key == key for value in option.value.split(",")]


def current_arguments(host: Host) -> list[str]:
    """Return the command line of dnsmasq's next start; empty until the package has written it."""
    line = unit_files.read_environment_file(state.DNSMASQ_ARGUMENTS.read(host)).get(VARIABLE, "")
    return [word for word, _ in unit_files.split(line, has_escapes=False)]


def read(host: Host) -> list[Option]:
    """Return all options of dnsmasq's next start; of two that set one value, the later one takes effect."""
    return _load(host, current_arguments(host) or [USUAL], EVERY_LINE).options


def read_for(host: Host, arguments: Sequence[str]) -> Config:
    """Return the options that decide where a dnsmasq with these arguments listens, and which servers it asks."""
    config = _load(host, arguments, WITHOUT_LISTS)
    # Before dnsmasq is installed it has no file.
    return config if config.files else _load(host, [*arguments, USUAL], WITHOUT_LISTS)


def validate(host: Host) -> str:
    """Return why dnsmasq would refuse its next start, in its own words; empty if it would not."""
    test = run("dnsmasq", "--test", *current_arguments(host))
    lines = [line for line in (test.out + test.err).splitlines() if line]
    # A test that timed out proves nothing about the files.
    return "" if test.is_ok or test.code == TIMED_OUT or not lines else shorten(lines[0].removeprefix("dnsmasq: "))


def last(options: Sequence[Option], key: str) -> Option | None:
    """Return the option that sets a single value."""
    return next((option for option in reversed(options) if option.key == key), None)


def forwarded_domains(text: str) -> list[str]:
    """Return the domain of each line server=/DOMAIN/ADDRESS in a file of ours."""
    return re.findall(r"(?m)^server=/([^/]*)/", text)


def is_within(name: str, domains: list[str]) -> bool:
    """Return whether a name is one of the domains, or below one."""
    return any(f".{name.strip('.')}".endswith(f".{domain}") for domain in domains)


def _of_arguments(words: Sequence[str]) -> Iterator[Option]:
    for word, following in zip(words, [*words[1:], ""]):
        if word.startswith("--"):
            key, _, value = word[2:].partition("=")
            yield Option(key, value or ("" if following.startswith("-") else following), ARGUMENTS)
        elif word.startswith("-") and word[1:2] in LETTERS:
            yield Option(LETTERS[word[1]], word[2:] or following, ARGUMENTS)
        elif word.startswith("-") and word[1:] in SWITCHES:
            yield Option(SWITCHES[word[1:]], "", ARGUMENTS)


def _load(host: Host, arguments: Sequence[str], lines: str) -> Config:
    options = list(_of_arguments(arguments))
    if not last(options, "conf-file"):
        options.insert(0, Option("conf-file", "/etc/dnsmasq.conf", ARGUMENTS))
    files: list[str] = []
    return Config(options + [each for option in options for each in _included(host, option, files, lines)], files)


def _included(host: Host, option: Option, files: list[str], lines: str) -> Iterator[Option]:
    """Yield the options of the files that an option names, and of those that these name; add them to ``files``."""
    if option.key not in {"conf-dir", "conf-file"} and (option.key, lines) != ("servers-file", EVERY_LINE):
        return
    for path in _directory(host, option.value) if option.key == "conf-dir" else [option.value]:
        if path in files or not os.path.isfile(host.path(path)):
            continue
        files.append(path)
        text, number, position = read_text(host.path(path), -1), 1, 0
        for line in re.finditer(lines, text):
            number, position = number + text.count("\n", position, line.start()), line.start()
            key, _, value = (COMMENT.sub("", line[0]) if "#" in line[0] else line[0]).partition("=")
            found = Option(key.strip(), value.strip().replace('"', ""), f"{path}:{number}")
            yield found
            yield from _included(host, found, files, lines)


def _directory(host: Host, value: str) -> list[str]:
    """Return the files of DIRECTORY[,SUFFIX...]: not those with a suffix, or only those with one that has a *."""
    directory, *suffixes = (field.strip() for field in value.split(","))
    wanted = tuple(suffix[1:] for suffix in suffixes if suffix.startswith("*")) or ("",)
    unwanted = ("~", *(suffix for suffix in suffixes if suffix and not suffix.startswith("*")))
    try:
        names = sorted(os.listdir(host.path(directory)))
    except (OSError, ValueError):
        return []
    return [
        os.path.join(directory, name)
        for name in names
        if name.endswith(wanted) and not name.endswith(unwanted) and not re.fullmatch(r"\..*|#.*#", name)
    ]


class Vendor(NamedTuple):
    """The arguments of dnsmasq's unit, and the file and line of a later drop-in that starts it without ours."""

    arguments: list[str]
    override: str


def read_vendor_arguments(host: Host, unit: unit_files.UnitFile | None) -> Vendor:
    """Return what the distribution's or the administrator's unit would pass to dnsmasq without our drop-in."""
    if unit is None:
        return Vendor([], "")
    earlier = [each for each in unit.entries if each.path == unit.path or os.path.basename(each.path) < OUR_DROP_IN]
    later = [each for each in unit.entries[len(earlier) :] if each.key == "ExecStart" and each.value]
    override = later[-1].place if later and VARIABLE not in later[-1].value else ""
    return Vendor(_unit_arguments(host, unit._replace(entries=tuple(earlier))), override)


def _unit_arguments(host: Host, unit: unit_files.UnitFile) -> list[str]:
    environment, specifiers = unit_files.environment_of(host, unit), unit_files.specifiers_of(systemd.DNSMASQ)
    command = [word for word in unit_files.command_words(unit.last("ExecStart"), environment, specifiers) if word]
    if not command or command[0].endswith(("/bin/dnsmasq", "/sbin/dnsmasq")):
        return [f'"{word}"' if " " in word else word for word in command[1:]]
    script = read_text(host.path(command[0]))
    if HELPER_EXEC not in script:
        # Of any other script only the PID file is kept, which systemd needs to find the process.
        return ["-x", *unit.last("PIDFile").split()]
    printing = script.replace(HELPER_EXEC, "echo ").encode(errors="replace").decode()
    # The environment is empty, so that ours does not affect the arguments.
    path = f"PATH={os.environ.get('PATH', os.defpath)}"
    return run("env", "-i", path, "sh", "-s", *command[1:2], text=printing, seconds=60).out.split()
