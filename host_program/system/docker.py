"""Ask Docker about its containers, only if Docker runs, because connecting to its socket would start it."""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from typing import Any

from host_program.system import http
from host_program.system.chroot import is_chroot
from host_program.system.files import Prefixed, read_text
from host_program.system.output import clean
from host_program.system.process import TIMED_OUT, have, run
from host_program.system.systemd import DOCKER, SNAP_DOCKER, Unit, show

SECONDS = 5.0
SOCKET = "/run/docker.sock"
PODMAN_SOCKET = "/run/podman/podman.sock"
DAEMON_JSON = "/etc/docker/daemon.json"
# The snap of Docker reads another file, and its command cannot be called by a unit with a sandbox.
SNAP_DAEMON_JSON = "/var/snap/docker/current/config/daemon.json"
BRIDGE_NAME = "com.docker.network.bridge.name"
AGENT_CONTAINER = "consul-docker-host-agent"
REGISTRATOR_CONTAINER = "consul-docker-host-registrator"
# Docker's message for a container that does not exist, in lower case.
NO_CONTAINER = "no such container"


def may_ask() -> bool:
    """Return whether Docker can be asked without starting it against its administrator's will."""
    if not have("docker") or is_chroot():
        return False
    states = show(DOCKER, SNAP_DOCKER)
    unit = choose_unit(states)
    return not unit.is_known or unit.is_missing or unit.active == "active"


def choose_unit(states: dict[str, Unit]) -> Unit:
    """Return Docker's unit: that of the snap if the host has only the snap."""
    unit, snap = states.get(DOCKER) or Unit(DOCKER), states.get(SNAP_DOCKER) or Unit(SNAP_DOCKER)
    return snap if unit.load in {"", "not-found"} and snap.load == "loaded" else unit


def describe_running() -> list[dict[str, Any]] | None:
    """Return Docker's description of each running container; None if it does not answer in time."""
    if os.environ.get("DPKG_ROOT") or not may_ask():
        return []
    listed = run("docker", "ps", "-q", seconds=SECONDS)
    if not listed.is_ok:
        return None
    return inspect(listed.out.split(), seconds=SECONDS) if listed.out.strip() else []


def local_image(reference: str) -> str:
    """Return the name by which Docker has an image: a digest behind a tag is for the download (docker.sh)."""
    name = reference.partition("@")[0]
    return name if ":" in name.rpartition("/")[2] else reference


def has_image(image: str, *, seconds: float) -> bool | None:
    """Return whether Docker has an image; None if it does not answer in time."""
    done = run("docker", "image", "inspect", local_image(image), seconds=seconds)
    return None if done.code == TIMED_OUT else done.is_ok


def inspect(names: Sequence[str], *, seconds: float) -> list[dict[str, Any]] | None:
    """Return the description of each container that still exists, or None if Docker does not answer in time."""
    inspected = run("docker", "container", "inspect", *names, seconds=seconds)
    # The client fails if a container has been removed meanwhile, and also if Docker itself does not answer.
    if not inspected.is_ok and any(NO_CONTAINER not in line.lower() for line in inspected.err.splitlines() or [""]):
        return None
    try:
        containers = json.loads(inspected.out)
    except (ValueError, RecursionError):
        return None
    return [each for each in containers if isinstance(each, dict)] if isinstance(containers, list) else None


def bridge_names(host: Prefixed) -> set[str] | None:
    """Return the bridges that Docker's networks name; None if Docker does not answer.

    This asks the socket itself: the guard's sandbox permits no command of a snap, and the command takes longer.
    """
    networks = ask_socket(host, '/networks?filters={"driver":["bridge"]}', seconds=2.0)
    if not isinstance(networks, list):
        return None
    options = [each.get("Options") or {} for each in networks if isinstance(each, dict)]
    return {clean(str(each[BRIDGE_NAME])) for each in options if BRIDGE_NAME in each}


def request(path: str) -> http.Request:
    """Return the request for a path of the engine's API."""
    return http.Request("GET", path.replace('"', "%22"), {"Host": "docker"})


def ask_socket(host: Prefixed, path: str, *, seconds: float, socket: str = SOCKET) -> Any:
    """Return the JSON that Docker's API answers; None if it does not answer in time."""
    try:
        status, body = http.exchange(host.path(socket), request(path), seconds)
        return json.loads(body) if status == http.OK else None
    except (OSError, ValueError, RecursionError):
        return None


def has_live_restore(host: Prefixed, *, is_running: bool) -> bool:
    """Return whether containers outlive Docker. A running one is asked, because its file may be newer than it is."""
    info = ask_socket(host, "/info", seconds=3.0) if is_running else None
    if isinstance(info, dict):
        return info.get("LiveRestoreEnabled") is True
    try:
        return json.loads(read_text(host.path(DAEMON_JSON)))["live-restore"] is True
    except (ValueError, KeyError, TypeError):
        return False
