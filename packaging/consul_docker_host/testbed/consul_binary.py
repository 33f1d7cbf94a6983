"""Provide a real Consul for the parsers and the tests: HashiCorp's release if it can be downloaded, else from source.

Only 1.14 is built from source: each later series needs two Go modules that are not open source.
"""

import os
import platform
import re
import shutil
import tempfile
import zipfile
from pathlib import Path

from consul_docker_host.consul_release import index
from consul_docker_host.core import proxy, run
from consul_docker_host.core.architectures import ARCHITECTURES, own_architecture
from consul_docker_host.core.download import check_digest, fetch
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.programs import CONSUL_VARIABLE
from consul_docker_host.core.workspace import ROOT, cache_path, content_key, replacing
from consul_docker_host.testbed.golang import MissingGoError, build_program

# The versions that the tests run with. The first one can also be built from source, and is the default; the workflow
# "check" runs tests with the others.
VERSIONS = ("1.14.11", "1.22.7", "2.0.4", "2.1.0")
# Names another version for a run of the tests.
VARIABLE = CONSUL_VARIABLE
VERSION = os.environ.get(VARIABLE) or VERSIONS[0]
SOURCE = ROOT / "packaging" / "testbed" / "consul"  # go.mod and go.sum, and the package's files
RELEASES = "https://releases.hashicorp.com"
CONNECT_SECONDS = 5.0
DOWNLOAD_SECONDS = 300.0


class UnavailableError(BuildError):
    """A release cannot be downloaded, or cannot be built either."""


def architecture() -> str:
    """Return Debian's and Go's name of the machine's architecture."""
    if not own_architecture():
        reason = f"{platform.machine()}: no Consul for this architecture"
        raise BuildError(reason, hint="supported: " + ", ".join(ARCHITECTURES))
    return own_architecture()


def consul_folder(version: str = VERSION, machine: str = "") -> Path:
    """Return the folder in the user's cache that has this version; it may not be there yet."""
    pins = [(SOURCE / name).read_bytes() for name in ("go.mod", "go.sum")]
    return cache_path("consul", content_key([version, machine or architecture(), *pins])[:12])


def consul_binary(version: str = VERSION, machine: str = "") -> Path:
    """Return the path of the Consul program, from the cache after the first call.

    ``machine`` is the architecture that it is for, empty for this machine's own.
    """
    binary = consul_folder(version, machine) / "consul"
    with Lock(binary.parent / "lock"):
        if not binary.exists():
            with replacing(binary, mode=0o755) as beside:
                try:
                    fetch_release(version, beside, machine)
                except UnavailableError as error:
                    _build(version, beside, machine, failure=error.message)
                if machine in ("", architecture()):
                    check_version(beside, version)
    return binary


def _build(version: str, target: Path, machine: str, *, failure: str) -> None:
    """Build a release from source after its download has ended with ``failure``, or say how to get it."""
    reason = f"cannot download Consul {version}: {failure}"
    hint = f"make the site reachable, or set {index.MIRROR_VARIABLE} to a mirror of it"
    if not is_buildable(version):
        raise UnavailableError(reason, hint=hint)
    try:
        build_program(SOURCE, "github.com/hashicorp/consul", target, architecture=machine)
    except MissingGoError as error:
        raise UnavailableError(f"{reason}; {error.message}", hint=f"{hint}; to build it, {error.hint}") from error


def cached_releases(series: str) -> list[str]:
    """Return the releases of a series such as "2.0" that the cache has, the newest first."""
    releases = (f"{series}.{patch}" for patch in range(99, -1, -1))
    return [release for release in releases if (consul_folder(release) / "consul").exists()]


def fetch_release(version: str, target: Path, machine: str = "", *, product: str = "consul") -> None:
    """Download HashiCorp's own program to ``target``; UnavailableError has the URL that failed, with its reason."""
    site = (index.mirror() if product == "consul" else "") or f"{RELEASES}/{product}"
    name, place = f"{product}_{version}_linux_{machine or architecture()}.zip", f"{site}/{version}"
    with tempfile.TemporaryDirectory(prefix=f"{product}-") as folder:
        sums, archive = Path(folder, "SHA256SUMS"), Path(folder, name)
        for url, path in ((f"{place}/{product}_{version}_SHA256SUMS", sums), (f"{place}/{name}", archive)):
            try:
                fetch(url, path, connect=CONNECT_SECONDS, seconds=DOWNLOAD_SECONDS)
            except OSError as error:  # no route, no such name, refused, too slow
                raise UnavailableError(f"{url}: {getattr(error, 'reason', error)} {proxy.note(url)}") from error
        check_digest(archive, name=name, sums=sums, source=f"{place}/{name}", hint="try again later")
        with zipfile.ZipFile(archive) as opened, opened.open(product) as program, target.open("wb") as output:
            shutil.copyfileobj(program, output)


def is_buildable(version: str) -> bool:
    """Return whether this is the version that go.mod pins."""
    return f"github.com/hashicorp/consul v{version} " in (SOURCE / "go.mod").read_text()


def version_of(program: Path) -> str:
    """Make a program executable, and return the version of Consul that it reports, such as 2.0.3+ent."""
    program.chmod(0o755)
    result = run.run([str(program), "version"], timeout=60, check=False)
    match = re.match(r"Consul v(\d+\.\d+\.\d+[\w.+-]*)", result.stdout, re.ASCII)
    if result.returncode or not match:
        said = result.output.strip().partition("\n")[0][:100] or f"nothing, and exits with {result.returncode}"
        raise BuildError(f"`consul version` prints {said}", hint="the file is incomplete, or is not Consul")
    return match[1]


def check_version(program: Path, version: str) -> None:
    """Run the program once, so that a partial download or a build for another machine is not cached."""
    found = version_of(program)
    if not re.match(rf"{re.escape(version)}(?!\d)", found):
        raise BuildError(f"{program}: is not Consul {version}, but {found}")
