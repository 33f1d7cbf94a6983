"""Read a package file: one of its files, or the digest that scripts/content.sh computes for the package on a host.

dpkg and rpm keep the digest's bytes in their databases, so it does not matter who installed the package. Signing an rpm
does not change them.
"""

from __future__ import annotations

import gzip
import hashlib
import io
import lzma
import struct
import tarfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import zstandard

from pyinfra_deploy.sources import command

# md5sums has the checksum of every file, those below /etc included.
CONTROL_FILES = ("md5sums", "preinst", "postinst", "prerm", "postrm", "triggers")
# deb(5): the control archive follows ar's magic and the member debian-binary.
CONTROL_HEADER, CONTROL_START = 72, 132
RPM_LEAD = 96
AR_HEADER, CPIO_HEADER = 60, 110
# By their first bytes; the others have xz.
RPM_PAYLOADS: dict[bytes, Callable[[io.BytesIO], Any]] = {b"\x1f\x8b": gzip.open, b"\x28\xb5": zstandard.open}


def content_digest(package: Path, family: str) -> str:
    """Return the SHA-256 of what describes the package's files and scripts."""
    data = package.read_bytes()
    try:
        return hashlib.sha256(_rpm_header(data) if family == "rpm" else _control_files(data)).hexdigest()
    except (ValueError, EOFError, struct.error, tarfile.TarError) as error:
        raise ValueError(f"{package} is not a valid {family}; {command()} build makes a new one") from error


def file_in(package: Path, family: str, path: str) -> bytes | None:
    """Return the content of the file that the package installs at ``path``; None if it has none."""
    data = package.read_bytes()
    return _rpm_file(data, path) if family == "rpm" else _deb_file(data, path)


def _deb_file(deb: bytes, path: str) -> bytes | None:
    size = int(struct.unpack_from("48x10s", deb, CONTROL_HEADER)[0])
    with tarfile.open(fileobj=io.BytesIO(deb[CONTROL_START + size + size % 2 + AR_HEADER :])) as archive:
        files = (archive.extractfile(member) for member in archive if member.name.removeprefix(".") == path)
        return next((file.read() for file in files if file), None)


def _rpm_file(rpm: bytes, path: str) -> bytes | None:
    payload = rpm[_header_end(rpm, _header_start(rpm)) :]
    opened = RPM_PAYLOADS.get(payload[:2], lzma.open)
    # cpio(5), "new ASCII format": hexadecimal sizes; the name and the content are each padded to four bytes.
    with opened(io.BytesIO(payload)) as archive:
        while header := archive.read(CPIO_HEADER):
            size, length = int(header[54:62], 16), int(header[94:102], 16)
            name = archive.read(length + -(CPIO_HEADER + length) % 4).rstrip(b"\0")
            if name.removeprefix(b".") == path.encode():
                return bytes(archive.read(size))
            if name == b"TRAILER!!!":
                break
            archive.seek(size + -size % 4, io.SEEK_CUR)
    return None


def _control_files(deb: bytes) -> bytes:
    (size,) = struct.unpack_from("48x10s", deb, CONTROL_HEADER)
    with tarfile.open(fileobj=io.BytesIO(deb[CONTROL_START : CONTROL_START + int(size)])) as archive:
        files = {Path(member.name).name: file.read() for member in archive if (file := archive.extractfile(member))}
    return b"".join(files.get(name, b"") for name in CONTROL_FILES)


def _rpm_header(rpm: bytes) -> bytes:
    start = _header_start(rpm)
    return rpm[start : _header_end(rpm, start)]


def _header_start(rpm: bytes) -> int:
    signature_end = _header_end(rpm, RPM_LEAD)
    return signature_end + -signature_end % 8


def _header_end(rpm: bytes, start: int) -> int:
    entries, size = struct.unpack_from(">8xII", rpm, start)
    return int(start + 16 + 16 * entries + size)
