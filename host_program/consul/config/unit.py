"""Read Consul's unit: its command line as the administrator wrote it, and as this package extends it."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from typing import NamedTuple

from host_program import state
from host_program.consul.config import flags
from host_program.consul.config.flags import Flag
from host_program.consul.config.redact import without_secrets
from host_program.settings import Host
from host_program.system import unit_files
from host_program.system.unit_files import UnitFile

PACKAGED_UNIT = "consul.service"
DIRECTORY = "/etc/consul.d"
# The directories whose files are rendered by this package.
OURS = (f"{state.RUN}/", "/usr/share/consul-docker-host/")
SHELLS = {"sh", "bash", "dash", "ash", "ksh", "zsh"}
# Their "consul agent" is an image with its argument, and reads no file of this host.
ENGINES = {"docker", "podman", "nerdctl", "ctr", "rkt", "snap", "systemd-nspawn", "chroot", "lxc-attach"}
# The commands to which the generator adds our directories: it sees them as they are written in the unit.
EXTENDABLE = re.compile(r"[-:+!|]*(/\S*/env ([A-Za-z_]+=\S* )*)?(/?\S*/)?consul\s+agent(\s|$)")
# A command with one of these characters needs a shell to be understood.
SHELL_SYNTAX = re.compile(r"[;&|<>`$(){}*?\[\]~#]")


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
        return [] if self.problem else flags.parse(self.argv[2:])

    @property
    def shown(self) -> str:
        """The line for people, without secrets; words such as secret_access_key=... are hidden as in a file."""
        return str(without_secrets("", flags.shown(self.argv)))


class ConsulUnit(NamedTuple):
    """Consul's unit and its command line without this package's drop-ins, and the command line with them.

    There is no command line if the unit is missing or masked.
    """

    file: UnitFile | None = None
    command: CommandLine | None = None
    extended: CommandLine | None = None

    @property
    def is_stopped_by_interrupt(self) -> bool:
        """Whether the unit stops Consul with SIGINT instead of SIGTERM."""
        return self.file is not None and self.file.last("KillSignal") in {"SIGINT", "INT", "2"}


def read_unit(host: Host) -> ConsulUnit:
    """Read Consul's unit."""
    name = host.built_in.consul_unit
    full = unit_files.load(host, name, with_ours=True)
    file = None
    if full is not None:
        kept = (e for e in full.entries if e.path == full.path or unit_files.OURS not in os.path.basename(e.path))
        file = full._replace(entries=tuple(kept))
    if name != PACKAGED_UNIT:
        # The script of our own unit starts a container with the administrator's directory between ours.
        below, theirs, above = (f"-config-dir={each}" for each in (state.CONSUL_BELOW, DIRECTORY, state.CONSUL_ABOVE))
        command = CommandLine(name, f"/usr/lib/systemd/system/{name}", ("consul", "agent", theirs))
        return ConsulUnit(file, command, command._replace(argv=("consul", "agent", below, theirs, above)))
    if full is None or file is None:
        return ConsulUnit()
    environment = unit_files.environment_of(host, full)
    return ConsulUnit(
        file, _command_line(file, environment, with_ours=False), _command_line(full, environment, with_ours=True)
    )


def _command_line(unit: UnitFile, environment: dict[str, str], *, with_ours: bool) -> CommandLine | None:
    commands = unit.all("ExecStart")
    if not commands:
        return None
    entry = commands[-1]
    specifiers = unit_files.specifiers_of(unit.name)
    words = unit_files.command_words(entry.value, environment, specifiers)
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
    import shlex  # noqa: PLC0415 - few units run a shell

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
        flag = flags.FLAG.fullmatch(word) if at > 1 else None
        if flag and flag[1] in flags.PATHS:
            value = flag[2] if flag[2] is not None else "".join(argv[at + 1 : at + 2])
            if is_ours(value):
                is_skipped = flag[2] is None
                continue
        yield word


def is_ours(path: str) -> bool:
    """Return whether a path is in a directory that this package renders."""
    return f"{os.path.normpath(path)}/".startswith(OURS)
