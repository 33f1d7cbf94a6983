"""Write the first inventory from three answers: the servers, the other hosts, and the user who logs in."""

from __future__ import annotations

import json
import re
import shlex
import sys
from pathlib import Path

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import say

HOST = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._:-]*[A-Za-z0-9])?")
USER = re.compile(r"[a-z_][a-z0-9_-]*")
QUORUMS = (1, 3, 5, 7)
QUESTIONS = {
    "servers": "Consul servers, separated by commas (1, 3 or 5): ",
    "clients": "other Docker hosts, separated by commas: ",
    "user": "user who logs in by ssh (default: root): ",
}
TEXT = '''"""The hosts of {command} deploy --inventory {name}; {command} deploy.keys lists every key."""

SHARED = {{"ssh_user": {user}, {sudo}"cdh_secure_cluster": True}}

servers = ({servers}, {{**SHARED, "cdh_role": "server"}})
clients = ({clients}, SHARED)
'''


def make_inventory(path: Path, *, servers: str, clients: str, user: str) -> None:
    """Write the inventory; ask for what is not given if there is a terminal."""
    if path.exists():
        raise BuildError(f"{path}: exists", hint="edit it, or give another file to --inventory")
    given = {"servers": servers, "clients": clients, "user": user}
    if not servers and sys.stdin.isatty():
        given = {name: value or input(QUESTIONS[name]).strip() for name, value in given.items()}
    text = inventory_text(path.name, **given)
    path.write_text(text, encoding="utf-8")
    say(f"{path}: written; next:")
    for name in (*names_in(given["servers"]), *names_in(given["clients"])):
        say(f"  ssh {given['user'] or 'root'}@{name} true    # compare and accept its key, once")
    say(f"  {command()} deploy --inventory {shlex.quote(str(path))} --dry")


def names_in(text: str) -> list[str]:
    """Return the names in a list with commas."""
    return [name.strip() for name in text.split(",") if name.strip()]


def inventory_text(name: str, *, servers: str, clients: str, user: str) -> str:
    """Return the inventory; BuildError has every mistake in the answers."""
    chosen, others, mistakes = names_in(servers), names_in(clients), Mistakes()
    user = user or "root"
    with mistakes.collected():
        if len(chosen) not in QUORUMS:
            count = f"{len(chosen)} servers" if chosen else "is missing"
            raise BuildError(f"--servers: {count}", hint="a cluster needs 1, 3, 5 or 7, because a majority decides")
    for host in (*chosen, *others):
        with mistakes.collected():
            if not HOST.fullmatch(host):
                raise BuildError(f"{host!r} is not a host name or an address")
            if (*chosen, *others).count(host) > 1:
                raise BuildError(f"{host} is given twice")
    with mistakes.collected():
        if not USER.fullmatch(user):
            raise BuildError(f"--user {user}: is not the name of a user")
    mistakes.refuse()
    sudo = "" if user == "root" else '"_sudo": True, '
    values = {"servers": json.dumps(chosen), "clients": json.dumps(others), "user": json.dumps(user)}
    return TEXT.format(command=command(), name=name, sudo=sudo, **values)
