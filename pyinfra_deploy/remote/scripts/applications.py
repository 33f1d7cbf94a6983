"""applications.py ENV_FILE: prints as JSON what the host's applications have; ENV_FILE is the source of env_file.py.

The answer has no secret, and only salted digests. It reads only Docker and files, so that it works with every release.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from types import ModuleType
from typing import Any

ROOT = os.environ.get("CONSUL_DOCKER_HOST_ROOT", "")
SHIPPED = Path(f"{ROOT}/usr/share/consul-docker-host/applications")
STATE = Path(f"{ROOT}/var/lib/consul-docker-host-applications")
SECRETS = Path(f"{ROOT}/etc/consul-docker-host/applications")
PAST = Path(f"{ROOT}/var/lib/consul-docker-host-secrets")
BUILT_IN = Path(f"{ROOT}/usr/lib/consul-docker-host/defaults.json")
GUARD = Path(f"{ROOT}/var/lib/consul-docker-host")
PROJECT, SERVICE = "com.docker.compose.project", "com.docker.compose.service"
DISPOSABLE = "consul-docker-host.disposable"
DOCKER_SECONDS = 30.0
# Volumes of these types are in memory, or on a server that all hosts share.
NOT_ON_DISK = ("tmpfs", "nfs", "nfs4", "cifs")
# Containers often mount the host's own state without :ro.
NO_DATA = ("/dev/", "/etc/", "/proc/", "/run/", "/sys/", "/var/run/")


def read(path: Path) -> str:
    """Return the text of a file; empty if it is missing."""
    return path.read_text(encoding="utf-8", errors="surrogateescape") if path.is_file() else ""


def ask_docker(path: str) -> Any:
    """Return an answer of Docker's API; None if it gives none."""
    try:
        with socket.socket(socket.AF_UNIX) as sock:
            sock.settimeout(DOCKER_SECONDS)
            sock.connect(f"{ROOT}/run/docker.sock")
            connection = HTTPConnection("docker")
            connection.sock = sock
            connection.request("GET", path)
            with connection.getresponse() as answer:
                return json.load(answer) if answer.status == HTTPStatus.OK else None
    except (OSError, ValueError, HTTPException):
        return None


def is_docker_running() -> bool:
    """Return whether Docker can be asked; a request would start one that is stopped."""
    argv = ["systemctl", "is-active", "--quiet", "docker.service", "snap.docker.dockerd.service"]
    try:
        return subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode == 0
    except OSError:
        return False


class Storage:
    """The volumes and paths in which Compose projects have written."""

    def __init__(self, declared: dict[str, list[str]]) -> None:
        """Ask Docker; ``declared`` is where each application of the package keeps data by its Compose file."""
        self.declared = declared
        is_running = is_docker_running()
        volumes = ask_docker("/volumes") if is_running else None
        containers = ask_docker("/containers/json?all=1") if is_running else None
        self.is_known = volumes is not None and containers is not None
        self.containers = containers or []
        self.volumes = {each["Name"]: each for each in (volumes or {}).get("Volumes") or ()}
        self.left = json.loads(read(STATE / "left.json") or "{}")

    def projects(self) -> set[str]:
        """Return the applications that have run here, and other projects that have a volume."""
        return {path.stem for path in STATE.glob("*.files")} | set(filter(None, map(project_of, self.volumes.values())))

    def resumable(self) -> list[str]:
        """Return the projects that have a volume or data here, unless a setting has taken them off this host."""
        with_volume = set(map(project_of, self.volumes.values()))
        names = self.projects().difference(each[0] for each in self.left.values())
        return sorted(name for name in names if name in with_volume or self.data_of(name))

    def data_of(self, name: str) -> list[str]:
        """Return what holds data of a project, as messages call it."""
        if not self.is_known:
            return self.declared.get(name, [])
        spared = self.disposable_of(name)
        lasting = (source for source in dict.fromkeys(self.sources_of(name)) if source not in spared)
        sources = [source for source in lasting if self.holds_data(name, source)]
        return [source if source.startswith("/") else f"volume {source}" for source in sources]

    def disposable_of(self, name: str) -> set[str]:
        """Return the volumes and paths that the containers of a project mount only where files may be lost."""
        disposable: set[str] = set()
        lasting: set[str] = set()
        for container in (each for each in self.containers if project_of(each) == name):
            words = container["Labels"].get(DISPOSABLE, "").replace(",", " ").split()
            paths = tuple(f"{each.rstrip('/')}/" for each in words)
            for mount in (each for each in container.get("Mounts") or () if each.get("RW")):
                is_disposable = f"{mount.get('Destination')}/".startswith(paths)
                (disposable if is_disposable else lasting).add(mount.get("Name") or mount.get("Source"))
        return disposable - lasting

    def sources_of(self, name: str) -> Iterator[str]:
        """Yield the volumes and paths that a project uses or has used."""
        yield from (volume for volume, each in self.volumes.items() if project_of(each) == name)
        yield from (source for source, each in self.left.items() if each[0] == name)
        mounts = (mount for each in self.containers if project_of(each) == name for mount in each.get("Mounts") or ())
        for mount in (each for each in mounts if each.get("RW")):
            if mount["Type"] == "volume":
                yield mount["Name"]
            elif mount["Type"] == "bind" and not f"{mount['Source']}/".startswith(NO_DATA):
                yield mount["Source"]
        yield from (os.path.normpath(STATE / name / each) for each in self.declared.get(name, ()) if is_path(each))

    def holds_data(self, name: str, source: str) -> bool:
        """Return whether a volume or a path has a file that is not the package's."""
        if source.startswith("/"):
            listed = (line.split(" ", 2)[-1] for line in read(STATE / f"{name}.files").splitlines())
            shipped = {STATE / name / path for path in (*listed, ".env")}
            return any(path not in shipped for path in files_below(Path(source)))
        volume = self.volumes.get(source)
        if volume is None or (volume.get("Options") or {}).get("type") in NOT_ON_DISK:
            return False
        # The files of a driver or of a mount are not always there to be seen.
        is_plain = volume["Driver"] == "local" and not volume.get("Options")
        return not is_plain or any(files_below(Path(volume["Mountpoint"])))


