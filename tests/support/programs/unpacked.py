"""Debian packages whose programs tests use without an installation, which would change the machine."""

import contextlib
import re
import tempfile
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run


def unpack(folder: Path, *packages: str) -> None:
    """Download the packages and unpack them into a folder of the user's cache, unless it is there already."""
    if folder.is_dir():
        return
    download = ["apt-get", "download", *packages]
    with tempfile.TemporaryDirectory(dir=folder.parent) as beside:
        try:
            run(download, cwd=Path(beside))
        except BuildError:
            # The machine's lists are missing or old, and only root could replace them.
            Path(beside, "lists/partial").mkdir(parents=True)
            own = ["-o", f"Dir::State::Lists={beside}/lists", "-o", f"Dir::Cache={beside}"]
            run(["apt-get", "update", "-qq", *own])
            run([*download, *own], cwd=Path(beside))
        for deb in Path(beside).glob("*.deb"):
            run(["dpkg-deb", "--extract", str(deb), f"{beside}/unpacked"])
        with contextlib.suppress(OSError):  # another worker was quicker
            Path(beside, "unpacked").rename(folder)


def unpacked_command(folder: Path, package: str, program: str) -> tuple[str, ...]:
    """Unpack a package and the libraries that the machine lacks; return the words that run a program of it."""
    simulated = run(["apt-get", "install", "--simulate", "--no-install-recommends", package], check=False).stdout
    unpack(folder, package, *re.findall(r"^Inst (lib\S+)", simulated, re.MULTILINE))
    libraries = ":".join(str(each) for each in folder.glob("**/lib/*-linux-gnu"))
    return "env", f"LD_LIBRARY_PATH={libraries}", str(folder / program)
