"""Read rpms, and write dnf's half of the repository: its metadata, and the signature of repomd.xml.

createrepo_c's library is a wheel that the lock pins. It works on systems without a package of createrepo_c, and returns
the text of each package, so that only new ones are read.
"""

import hashlib
import importlib
import struct
from collections.abc import Sequence
from pathlib import Path
from types import ModuleType

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.repository.catalogue import Item, find_name_fault
from consul_docker_host.repository.signing import Signer
from consul_docker_host.repository.swap import settle, write_bytes

LEAD_SIZE = 96
LEAD_MAGIC = b"\xed\xab\xee\xdb"
HEADER_MAGIC = b"\x8e\xad\xe8"
CHANGES = 10  # the default of createrepo_c for entries of the changelog
REPODATA = "repodata"


def load_library() -> ModuleType:
    """Import createrepo_c, which takes 40 ms that a run without new rpms does not need."""
    try:
        return importlib.import_module("createrepo_c")
    except ImportError as error:
        hint = "its wheel needs GLib: apt-get install libglib2.0-0, or dnf install glib2"
        raise BuildError(f"createrepo_c cannot be loaded: {error}", hint=hint) from error


def read_rpm(file: Path, path: str) -> Item:
    """Return the item of an rpm; raise BuildError for any other file."""
    createrepo_c = load_library()
    data = file.read_bytes()
    unsigned = unsigned_digest(data, file)
    try:
        package = createrepo_c.package_from_rpm(str(file), location_href=path, changelog_limit=CHANGES)
    except (createrepo_c.CreaterepoCError, OSError) as error:
        raise BuildError(f"{file}: is not an rpm: {error}") from error
    fault = find_name_fault(package.name, f"{package.version}-{package.release}", package.arch)
    if fault:
        raise BuildError(f"{file}: its header {fault}", hint="do not publish it before you know who made it")
    return Item(
        name=package.name,
        version=f"{package.version}-{package.release}",
        architecture=package.arch,
        path=path,
        size=len(data),
        sha256=package.pkgId,
        unsigned=unsigned,
        texts=tuple(createrepo_c.xml_dump(package)),
    )


def unsigned_digest(data: bytes, file: Path) -> str:
    """Return the SHA-256 of everything after an rpm's signature header, which signing does not change."""
    head = data[LEAD_SIZE : LEAD_SIZE + 16]
    if data[:4] != LEAD_MAGIC or len(head) < 16 or head[:3] != HEADER_MAGIC:
        raise BuildError(f"{file}: is not an rpm", hint=f"{command()} build makes one; move other files out of dist/")
    entries, size = struct.unpack(">II", head[8:16])
    length = 16 + 16 * entries + size
    start = LEAD_SIZE + length + (-length) % 8
    return hashlib.sha256(data[start:]).hexdigest()


def write_metadata(folder: Path, items: Sequence[Item], signer: Signer) -> None:
    """Write rpm/CHANNEL/repodata: files named by their checksums, repomd.xml that lists them, and its signature."""
    createrepo_c = load_library()
    repodata = folder / REPODATA
    repodata.mkdir(parents=True, exist_ok=True)
    repomd = createrepo_c.Repomd()
    xml_files = {
        "primary": createrepo_c.PrimaryXmlFile,
        "filelists": createrepo_c.FilelistsXmlFile,
        "other": createrepo_c.OtherXmlFile,
    }
    for number, (name, xml_file) in enumerate(xml_files.items()):
        path = repodata / f"{name}.xml.gz"
        xml = xml_file(str(path), createrepo_c.GZ_COMPRESSION)
        xml.set_num_of_pkgs(len(items))
        for item in items:
            xml.add_chunk(item.texts[number])
        xml.close()
        record = createrepo_c.RepomdRecord(name, str(path))
        record.fill(createrepo_c.SHA256)
        record.rename_file()
        repomd.set_record(record)
    text = repomd.xml_dump()
    write_bytes(repodata / "repomd.xml", text.encode())
    write_bytes(repodata / "repomd.xml.asc", signer.signature(text).encode())
    for path in repodata.iterdir():
        settle(path)
