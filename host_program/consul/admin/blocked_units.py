"""Find lines of systemd units that run a command of Consul which this host's agent refuses.

systemd may report such a unit as successful: a failed ExecStop=consul leave stops a server that stays a voter.
"""

from __future__ import annotations

import glob
import os
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from host_program.consul.admin import subcommands
from host_program.consul.config.effective import Effective
from host_program.consul.config.unit import ENGINES, ConsulUnit
from host_program.settings import Host
from host_program.system import unit_files
from host_program.system.files import read_text

OWN_UNITS = "/etc/systemd/system"
KEYS = ("ExecStartPre", "ExecStart", "ExecStartPost", "ExecReload", "ExecStop", "ExecStopPost")
# After these words, "consul" is not a command that asks this host's agent directly.
OTHERS = {"consul-docker-host", "ssh", "kubectl", *ENGINES}


class Line(NamedTuple):
    """A line of a unit, and the name of Consul's command in it."""

    entry: unit_files.Entry
    command: str


def find(host: Host, effective_config: Effective, blocked: Sequence[str]) -> Iterator[Line]:
    """Yield the blocked commands of Consul's unit and of the administrator's own units."""
    if not blocked:
        return
    paths = sorted(glob.glob(f"{glob.escape(host.path(OWN_UNITS))}/*.service"))
    own = [os.path.basename(path) for path in paths if "consul" in read_text(path, unit_files.LINE_LIMIT)]
    for name in dict.fromkeys((host.built_in.consul_unit, *own)):
        unit = unit_files.load(host, name)
        for entry in (entry for key in KEYS for entry in unit.all(key)) if unit else ():
            for arguments in _commands(entry.value):
                address = subcommands.option(arguments, "http-addr")
                if subcommands.is_blocked(arguments, blocked) and not subcommands.is_other_agent(
                    host, effective_config, address
                ):
                    yield Line(entry, subcommands.name_of(arguments))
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
