"""Find the processes of Consul's agent, what registers containers in it, and the programs on port 53."""

from __future__ import annotations

import glob
import os
import re
from typing import NamedTuple

from host_program.health.probes.ports import USER
from host_program.settings import LIBRARY, Host
from host_program.system.files import read_text
from host_program.system.process import run

# A process of a container is in a scope or a group with the container's ID.
CONTAINER = re.compile(
    r"(?:docker|libpod|cri-containerd|nerdctl)-([0-9a-f]{12})[0-9a-f]*\.scope|/docker/([0-9a-f]{12})"
)
# Where the programs run that a person starts, and not a unit of this host; see before-installation.sh.
PERSONS = re.compile(r"/(?:user\.slice|(?:atd|crond?|sshd?(?:@[^/\n]*)?)\.service)(?:/|$)", re.MULTILINE)
FIRST_PERSON = 1000


class Process(NamedTuple):
    """A process: its number, the unit that runs it, and the container in which it runs, if it has one."""

    number: int
    unit: str
    container: str
    command: tuple[str, ...]
    name: str = "consul"

    @property
    def shown(self) -> str:
        """Who runs it, for people."""
        if self.container:
            return f"container {self.container}"
        return self.unit or f"process {self.number}"


class Listener(NamedTuple):
    """A program that listens on a port: the address, its name, its process and its unit, as far as they are known."""

    address: str
    program: str
    process: int
    unit: str


def agents(host: Host) -> list[Process]:
    """Return the processes that run `consul agent` in the host's network; anybody may give a program this name."""
    return [
        process
        for process in _named(host, "consul")
        if "agent" in process.command[1:3]
        and not _is_persons(host, process.number)
        and _is_in_network(host, host.path(f"/proc/{process.number}"), is_container=bool(process.container))
    ]


def _is_persons(host: Host, number: int) -> bool:
    """Return whether a person has started a process."""
    status, groups = (read_text(host.path(f"/proc/{number}/{name}")) for name in ("status", "cgroup"))
    user = re.search(r"^Uid:\t\d+\t(\d+)", status, re.MULTILINE)
    return user is not None and int(user[1]) >= FIRST_PERSON and PERSONS.search(groups) is not None


def other_registrars(host: Host) -> list[Process]:
    """Return the processes that register containers in Consul, without ours.

    The script decides, because the package's installation has to know it before this program is there.
    """
    processes = _named(host, "registrator", "nomad")
    if not processes:
        return []
    numbers = run(host.path(f"{LIBRARY}/registrator"), "others", *(str(each.number) for each in processes)).out.split()
    return [each for each in processes if str(each.number) in numbers]


def has_podman_containers(host: Host) -> bool:
    """Return whether root's Podman runs a container: each has a process that calls Podman at its end."""
    return any(
        any(word.endswith("/podman") for word in process.command) and _is_roots(host, process)
        for process in _named(host, "conmon")
    )


def _is_roots(host: Host, process: Process) -> bool:
    try:
        return os.stat(host.path(f"/proc/{process.number}")).st_uid == 0
    except OSError:
        return False


def _named(host: Host, *names: str) -> list[Process]:
    """Return the processes of some programs, by their numbers."""
    processes = []
    # This host may be a container itself, which then is in the groups of all its processes.
    own = _owner(read_text(host.path("/proc/self/cgroup")))[1]
    for path in glob.glob(f"{glob.escape(host.path('/proc'))}/[0-9]*/comm"):
        name = read_text(path).strip()
        if name in names:
            folder = os.path.dirname(path)
            words = tuple(read_text(f"{folder}/cmdline").split("\0"))
            unit, container = _owner(read_text(f"{folder}/cgroup"))
            number = int(os.path.basename(folder))
            processes.append(Process(number, unit, "" if container == own else container, words, name))
    return sorted(processes)


def _is_in_network(host: Host, folder: str, *, is_container: bool) -> bool:
    """Return whether a process is in the host's own network; a container with another one has no part in this."""
    try:
        return os.readlink(f"{folder}/ns/net") == os.readlink(host.path("/proc/self/ns/net"))
    except OSError:
        # Only root may look at other users' processes.
        return bool(host.root) or not is_container


def on_port_53(host: Host) -> list[Listener]:
    """Return the programs that listen on port 53, each with its address once.

    The control group is known even where this user, or root in a container, may not see the process.
    """
    listeners: dict[tuple[str, str], Listener] = {}
    shown = run("ss", "-Hlntup", "--cgroup", "sport = :53", seconds=1.0)
    if not shown.is_ok:
        # iproute2 before 5.8 has no such option.
        shown = run("ss", "-Hlntup", "sport = :53", seconds=1.0)
    for line in shown.out.split("\n"):
        fields = line.split(None, 6)
        if len(fields) < 5:
            continue
        address = fields[4].rpartition(":")[0].strip("[]").partition("%")[0]
        rest = fields[6] if len(fields) > 6 else ""
        users = USER.findall(re.sub(r"\)\) .*", "))", rest))
        process = int(users[0][1]) if users else 0
        group = re.search(r"cgroup:(\S+)", rest)
        groups = group[1] if group else read_text(host.path(f"/proc/{process}/cgroup")) if process else ""
        unit = _owner(groups)[0]
        name = users[0][0] if users else unit.rpartition(".")[0]
        listeners.setdefault((address, name), Listener(address, name, process, unit))
    return list(listeners.values())


def _owner(groups: str) -> tuple[str, str]:
    """Return the unit and the container's ID that a process's control groups name."""
    containers = [first or second for first, second in CONTAINER.findall(groups)]
    units = re.findall(r"([^/\n]+\.(?:service|scope))(?=/|$)", groups, re.MULTILINE)
    return (units[-1] if units else ""), (containers[-1] if containers else "")
