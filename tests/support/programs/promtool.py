"""promtool, unpacked from Debian's package: conda-forge's Prometheus lacks it, and installing starts a server."""

import shutil
import tempfile
from pathlib import Path

from consul_docker_host.core import run
from consul_docker_host.core.workspace import built_once, cache_folder
from consul_docker_host.testbed.consul_binary import architecture

NAME = "promtool"
# It has a package of its own since Debian 13.
UNPACK = 'cd "$1" && { apt-get download promtool || apt-get download prometheus; } && dpkg-deb --extract ./*.deb .'


def cached_name() -> str:
    """Return the name of its file in the cache."""
    return f"{NAME}-{architecture()}"


def path() -> Path:
    """Return the program on the PATH, or else the one in the cache."""
    found = shutil.which(NAME)
    return Path(found) if found else built_once(cache_folder(NAME) / cached_name(), _fetch)


def _fetch(target: Path) -> None:
    with tempfile.TemporaryDirectory(prefix=f"{NAME}-") as folder:
        hint = "run apt-get update, or put promtool on the PATH"
        run.run(["sh", "-c", UNPACK, "sh", folder], env=run.network_environment(), hint=hint)
        shutil.copy(Path(folder, "usr/bin", NAME), target)
