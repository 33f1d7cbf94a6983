"""pull.py SECONDS: pulls the images that the host lacks for the Compose projects on standard input.

The input has, by application, its "files" in Base64, those that are its "compose_files", the package's "variables", and
its "secrets", which are null if the host's own file stays. The answer lists each image that its registry does not have.
Any other failure is left to the application's unit, which pulls as well, and does so before it stops a container.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = os.environ.get("CONSUL_DOCKER_HOST_ROOT", "")
SECRETS = Path(f"{ROOT}/etc/consul-docker-host/applications")
_PULLED = Path(f"{ROOT}/var/lib/consul-docker-host-applications/images.pulled")
# How Docker's two image stores report that a registry has answered, and lacks the image.
MISSING = re.compile(r"manifest unknown|name unknown|no matching manifest|repository does not exist|: not found$")


class Programs:
    """Runs programs with the environment of an application's unit, until the time is over."""

    def __init__(self, seconds: float) -> None:
        self.end = time.monotonic() + seconds
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(Path("~root").expanduser())}

    def run(self, *argv: str) -> subprocess.CompletedProcess[str]:
        """Return the result of a program; one that is missing or too slow has failed."""
        options: dict[str, Any] = {"env": self.environment, "cwd": "/", "encoding": "utf-8", "errors": "replace"}
        try:
            seconds = self.end - time.monotonic()
            return subprocess.run(argv, input="", capture_output=True, timeout=seconds, check=False, **options)
        except (OSError, subprocess.TimeoutExpired):
            return subprocess.CompletedProcess(argv, 1, "", "")


def unpack(name: str, project: dict[str, Any], directory: Path) -> None:
    """Write the project's files, and its .env as the unit would."""
    for path, content in project["files"].items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_bytes(base64.b64decode(content))
    secrets = project["secrets"]
    own = SECRETS / f"{name}.env"
    if secrets is None:
        secrets = own.read_text(encoding="utf-8-sig", errors="surrogateescape") if own.is_file() else ""
    (directory / ".env").write_text(project["variables"] + secrets, encoding="utf-8", errors="surrogateescape")


def pull(programs: Programs, name: str, files: list[str], directory: Path) -> Iterator[dict[str, str]]:
    """Pull the project's images that the host lacks, and yield those that do not exist."""
    compose = ["docker", "compose", "--ansi=never", f"--project-name={name}", f"--project-directory={directory}"]
    compose += [f"--file={directory / file}" for file in files]
    config = programs.run(*compose, "config", "--format=json")
    services = {} if config.returncode else json.loads(config.stdout).get("services") or {}
    pulled = {each["image"]: service for service, each in services.items() if is_pulled(each)}
    for image, service in pulled.items():
        if programs.run("docker", "image", "inspect", "--format={{.Id}}", image).returncode:
            done = programs.run(*compose, "pull", "--quiet", service)
            if not done.returncode:
                _note_pull(programs, image)
            reason = done.stderr.strip().rpartition("\n")[2]
            if done.returncode and MISSING.search(reason):
                yield {"application": name, "image": image, "reason": reason}


def _note_pull(programs: Programs, image: str) -> None:
    """Write the record of the host's pulled_images.py, so that a later update removes the image if it never serves."""
    if ident := programs.run("docker", "image", "inspect", "--format={{.Id}}", image).stdout.strip():
        record = json.dumps([image, ident]).encode()
        with contextlib.suppress(OSError):
            _PULLED.mkdir(mode=0o700, parents=True, exist_ok=True)
            (_PULLED / f"{hashlib.sha256(record).hexdigest()}.json").write_bytes(record)


def is_pulled(service: dict[str, Any]) -> bool:
    """Return whether a service's image comes from a registry."""
    return bool(service.get("image")) and service.get("pull_policy") not in {"never", "build"}


def main(seconds: str) -> None:
    """Pull, and print the answer."""
    programs = Programs(float(seconds))
    projects = json.load(sys.stdin)
    missing: list[dict[str, str]] = []
    # A request would start a Docker that is stopped.
    docker = programs.run("systemctl", "is-active", "--quiet", "docker.service", "snap.docker.dockerd.service")
    for name, project in () if docker.returncode else projects.items():
        # The directory is in memory, and only root can enter it.
        with tempfile.TemporaryDirectory(prefix="consul-docker-host-pull-", dir=f"{ROOT}/run") as directory:
            unpack(name, project, Path(directory))
            missing += pull(programs, name, project["compose_files"], Path(directory))
    json.dump(missing, sys.stdout)


if __name__ == "__main__":
    main(sys.argv[1])
