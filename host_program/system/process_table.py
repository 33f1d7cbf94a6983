"""Find the processes of Consul's agent, and of what registers containers in it."""

from __future__ import annotations

import glob
import os
import re
from typing import NamedTuple

from host_program.system import scripts
from host_program.system.files import Prefixed, read_text
from host_program.system.sockets import UNIT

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


def agents(host: Prefixed) -> list[Process]:
    """Return the processes that run `consul agent` in the host's network; anybody may give a program this name."""
    return [
        process
        for process in _named(host, "consul")
        if "agent" in process.command[1:3]
        and not _started_by_login_user(host, process.number)
        and _is_in_network(host, host.path(f"/proc/{process.number}"), is_container=bool(process.container))
    ]


def docker_engines(host: Prefixed) -> list[Process]:
    """Return the processes of Docker's engine in the host's network, which a rootless or nested one is not in."""
    return [
        process
        for process in _named(host, "dockerd")
        if _is_in_network(host, host.path(f"/proc/{process.number}"), is_container=True)
    ]


def _started_by_login_user(host: Prefixed, number: int) -> bool:
    """Return whether a person has started a process."""
    status, groups = (read_text(host.path(f"/proc/{number}/{name}")) for name in ("status", "cgroup"))
    user = re.search(r"^Uid:\t\d+\t(\d+)", status, re.MULTILINE)
    return user is not None and int(user[1]) >= FIRST_PERSON and PERSONS.search(groups) is not None


def other_registrars(host: Prefixed) -> list[Process]:
    """Return the processes that register containers in Consul, without ours.

    The script decides, because the package's installation has to know it before this program is there.
    """
    processes = _named(host, "registrator", "nomad")
    if not processes:
        return []
    numbers = scripts.ask(host, "registrator", "others", *(str(each.number) for each in processes)).out.split()
    return [each for each in processes if str(each.number) in numbers]


def has_podman_containers(host: Prefixed) -> bool:
    """Return whether root's Podman runs a container: each has a process that calls Podman at its end."""
    return any(
        any(word.endswith("/podman") for word in process.command) and _is_roots(host, process)
        for process in _named(host, "conmon")
    )


def _is_roots(host: Prefixed, process: Process) -> bool:
    try:
        return os.stat(host.path(f"/proc/{process.number}")).st_uid == 0
    except OSError:
        return False


def _named(host: Prefixed, *names: str) -> list[Process]:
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


def _is_in_network(host: Prefixed, folder: str, *, is_container: bool) -> bool:
    """Return whether a process is in the host's own network; a container with another one has no part in this."""
    try:
        return os.readlink(f"{folder}/ns/net") == os.readlink(host.path("/proc/self/ns/net"))
    except OSError:
        # Only root may look at other users' processes.
        return bool(host.root) or not is_container


def _owner(groups: str) -> tuple[str, str]:
    """Return the unit and the container's ID that a process's control groups name."""
    containers = [first or second for first, second in CONTAINER.findall(groups)]
    units = UNIT.findall(groups)
    return (units[-1] if units else ""), (containers[-1] if containers else "")
