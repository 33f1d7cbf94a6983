"""Package Consul for closed networks, only from the official release archive.

The archive is verified: its checksum is in SHA256SUMS, and HashiCorp has signed SHA256SUMS. The user provides
HashiCorp's public key, because a key that came with this project would prove nothing. Never publish the packages:
Consul's licence (BUSL) forbids it. They are in dist/consul/, which `inv repo` includes only with --with-consul.
"""

import re
import tempfile
import zipfile
from dataclasses import dataclass, replace
from datetime import date
from pathlib import Path

from consul_docker_host.backends import choose_backend
from consul_docker_host.consul_release.index import RELEASES, release_of
from consul_docker_host.core import proxy
from consul_docker_host.core.architectures import ARCHITECTURES, architecture_of, own_architecture
from consul_docker_host.core.download import check_digest, fetch, is_address
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import say, stage, table, warn
from consul_docker_host.core.run import run
from consul_docker_host.core.versions import is_within
from consul_docker_host.core.workspace import Workspace, fresh_folder, move_file, only_one
from consul_docker_host.package import control
from consul_docker_host.package.changelog import Release, read_changelog
from consul_docker_host.package.description import FORMATS
from consul_docker_host.package.plans import make_consul_plan
from consul_docker_host.repository.signing import verify_signature
from consul_docker_host.settings.model import Settings

VERSION = re.compile(r"[0-9]+\.[0-9]+\.[0-9]+")
SERIES = re.compile(r"[0-9]+\.[0-9]+")
ARCHIVE = re.compile(r"consul_(?P<version>[^_]+)_linux_(?P<architecture>amd64|arm64)\.zip")
PROGRAM = re.compile(r"Consul v(?P<version>[0-9][0-9A-Za-z.+-]*)")
LICENCE = "LICENSE.txt"
KEY_HINT = "HashiCorp's public key, from https://www.hashicorp.com/trust/security or a machine that has it, as a file"


@dataclass(frozen=True, slots=True, kw_only=True)
class Archive:
    """A verified release archive: its file, Consul's version, Debian's name of the architecture."""

    file: Path
    version: str
    architecture: str


def build_packages(
    work: Workspace,
    settings: Settings,
    *,
    version: str,
    archive: str,
    key: str,
    backend: str,
    architecture: str = "",
) -> None:
    """Build dist/consul/ from the archive, a file or an address; empty: HashiCorp's own address.

    From there it is for ``architecture``, by default this machine's; an archive has its own. ``version`` is a
    release or a series; empty: that of the settings.
    """
    mistakes, setting = Mistakes(), settings.consul.version
    with mistakes.collected():
        version = release_in_archive(version or setting, archive)
        if archive or not SERIES.fullmatch(version):
            check_version(version, archive)
    with mistakes.collected():
        machine = archive_architecture(architecture, archive)
    if not key or not Path(key).is_file():
        reason = f"--hashicorp-key {key}: no such file" if key else "--hashicorp-key: is missing"
        mistakes.add(f"{reason}; it is needed to verify the archive's signature", hint=KEY_HINT)
    with mistakes.collected():
        choice = choose_backend(backend)
    mistakes.refuse()
    version = release_of(version)
    if setting and not is_within(version, setting):
        warn(f'consul.version is "{setting}", so hosts with its pin do not install Consul {version}')
    source = archive or f"{RELEASES}/{version}/consul_{version}_linux_{machine}.zip"
    with tempfile.TemporaryDirectory(prefix="consul-") as name:
        with stage(f"verifying {source}"):
            verified = verified_archive(source, version, Path(key), Path(name))
            program, licence, day = unpack(verified)
        release = _official(version, day)
        with only_one(work), fresh_folder(work) as folder, stage(f"{choice.name} writes deb, rpm"):
            plan = make_consul_plan(
                settings, work, program=program, licence=licence, release=release, architecture=verified.architecture
            )
            built = []
            for package_format in FORMATS:
                # HashiCorp's own debs have a revision, but our debs are native packages without one.
                own = replace(plan, version=f"{version}-1") if package_format == "deb" else plan
                path = Path(folder, control.artefact_name(own, package_format))
                choice.build(own, package_format, path)
                path.chmod(0o644)
                built.append(path)
            (work.dist / "consul").mkdir(exist_ok=True)
            placed = [move_file(path, work.dist / "consul" / path.name) for path in built]
    rows = [(f"dist/consul/{path.name}", f"{path.stat().st_size / 2**20:.1f} MiB", choice.name) for path in placed]
    for line in table(("made", "size", "by"), rows):
        say(line)
    say(f"for internal use only: Consul's licence (BUSL) forbids publishing them; {command()} repo --with-consul")


def release_in_archive(version: str, archive: str) -> str:
    """Return the release of the user's archive in place of a series, which needs no network; else ``version``."""
    if not archive or not SERIES.fullmatch(version):
        return version
    match = ARCHIVE.fullmatch(archive.rpartition("/")[2])
    if not match or not is_within(match["version"], version):
        hint = f"use consul_{version}.PATCH_linux_amd64.zip, or name the archive's release with --version"
        raise BuildError(f"--archive {archive}: is not an archive of Consul {version} for Linux", hint=hint)
    return match["version"]


def check_version(version: str, archive: str) -> None:
    """Raise BuildError if this is not a version of Consul, or if the user's archive is not named after it."""
    if not VERSION.fullmatch(version):
        reason = f"--version {version}: is not a Consul version" if version else "--version: is missing"
        raise BuildError(reason, hint="for example --version 2.0.3, or set consul.version in cdh.toml")
    if archive:
        match_archive(archive, version)


