"""Find the bridges that container engines name in their files, or Docker in its networks."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterator

from host_program import state
from host_program.firewall.bridges import ENGINE_NAME, Bridge, Names
from host_program.system import docker
from host_program.system.files import Prefixed, matching, read_bytes

IN_JSON = r'"(?:bridge|network_interface)"\s*:\s*"([^"]*)"'
DOCKER_FILES = ("/etc/docker/daemon.json", "/var/snap/docker/current/config/daemon.json")
PODMAN_FILES = "/etc/containers/networks/*.json"
# The interface of a macvlan network is not a bridge of containers.
PODMAN_BRIDGE = r'"driver"\s*:\s*"bridge"'
OTHER_FILES = {
    "/etc/cni/net.d/*.conf*": IN_JSON,
    "/opt/cni/config/*.conf*": IN_JSON,
    "/etc/nomad.d/*.hcl": r'(?m)^[ \t]*bridge_network_name\s*=\s*"([^"]*)"',
    "/etc/default/lxc-net": r'(?m)^LXC_BRIDGE="?([^"\n]*)"?$',
}
# Each network has a directory of its name there.
OTHER_DIRECTORIES = ("/var/lib/lxd/networks/*", "/var/lib/incus/networks/*", "/var/snap/lxd/common/lxd/networks/*")


def texts(host: Prefixed, *patterns: str) -> Iterator[str]:
    """Yield the text of each regular file that matches a pattern."""
    for path in matching(host, *patterns):
        yield (read_bytes(host.path(path)) or b"").decode("utf-8", "replace")


def observe(host: Prefixed, bridges: list[Bridge]) -> tuple[Names, str]:
    """Return what the engines call their bridges, and the new text of state.DOCKER_BRIDGES if Docker was asked."""
    unusual = [each for each in bridges if not ENGINE_NAME.fullmatch(each.name)]
    if not unusual:
        return Names(), ""
    podman = (text for text in texts(host, PODMAN_FILES) if re.search(PODMAN_BRIDGE, text))
    publishing = {name for text in (*texts(host, *DOCKER_FILES), *podman) for name in re.findall(IN_JSON, text)}
    routing = {os.path.basename(path) for path in matching(host, *OTHER_DIRECTORIES)}
    for files, pattern in OTHER_FILES.items():
        routing.update(name for text in texts(host, files) for name in re.findall(pattern, text))
    of_docker, answer = _named_by_docker(host, [each for each in unusual if each.name not in publishing | routing])
    return Names(frozenset(publishing | of_docker), frozenset(routing)), answer


def _named_by_docker(host: Prefixed, bridges: list[Bridge]) -> tuple[set[str], str]:
    """Ask Docker only if a bridge is new or an unnamed one has other ports, and once a minute if it does not answer.

    The first line of the file says what was there at the last request; the names follow.
    """
    asked, *lines = state.DOCKER_BRIDGES.read(host).splitlines() or [""]
    names = set(lines)
    silent = f"no answer {int(time.time() / 60)}"
    if not any(each.ports for each in bridges) or asked in {_key(bridges, names), silent} or not docker.may_ask():
        return names, ""
    answer = docker.bridge_names(host)
    names = names if answer is None else answer
    return names, "".join(f"{line}\n" for line in (silent if answer is None else _key(bridges, names), *sorted(names)))


def _key(bridges: list[Bridge], names: set[str]) -> str:
    return " ".join(f"{each.number}:{'' if each.name in names else ','.join(each.ports)}" for each in bridges)
