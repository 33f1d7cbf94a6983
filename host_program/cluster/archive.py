"""Write and read a backup: a tar.gz with a manifest, Consul's snapshot, and the files that a new server needs.

Users keep backups for years, so a later version reads this format. No name in an archive is used as a path.
"""

from __future__ import annotations

import contextlib
import gzip
import io
import json
import os
import tarfile
import time
from collections.abc import Iterator, Mapping
from typing import IO, NamedTuple

from host_program.cluster import snapshot
from host_program.system.files import LIMIT, open_regular
from host_program.system.output import PROGRAM, Failure, shorten

FORMAT = 1
MANIFEST, SNAPSHOT, SETTINGS = "manifest.json", "consul.snap", "settings"
# Directories: the files of a membership by their names, and other secrets by their keys in the settings.
MEMBERSHIP, SECRETS = "cluster", "secrets"
PARTIAL = ".partial"


class Manifest(NamedTuple):
    """When and where a backup was made.

    ``cluster`` is the ID of a cluster of `init`, and else empty. ``servers`` and ``clients`` have ADDRESS:PORT by node
    name: the port of Raft, and that of gossip. ``settings`` are keys of the settings file that all servers share.
    ``lacks`` names the administrator's files of Consul with secrets or ACLs, which are not in the backup.
    """

    created: str
    node: str
    cluster: str
    datacenter: str
    domain: str
    ports: str
    servers: dict[str, str]
    clients: dict[str, str]
    settings: dict[str, str]
    lacks: str


class Backup(NamedTuple):
    """A verified backup: its path, its manifest, its small files by name, and the snapshot with its size."""

    path: str
    manifest: Manifest
    files: dict[str, bytes]
    snapshot: IO[bytes]
    size: int

    def of_membership(self, name: str) -> str:
        """Return the text of a file of the membership; empty if the backup lacks it."""
        return self.files.get(f"{MEMBERSHIP}/{name}", b"").decode()


def write(path: str, manifest: Manifest, files: Mapping[str, bytes], data: IO[bytes]) -> None:
    """Write a backup that only root can read. It gets its name when it is verified; a failure leaves no file."""
    partial = path + PARTIAL
    small = {MANIFEST: json.dumps({"format": FORMAT, **manifest._asdict()}, indent=2).encode(), **files}
    contents: dict[str, IO[bytes]] = {name: io.BytesIO(content) for name, content in small.items()}
    with contextlib.suppress(FileNotFoundError):
        os.unlink(partial)
    try:
        with open(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600), "wb") as file:
            # The snapshot is compressed already.
            with tarfile.open(fileobj=file, mode="w:gz", compresslevel=1) as tar:
                for name, content in {**contents, SNAPSHOT: data}.items():
                    entry = tarfile.TarInfo(name)
                    entry.size, entry.mode, entry.mtime = content.seek(0, os.SEEK_END), 0o600, int(time.time())
                    content.seek(0)
                    tar.addfile(entry, content)
            file.flush()
            os.fsync(file.fileno())
        with opened(partial):
            os.replace(partial, path)
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(partial)


@contextlib.contextmanager
def opened(path: str) -> Iterator[Backup]:
    """Give a backup after verifying all of it; raise Failure if it is damaged or of another kind."""
    with open_regular(path) as file, gzip.GzipFile(fileobj=file) as plain:
        try:
            backup = _read(path, plain)
        except snapshot.DAMAGED as error:
            raise Failure(f"{path} is damaged or no backup ({shorten(str(error))}); nothing is changed") from None
        yield backup


def _read(path: str, plain: gzip.GzipFile) -> Backup:
    tar = tarfile.TarFile(fileobj=plain)
    entries = {entry.name: entry for entry in tar if entry.isfile()}
    # gzip compares its checksum at the end.
    while plain.read(snapshot.PART):
        pass
    if "state.bin" in entries:
        raise Failure(f"{path} is a plain snapshot; restore it with: {PROGRAM} consul snapshot restore {path}")
    contents = {name: content for name, entry in entries.items() if (content := tar.extractfile(entry))}
    if MANIFEST not in contents or SNAPSHOT not in contents:
        raise ValueError(f"it lacks {MANIFEST} or {SNAPSHOT}")
    data = contents.pop(SNAPSHOT)
    files = {name: content.read(LIMIT) for name, content in contents.items()}
    manifest = _manifest(path, json.loads(files.pop(MANIFEST)))
    snapshot.verify(data)
    data.seek(0)
    return Backup(path, manifest, files, data, entries[SNAPSHOT].size)


def _manifest(path: str, document: object) -> Manifest:
    fields = document if isinstance(document, dict) else {}
    if isinstance(number := fields.get("format"), int) and number > FORMAT:
        raise Failure(f"{path} has the format {number}; upgrade {PROGRAM} to read it")
    for name in Manifest._fields:
        value = fields.get(name)
        is_table = name in {"servers", "clients", "settings"}
        texts = value.values() if isinstance(value, dict) else [value]
        if isinstance(value, dict) != is_table or not all(isinstance(each, str) for each in texts):
            raise ValueError(f'{MANIFEST} has no valid "{name}"')
    return Manifest(*(fields[name] for name in Manifest._fields))
