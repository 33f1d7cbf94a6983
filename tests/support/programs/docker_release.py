"""Docker's engine of today with its client, built from source: the archives that all tests reach have older ones.

containerd and runc are the machine's own.
"""

from pathlib import Path

from consul_docker_host.core.locks import Lock
from consul_docker_host.core.workspace import cache_folder, content_key, replacing
from consul_docker_host.testbed.golang import build_program

SOURCE = Path(__file__).with_name("docker-source")
# The release whose sources go.mod pins: the engine's module has a version of its own.
VERSION = "29.8.1"
ENGINE_VERSION = "github.com/moby/moby/v2/dockerversion.Version"
CLIENT_VERSION = "github.com/docker/cli/cli/version.Version"
# Each program's package, and the variable that has its version.
PROGRAMS = {
    "dockerd": ("github.com/moby/moby/v2/cmd/dockerd", ENGINE_VERSION),
    "docker-proxy": ("github.com/moby/moby/v2/cmd/docker-proxy", ENGINE_VERSION),
    "docker": ("github.com/docker/cli/cmd/docker", CLIENT_VERSION),
}
# The client's module names no version of Go, and would be compiled as one of 2021.
OPTIONS = ("-gcflags=github.com/docker/cli/...=-lang=go1.26",)


def folder_name() -> str:
    """Return the name of the programs' directory in the cache."""
    return content_key([VERSION, *(path.read_bytes() for path in sorted(SOURCE.iterdir()))])[:12]


def docker_folder() -> Path:
    """Return the directory with the programs, built on the first call."""
    folder = cache_folder("docker", folder_name())
    with Lock(folder / "lock"):
        for name, (package, variable) in PROGRAMS.items():
            program = folder / name
            if not program.exists():
                with replacing(program, mode=0o755) as beside:
                    build_program(SOURCE, package, beside, variables={variable: VERSION}, options=OPTIONS)
    return folder
