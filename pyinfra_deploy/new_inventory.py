"""Write the first inventory from three answers: the servers, the other hosts, and the user who logs in."""

import json
import re
import shlex
import sys
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import quote

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.remote.repository import NAME

HOST = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._:-]*[A-Za-z0-9])?")
USER = re.compile(r"[a-z_][a-z0-9_-]*")
QUORUMS = (1, 3, 5, 7)
QUESTIONS = {
    "servers": "Consul servers, separated by commas (1, 3 or 5): ",
    "clients": "other Docker hosts, separated by commas: ",
    "user": "user who logs in by ssh (default: root): ",
}
TEXT = '''"""The hosts of {command} deploy --inventory {name}; {command} deploy.keys lists every key."""

# Hosts remember cdh_fleet, and an inventory with another name cannot change them. Give a copy its own name.
SHARED = {{"ssh_user": {user}, {sudo}"cdh_fleet": "{fleet}", "cdh_secure_cluster": True}}
# The deploy installs the Docker, Compose and Consul that a host lacks.
SHARED["cdh_install_missing"] = True

# cdh_applications names the applications of cdh.toml that a group runs. One that keeps data needs that key.
# For one host, write ("ADDRESS", {{"cdh_applications": ["db", "shop"]}}) in place of its address.
servers = ({servers}, {{**SHARED, "cdh_role": "server"{on_servers}}})
clients = ({clients}, {on_clients})
'''


def make_inventory(
    path: Path, *, servers: str, clients: str, user: str, applications: Mapping[str, bool] | None = None
) -> None:
    """Write the inventory; ask for what is not given if there is a terminal."""
    if path.exists():
        raise BuildError(f"{path}: exists", hint="edit it, or give another file to --inventory")
    given = {"servers": servers, "clients": clients, "user": user}
    if not servers and sys.stdin.isatty():
        given = {name: value or input(QUESTIONS[name]).strip() for name, value in given.items()}
    text = inventory_text(path.name, applications=applications, fleet=_fleet_name(path), **given)
    path.write_text(text)
    say(f"{path}: written; next:")
    if version := read_project(Workspace().own).consul_version:
        say(f"  check consul.version in cdh.toml: a host without Consul gets {version}")
    for name in (*names_in(given["servers"]), *names_in(given["clients"])):
        say(f"  ssh {given['user'] or 'root'}@{name} true    # compare and accept its key, once")
    say(f"  {command()} deploy --inventory {shlex.quote(str(path))} --dry")


def _fleet_name(path: Path) -> str:
    """Return a name from the project and the file. It is not random, because a script may write the file anew."""
    project = Workspace().own
    file = path.resolve().with_suffix("")
    root = project.resolve() if project and file.is_relative_to(project.resolve()) else file.parent
    package = read_project(project).package_name
    text = f"{root.name if package == NAME else package}-{file.relative_to(root)}"
    return "-".join(re.findall(r"[A-Za-z0-9]+", quote(text, safe=" /+"))) or "fleet"


def names_in(text: str) -> list[str]:
    """Return the names in a list with commas."""
    return [name.strip() for name in text.split(",") if name.strip()]


def inventory_text(
    name: str, *, servers: str, clients: str, user: str, applications: Mapping[str, bool] | None = None, fleet: str = ""
) -> str:
    """Return the inventory; BuildError has every mistake in the answers.

    ``applications`` says of each one whether it keeps data that only one host may have.
    """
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
    values = placed(chosen, others, applications or {})
    fleet = fleet or _fleet_name(Path(name))
    return TEXT.format(command=command(), name=name, fleet=fleet, sudo=sudo, user=json.dumps(user), **values)


def placed(servers: list[str], clients: list[str], applications: Mapping[str, bool]) -> dict[str, str]:
    """Return the groups and their applications as the text of an inventory.

    One that keeps data goes to the first client alone. The others go to all clients, and to the servers only if they
    would otherwise have no second instance.
    """

    def key(names: list[str]) -> str:
        return f'"cdh_applications": {json.dumps(names)}'

    everywhere = [name for name, keeps_data in applications.items() if not keeps_data]
    entries = {host: json.dumps(host) for host in (*clients, *servers)}
    if any(applications.values()):
        first = next(iter(entries))
        entries[first] = f"({entries[first]}, {{{key(list(applications))}}})"
    return {
        "servers": f"[{', '.join(entries[host] for host in servers)}]",
        "clients": f"[{', '.join(entries[host] for host in clients)}]",
        "on_servers": f", {key(everywhere if len(clients) < 2 else [])}" if applications else "",
        "on_clients": f"{{**SHARED, {key(everywhere)}}}" if applications else "SHARED",
    }
