"""Podman of other releases of Debian with the programs that it calls, as a small root in the user's cache."""

import contextlib
import tempfile
from pathlib import Path

from consul_docker_host.core import run
from consul_docker_host.core.workspace import cache_folder, content_key

SUITES = ("trixie", "forky")
# base-files has the links from /bin and /lib to /usr; netavark calls nft.
PACKAGES = ("base-files", "coreutils", "podman", "crun", "netavark", "aardvark-dns", "nftables")
SECONDS = 600.0


def command(suite: str) -> list[str]:
    """Return the beginning of the command that unpacks the programs; the directory follows."""
    # A release in the making has lists that expire after some days, and a proxy may keep them for longer.
    expiry = '--aptopt=Acquire::Check-Valid-Until "false"'
    return ["mmdebstrap", "--variant=extract", "--format=directory", expiry, f"--include={','.join(PACKAGES)}", suite]


def folder_name(suite: str) -> str:
    """Return the name of the root in the cache."""
    return f"{suite}-{content_key(command(suite))[:12]}"


def podman_root(suite: str) -> Path:
    """Return the root with the programs, made on the first call."""
    section = cache_folder("podman")
    folder = section / folder_name(suite)
    if not folder.is_dir():
        with tempfile.TemporaryDirectory(dir=section) as beside:
            run.run(
                [*command(suite), f"{beside}/root"],
                timeout=SECONDS,
                env=run.network_environment(),
                hint="it needs mmdebstrap, debian-archive-keyring and Debian's archive",
            )
            with contextlib.suppress(OSError):  # another worker was quicker
                Path(beside, "root").rename(folder)
    return folder