def is_path(declared: str) -> bool:
    """Return whether an entry of the package's index is a path that may have data."""
    return declared.startswith((".", "/")) and not f"{declared}/".startswith(NO_DATA)


def project_of(described: dict[str, Any]) -> str:
    """Return the Compose project of a volume or a container."""
    return str((described.get("Labels") or {}).get(PROJECT, ""))


def files_below(top: Path) -> Iterator[Path]:
    """Yield the files in a directory and below it, or the file itself."""
    if top.is_file():
        yield top
    for parent, _, names in os.walk(top):
        yield from (Path(parent, name) for name in names)


def closed_ports() -> dict[str, Any]:
    """Return the ports that the guard closes, unless release 0.8.0 has started the application since."""
    pairs = ((GUARD / f"{path.stem}.ports", path) for path in STATE.glob("*.started"))
    current = (own for own, started in pairs if own.is_file() and own.stat().st_mtime >= started.stat().st_mtime)
    return {path.stem: json.loads(read(path) or "[]") for path in current}


def published_ports(containers: list[dict[str, Any]], name: str) -> dict[str, Any]:
    """Return the services of a project with the `ports` of their containers, as `docker compose config` has them."""
    services = {}
    for container in (each for each in containers if project_of(each) == name):
        # The list of containers has 0.0.0.0 also for a port without an address.
        settings = (ask_docker(f"/containers/{container['Id']}/json") or {}).get("HostConfig") or {}
        ports = [
            {"host_ip": each["HostIp"], "published": each["HostPort"], "target": target, "protocol": protocol}
            for key, bindings in (settings.get("PortBindings") or {}).items()
            for target, _, protocol in [key.partition("/")]
            for each in bindings or ()
        ]
        if ports:
            services[container["Labels"].get(SERVICE, "")] = {"ports": ports}
    return services


def filled_variables(env_file: ModuleType, path: Path) -> list[str]:
    """Return the variables of a secrets file that have a value."""
    values = {each.name: each.value for each in env_file.entries(read(path))}
    return sorted(key for key, text in values.items() if text.strip())


def past_secrets(env_file: ModuleType, name: str) -> dict[str, Any]:
    """Return an application's file of former secrets, its salt, and the salted digest and time of each present one."""
    text = read(PAST / f"{name}.json")
    found = re.search(r'"salt": ?"([0-9a-f]{32})"', text)
    salt = found[1] if found else os.urandom(16).hex()

    def describe(content: bytes, path: Path) -> tuple[str, int]:
        digest = hashlib.sha256(content).hexdigest()
        return hashlib.sha256(f"{salt}{digest}".encode()).hexdigest(), int(path.stat().st_mtime)

    own = SECRETS / f"{name}.env"
    held = {
        each.name: describe(each.value.encode(errors="surrogateescape"), own) for each in env_file.entries(read(own))
    }
    files = {line: Path(ROOT + line) for line in read(STATE / f"{name}.watched").splitlines()}
    held.update({line: describe(path.read_bytes(), path) for line, path in files.items() if path.is_file()})
    return {"text": text, "salt": salt, "held": held}


def main(source: str) -> None:
    """Print the answer."""
    env_file = sys.modules["env_file"] = ModuleType("env_file")
    exec(source, vars(env_file))  # noqa: S102 - the deploy's own source
    index = json.loads(read(SHIPPED / "index.json") or "[]")
    storage = Storage({each["name"]: each["data"] for each in index})
    with_secrets = (*SECRETS.glob("*.env"), *STATE.glob("*.watched"), *PAST.glob("*.json"))
    started, closed = sorted(path.stem for path in STATE.glob("*.started")), closed_ports()
    answer = {
        "started": started,
        "closed_ports": closed,
        "open_ports": {name: published_ports(storage.containers, name) for name in started if name not in closed},
        "data": {name: data for name in sorted(storage.projects()) if (data := storage.data_of(name))},
        "resumable": storage.resumable(),
        "filled": {path.stem: filled_variables(env_file, path) for path in SECRETS.glob("*.env")},
        "watched": {path.stem: read(path).splitlines() for path in STATE.glob("*.watched")},
        "variables": {path.stem: read(path) for path in SHIPPED.glob("*.variables")},
        "index": index,
        "built_in": json.loads(read(BUILT_IN) or "{}"),
        "past": {name: past_secrets(env_file, name) for name in {path.stem for path in with_secrets}},
    }
    json.dump(answer, sys.stdout)


if __name__ == "__main__":
    main(sys.argv[1])
