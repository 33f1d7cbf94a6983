"""The command "rotate"."""

from __future__ import annotations

from host_program.cli import backup
from host_program.cluster import backups, preconditions, rotation, store
from host_program.settings import Host, load_host
from host_program.settings.values import shown
from host_program.system.output import PROGRAM, Failure

USAGE = 3
FINISH, FORCE, EXPEL = "--finish", "--force", "--expel"


def main(host: Host, arguments: list[str]) -> int:
    """Begin a rotation, or finish it and make a backup."""
    flags, expel = parse(arguments)
    with store.exclusive(host, "rotate") as found:
        preconditions.require_server(found)
        preconditions.require_running(found)
        if FINISH not in flags:
            rotation.begin(found, expel, is_forced=FORCE in flags)
            return 0
        rotation.finish(found, is_forced=FORCE in flags)
    # Earlier backups have the old secrets. That of the timer is also copied away.
    return backups.main(load_host(host.root), []) if found.values["BACKUP_DIR"] else backup.backup(found, [])


def parse(arguments: list[str]) -> tuple[set[str], list[str]]:
    """Return the flags, and the nodes to expel; a mistake raises Failure."""
    flags: set[str] = set()
    expel: list[str] = []
    rest = iter(arguments)
    for argument in rest:
        name, equals, value = argument.partition("=")
        if argument in {FINISH, FORCE}:
            flags.add(argument)
        elif name == EXPEL:
            expel += (value if equals else next(rest, "")).split(",")
        else:
            given = shown(argument, "that argument")
            raise Failure(f"rotate does not take {given}; see {PROGRAM} rotate --help", USAGE)
    if any(not name or name.startswith("-") for name in expel):
        raise Failure(f"{EXPEL} needs the name of a node; consul members lists them", USAGE)
    if expel and FINISH in flags:
        raise Failure(f"{EXPEL} begins a rotation, so it does not go with {FINISH}", USAGE)
    return flags, expel
