"""Read debs (deb(5)) on any system, and write apt's half of the repository: its indices and their signatures."""

import contextlib
import gzip
import hashlib
import lzma
import re
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from pathlib import Path

from debian.arfile import ArError
from debian.deb822 import Deb822
from debian.debfile import DebFile

from consul_docker_host.core.content import measure
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.repository.catalogue import Item, find_name_fault
from consul_docker_host.repository.signing import Signer
from consul_docker_host.repository.swap import link_file, write_bytes

# apt takes these fields of an entry to fetch and verify the file.
OF_THE_INDEX = ("Filename", "Size", "SHA256", "SHA512", "SHA1", "MD5sum")
CONTROL_CHARACTER = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")
# These have an index even if it is empty, so that their hosts find the packages for all without a warning.
USUAL_ARCHITECTURES = ("all", "amd64", "arm64")
COMPONENT = "main"
BY_HASH = "by-hash/SHA256"
DATE = "%a, %d %b %Y %H:%M:%S UTC"
# For repetitive texts preset 1 is nearly as small as the default, in a tenth of the time.
XZ_PRESET = 1
GZIP_LEVEL = 6


def read_deb(file: Path, path: str) -> Item:
    """Return the item of a deb; raise BuildError for any other file."""
    size, digest = measure(file)
    control = control_text(file)
    fields = Deb822(control)
    missing = [name for name in ("Package", "Version", "Architecture") if name not in fields]
    if missing:
        raise BuildError(f"{file}: its control file has no {' and no '.join(missing)}")
    fault = find_fault(control, fields)
    if fault:
        raise BuildError(f"{file}: its control file {fault}", hint="do not publish it before you know who made it")
    # Description is usually the last field, so the fields that apt needs to fetch the file follow it.
    stanza = f"{control.strip()}\nFilename: {path}\nSize: {size}\nSHA256: {digest}\n"
    return Item(
        name=fields["Package"],
        version=fields["Version"],
        architecture=fields["Architecture"],
        path=path,
        size=size,
        sha256=digest,
        unsigned=digest,
        texts=(stanza,),
    )


def find_fault(control: str, fields: Deb822) -> str:
    """Return why apt could read an index with this control file in another way than we do; empty if it cannot."""
    if re.search(r"\n[ \t]*\n", control.strip()):
        return "has more than one paragraph"
    if CONTROL_CHARACTER.search(control):
        return "has a control character"
    names = [name.lower() for name in re.findall(r"(?m)^([^\s:]+):", control)]
    if twice := [name for name in names if names.count(name) > 1]:
        return f"has {twice[0]} twice"
    own = [name for name in OF_THE_INDEX if name in fields]
    if own:
        return f"has {' and '.join(own)}, which the index adds"
    return find_name_fault(fields["Package"], fields["Version"], fields["Architecture"])


def control_text(file: Path) -> str:
    """Return the text of a deb's control file."""
    try:
        with DebFile(filename=str(file)) as deb:
            try:
                return str(deb.control.get_content("control", encoding="utf-8"))
            # Each part of an archive raises errors of its own: ar, tar, five compressions, the text.
            except Exception as error:
                hint = "it is damaged, or uses an unsupported compression: build it with xz or gzip"
                raise BuildError(f"{file}: its control file cannot be read: {error}", hint=hint) from error
    except (ArError, OSError, ValueError) as error:
        raise BuildError(
            f"{file}: is not a deb", hint=f"{command()} build makes one; move other files out of dist/"
        ) from error


def packages_text(items: Sequence[Item], architecture: str) -> str:
    """Return the Packages file of an architecture; apt also reads that of "all", whatever the host's is."""
    return "\n".join(item.texts[0] for item in items if item.architecture == architecture)


def architectures_of(items: Sequence[Item]) -> list[str]:
    """Return the architectures that have an index."""
    return sorted({*USUAL_ARCHITECTURES, *(item.architecture for item in items)})


def index_files(items: Sequence[Item], former: Path) -> dict[str, bytes]:
    """Return the indices of a channel by their paths below dists/CHANNEL.

    Equal indices are compressed once, or taken from the ``former`` dists/CHANNEL if it has them.
    """
    packed: dict[str, tuple[bytes, bytes, bytes]] = {}
    files: dict[str, bytes] = {}
    for architecture in architectures_of(items):
        text = packages_text(items, architecture)
        if text not in packed:
            packed[text] = _packed(text.encode(), former / COMPONENT / f"binary-{architecture}" / "Packages")
        for suffix, content in zip(("", ".gz", ".xz"), packed[text], strict=True):
            files[f"{COMPONENT}/binary-{architecture}/Packages{suffix}"] = content
    return files


def _packed(plain: bytes, former: Path) -> tuple[bytes, bytes, bytes]:
    """Return an index uncompressed, by gzip and by xz."""
    with contextlib.suppress(OSError):
        if former.read_bytes() == plain:
            return plain, former.with_suffix(".gz").read_bytes(), former.with_suffix(".xz").read_bytes()
    small = lzma.compress(plain, preset=XZ_PRESET)
    return plain, gzip.compress(plain, compresslevel=GZIP_LEVEL, mtime=0), small


def release_text(channel: str, files: Mapping[str, bytes], *, now: datetime, valid_days: int) -> str:
    """Return the Release file, which lists the indices' hashes (Debian's wiki: DebianRepository/Format)."""
    architectures = sorted({path.split("binary-")[1].split("/")[0] for path in files})
    lines = [
        f"Origin: {PROJECT}",
        f"Label: {PROJECT}",
        f"Suite: {channel}",
        f"Codename: {channel}",
        f"Date: {now.strftime(DATE)}",
    ]
    if valid_days:
        lines.append(f"Valid-Until: {(now + timedelta(days=valid_days)).strftime(DATE)}")
    lines += [
        "Acquire-By-Hash: yes",
        f"Architectures: {' '.join(architectures)}",
        f"Components: {COMPONENT}",
        f"Description: Packages of {PROJECT}, {channel}",
        "SHA256:",
    ]
    lines += [f" {digest(content)} {len(content)} {path}" for path, content in sorted(files.items())]
    return "\n".join((*lines, ""))


def digest(content: bytes) -> str:
    """Return the SHA-256 in hexadecimal."""
    return hashlib.sha256(content).hexdigest()


def write_channel(folder: Path, files: Mapping[str, bytes], release: str, signer: Signer) -> None:
    """Write dists/CHANNEL: indices under their names and their hashes, the Release file, both forms of signature."""
    for path, content in files.items():
        by_hash = folder / Path(path).parent / BY_HASH / digest(content)
        if not by_hash.exists():
            write_bytes(by_hash, content)
        (folder / path).unlink(missing_ok=True)
        link_file(by_hash, folder / path)
    with ThreadPoolExecutor(max_workers=2) as pool:
        inside, apart = pool.submit(signer.clearsigned, release), pool.submit(signer.signature, release)
    write_bytes(folder / "InRelease", inside.result().encode())
    write_bytes(folder / "Release.gpg", apart.result().encode())
    write_bytes(folder / "Release", release.encode())
