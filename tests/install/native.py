"""The programs that register containers, each with the Docker and the Consul that it is given."""

import json
import sys
from pathlib import Path

from tests.host.conftest import SCRIPTS, render

ADDRESS = "10.1.2.3"
NATIVE = "native"


def engine_command(
    engine: str, registrator: Path, folder: Path, *, socket: Path, consul: str, resync: int = 1, options: str = ""
) -> tuple[list[str], dict[str, str]]:
    """Return the command and the variables of an engine: the package's own program, or Registrator's at its path.

    Registrator looks at everything each ``resync`` seconds.
    """
    if engine != NATIVE:
        flags = ["-ip", ADDRESS, "-cleanup", "-resync", str(resync), "-retry-attempts", "-1", "-deregister", "always"]
        flags += options.split()
        return [str(registrator), *flags, f"consul://{consul}"], {"DOCKER_HOST": f"unix://{socket}"}
    settings = f"HOST_IP={ADDRESS}\nREGISTRATOR_OPTIONS='{options}'\n"
    return native_command(folder, socket=socket, consul=consul, settings=settings)


def native_command(
    folder: Path, *, socket: Path, consul: str, settings: str = "", subcommand: str = "registrar"
) -> tuple[list[str], dict[str, str]]:
    """Return the command and its variables; it finds Docker at the socket, and Consul at HOST:PORT."""
    root = folder / "root"
    if not root.exists():
        render(root)
        (root / "run").mkdir()
        (root / "run/docker.sock").symlink_to(socket)
        (root / "etc/default/consul-docker-host").write_text(settings)
        address, _, port = consul.partition(":")
        defaults = root / SCRIPTS / "defaults.json"
        defaults.write_text(json.dumps(json.loads(defaults.read_text()) | {"address": address, "http_port": int(port)}))
    return [sys.executable, "-ISB", str(root / SCRIPTS), subcommand], {"CONSUL_DOCKER_HOST_ROOT": str(root)}
