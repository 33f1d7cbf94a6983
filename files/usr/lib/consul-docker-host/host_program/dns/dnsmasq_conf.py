"""Read the options of the host's dnsmasq, each with its file and line: https://dnsmasq.org/docs/dnsmasq-man.html."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from host_program.settings import RUN, Host, is_address
from host_program.system.files import read_text

COMMAND_LINE = re.compile(r'^CONSUL_DOCKER_HOST_DNSMASQ="(.*)"$', re.MULTILINE)
ARGUMENTS = "the arguments of dnsmasq.service"
# The resolver script writes the servers of single domains into this file.
OUR_SERVERS = f"{RUN}/servers"
# What distributions let dnsmasq read, for as long as the package has not written its command line.
USUAL = "--conf-dir=/etc/dnsmasq.d,.rpmnew,.rpmsave,.rpmorig,.dpkg-dist,.dpkg-old,.dpkg-new"
SWITCHES = {"f": "filterwin2k", "N": "no-negcache", "R": "no-resolv"}
LETTERS = {
    "7": "conf-dir",
    "A": "address",
    "B": "bogus-nxdomain",
    "C": "conf-file",
    "P": "edns-packet-max",
    "S": "server",
    "V": "alias",
    "W": "srv-host",
    "Y": "txt-record",
    "c": "cache-size",
    "p": "port",
    "r": "resolv-file",
}
COMMENT = re.compile(r"(^|\s)#.*")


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


def read(host: Host) -> list[Option]:
    """Return the options of dnsmasq's next start; of two that set one value, the later one takes effect."""
    line = COMMAND_LINE.search(read_text(host.path(f"{RUN}/dnsmasq.env")))
    arguments = list(_of_arguments(line[1].split() if line else [USUAL]))
    if not any(option.key == "conf-file" for option in arguments):
        arguments.append(Option("conf-file", "/etc/dnsmasq.conf", ARGUMENTS))
    seen: set[str] = set()
    included = [each for option in arguments for each in _included(host, option, seen)]
    return arguments + included


def last(options: Sequence[Option], key: str) -> Option | None:
    """Return the option that sets a single value."""
    return next((option for option in reversed(options) if option.key == key), None)


def is_within(name: str, domains: list[str]) -> bool:
    """Return whether a name is one of the domains, or below one."""
    return any(f".{name.strip('.')}".endswith(f".{domain}") for domain in domains)


def _of_arguments(words: list[str]) -> Iterator[Option]:
    for word, following in zip(words, [*words[1:], ""]):
        if word.startswith("--"):
            key, _, value = word[2:].partition("=")
            yield Option(key, value or ("" if following.startswith("-") else following), ARGUMENTS)
        elif word.startswith("-") and word[1:2] in LETTERS:
            yield Option(LETTERS[word[1]], word[2:] or following, ARGUMENTS)
        elif word.startswith("-") and word[1:] in SWITCHES:
            yield Option(SWITCHES[word[1:]], "", ARGUMENTS)


def _included(host: Host, option: Option, seen: set[str]) -> Iterator[Option]:
    """Yield the options of the files that an option names, and of those that these name."""
    if option.key not in {"conf-dir", "conf-file", "servers-file"}:
        return
    for path in _directory(host, option.value) if option.key == "conf-dir" else [option.value]:
        if path in seen:
            continue
        seen.add(path)
        for number, line in enumerate(read_text(host.path(path)).split("\n"), 1):
            key, _, value = (COMMENT.sub("", line) if "#" in line else line).partition("=")
            if key.strip():
                found = Option(key.strip(), value.strip().replace('"', ""), f"{path}:{number}")
                yield found
                yield from _included(host, found, seen)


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