def archive_architecture(wanted: str, archive: str) -> str:
    """Return the architecture of the archive to fetch: the one that is ``wanted``, else this machine's."""
    supported = ARCHITECTURES.values()
    if wanted and archive:
        raise BuildError("--architecture: cannot be combined with --archive, whose name has it", hint="leave one out")
    if wanted and wanted not in supported:
        raise BuildError(f"--architecture {wanted}: no such release archive", hint=f"use {' or '.join(supported)}")
    return wanted or own_architecture() or "amd64"


def match_archive(source: str, version: str) -> re.Match[str]:
    """Return the parts of an archive's name; raise BuildError unless it names this version for Linux."""
    match = ARCHIVE.fullmatch(source.rpartition("/")[2])
    if not match or match["version"] != version:
        hint = f"use consul_{version}_linux_amd64.zip or consul_{version}_linux_arm64.zip"
        raise BuildError(f"--archive {source}: is not the archive of Consul {version} for Linux", hint=hint)
    return match


def package_of(
    work: Workspace, settings: Settings, program: Path, folder: Path, *, emulated: tuple[str, ...] = ()
) -> Path:
    """Build a Debian package of a program that the user provides, and return its path in ``folder``.

    The program is not verified: the user vouches for it. Its date is our own release's, so the package is reproducible.
    ``emulated`` are the words that run a program of its architecture.
    """
    architecture = architecture_of(program)
    if not architecture:
        supported = " or ".join(ARCHITECTURES.values())
        raise BuildError(f"{program}: is built for another architecture", hint=f"use one for {supported}")
    result = run([*emulated, str(program.absolute()), "version"], check=False)
    match = PROGRAM.match(result.stdout)
    if result.returncode or not match:
        reason = f"does not report which version of Consul it is: {result.output.strip()[:200] or 'nothing'}"
        raise BuildError(f"{program}: {reason}", hint="`consul version` must print a line such as: Consul v1.22.7")
    version = match["version"].replace("-", "~")
    day = read_changelog(work.root / "CHANGELOG.md")[0].day
    release = Release(version=version, day=day, notes=(f"Consul {version}, a program given to an image.",))
    return _write_deb(work, settings, folder, (program.read_bytes(), b""), release, architecture)


def package_of_archive(work: Workspace, settings: Settings, archive: Archive, folder: Path) -> Path:
    """Build a Debian package of a verified archive, and return its path in ``folder``."""
    program, licence, day = unpack(archive)
    return _write_deb(work, settings, folder, (program, licence), _official(archive.version, day), archive.architecture)


def _official(version: str, day: date) -> Release:
    return Release(version=version, day=day, notes=(f"Consul {version} from the official release archive.",))


def _write_deb(
    work: Workspace, settings: Settings, folder: Path, content: tuple[bytes, bytes], release: Release, architecture: str
) -> Path:
    program, licence = content
    choice = choose_backend("auto")
    with only_one(work), stage(f"packing consul {release.version}"):
        plan = make_consul_plan(
            settings, work, program=program, licence=licence, release=release, architecture=architecture
        )
        own = replace(plan, version=f"{release.version}-1")
        path = folder / control.artefact_name(own, "deb")
        choice.build(own, "deb", path)
    return path


def verified_archive(source: str, version: str, key: Path, folder: Path) -> Archive:
    """Return the archive, downloaded into ``folder`` from an address; raise BuildError unless it is HashiCorp's."""
    match, name = match_archive(source, version), source.rpartition("/")[2]
    beside, mistakes, files = source.removesuffix(name), Mistakes(), []
    for part in (f"consul_{version}_SHA256SUMS", f"consul_{version}_SHA256SUMS.sig", name):
        with mistakes.collected():
            files.append(fetch_file(f"{beside}{part}", folder))
    mistakes.refuse()
    sums, signature, file = files
    verify_signature(sums, signature, key)
    hint = "fetch the archive again; do not use this one"
    check_digest(file, name=name, sums=sums, source=source, hint=hint)
    return Archive(file=file, version=version, architecture=match["architecture"])


def fetch_file(source: str, folder: Path) -> Path:
    """Return a file on this disk, or one that is downloaded from an address into ``folder``."""
    if is_address(source):
        try:
            return fetch(source, folder / source.rpartition("/")[2])
        except OSError as error:
            hint = "without network access: download the files elsewhere and use --archive FILE"
            raise BuildError(f"{source}: {error} {proxy.note(source)}", hint=hint) from error
    path = Path(source)
    if not path.is_file():
        hint = "put the archive, consul_VERSION_SHA256SUMS and consul_VERSION_SHA256SUMS.sig into one directory"
        raise BuildError(f"{path}: no such file", hint=hint)
    return path


def unpack(archive: Archive) -> tuple[bytes, bytes, date]:
    """Return the program, its licence (empty if the archive has none), and its date, the time stamp of all files."""
    try:
        with zipfile.ZipFile(archive.file) as opened:
            entry = opened.getinfo("consul")
            licence = opened.read(LICENCE) if LICENCE in opened.namelist() else b""
            return opened.read(entry), licence, date(*entry.date_time[:3])
    except (zipfile.BadZipFile, KeyError, ValueError) as error:
        raise BuildError(
            f"{archive.file}: {error}", hint="download the archive again: it must contain the program consul"
        ) from error
