"""Read a package file: its files, or the digest that scripts/content.sh computes for the package on a host.

dpkg and rpm keep the digest's bytes in their databases, so it does not matter who installed the package. Signing an rpm
does not change them.
"""

import functools
import gzip
import hashlib
import io
import lzma
import stat
import struct
import tarfile
import zlib
from collections.abc import Callable, Iterator, Mapping
from compression import zstd
from pathlib import Path
from typing import Any, BinaryIO

from consul_docker_host.core.invocation import command

# apt refuses a deb without this member of the ar archive.
_EMPTY_DATA = f"{'data.tar':<16}{0:<12}{0:<6}{0:<6}{100644:<8}{0:<10}`\n".encode()
# md5sums has the checksum of every file, those below /etc included.
CONTROL_FILES = ("md5sums", "preinst", "postinst", "prerm", "postrm", "triggers")
# deb(5): the control archive follows ar's magic and the member debian-binary.
CONTROL_HEADER, CONTROL_START = 72, 132
RPM_LEAD = 96
AR_HEADER, CPIO_HEADER = 60, 110
# By their first bytes; the others have xz.
RPM_PAYLOADS: dict[bytes, Callable[[io.BytesIO], Any]] = {b"\x1f\x8b": gzip.open, b"\x28\xb5": zstd.open}
# What reading a damaged package raises.
DAMAGED = (
    OSError,
    ValueError,
    EOFError,
    struct.error,
    tarfile.TarError,
    lzma.LZMAError,
    zlib.error,
    zstd.ZstdError,
)


def metadata_of(package: Path) -> bytes:
    """Return the package without its files; nothing if it is damaged, which its installation reports."""
    try:
        with package.open("rb") as file:
            return _of_rpm(file) if package.suffix == ".rpm" else _of_deb(file)
    except OSError, ValueError, struct.error:
        return b""


def _of_deb(file: BinaryIO) -> bytes:
    start = file.read(CONTROL_START)
    size = int(struct.unpack_from("48x10s", start, CONTROL_HEADER)[0])
    return start + file.read(size + size % 2) + _EMPTY_DATA


def _of_rpm(file: BinaryIO) -> bytes:
    signed = file.read(RPM_LEAD) + _read_rpm_header(file)
    return signed + file.read(-len(signed) % 8) + _read_rpm_header(file)


def _read_rpm_header(file: BinaryIO) -> bytes:
    start = file.read(16)
    if not start.startswith(b"\x8e\xad\xe8"):
        raise ValueError("not the header of an rpm")
    entries, size = struct.unpack(">8xII", start)
    return start + file.read(16 * entries + size)


class _FormatError(ValueError):
    """The package may be valid, but this module cannot read it."""


def content_digest(package: Path, family: str) -> str:
    """Return the SHA-256 of what describes the package's files and scripts."""
    data = package.read_bytes()
    try:
        return hashlib.sha256(_rpm_header(data) if family == "rpm" else _control_files(data)).hexdigest()
    except DAMAGED as error:
        raise _unreadable(package, family, error) from error


def package_files(package: Path, family: str) -> Mapping[str, bytes]:
    """Return the content of each regular file by its path; ValueError says why the package cannot be read."""
    try:
        status = package.stat()
        return _read_once(package.absolute(), family, (status.st_mtime_ns, status.st_size))
    except DAMAGED as error:
        raise _unreadable(package, family, error) from error


@functools.cache
def _read_once(package: Path, family: str, _state: object) -> dict[str, bytes]:
    return dict(files_in(package, family))


def _unreadable(package: Path, family: str, error: Exception) -> ValueError:
    if isinstance(error, OSError) and error.strerror:
        reason = f"cannot be read: {error.strerror}"
    else:
        reason = str(error) if isinstance(error, _FormatError) else f"is not a valid {family}"
    return ValueError(f"{package} {reason}; {command()} build makes a new one")


def files_in(package: Path, family: str) -> Iterator[tuple[str, bytes]]:
    """Yield the path and the content of each regular file that the package installs."""
    data = package.read_bytes()
    return _rpm_files(data) if family == "rpm" else _deb_files(data)


def _deb_files(deb: bytes) -> Iterator[tuple[str, bytes]]:
    size = int(struct.unpack_from("48x10s", deb, CONTROL_HEADER)[0])
    with _member_at(deb, CONTROL_START + size + size % 2) as archive:
        for member in archive:
            if member.isreg() and (file := archive.extractfile(member)):
                yield member.name.removeprefix("."), file.read()


def _member_at(deb: bytes, header: int) -> tarfile.TarFile:
    """Open the archive that follows this header of ar."""
    size = int(struct.unpack_from("48x10s", deb, header)[0])
    (data,) = struct.unpack_from(f"{size}s", deb, header + AR_HEADER)
    return tarfile.open(fileobj=io.BytesIO(data))


def _rpm_files(rpm: bytes) -> Iterator[tuple[str, bytes]]:
    payload = rpm[_header_end(rpm, _header_start(rpm)) :]
    opened = RPM_PAYLOADS.get(payload[:2], lzma.open)
    # cpio(5), "new ASCII format": hexadecimal numbers; the name and the content are each padded to four bytes.
    with opened(io.BytesIO(payload)) as archive:
        while header := archive.read(CPIO_HEADER):
            if header.startswith(b"07070X"):
                raise _FormatError("has the format of rpm 6, which the deploy cannot read")
            mode, size, length = (int(header[start : start + 8], 16) for start in (14, 54, 94))
            name = archive.read(length + -(CPIO_HEADER + length) % 4).rstrip(b"\0")
            if name == b"TRAILER!!!":
                # The checksum of the compression comes last.
                archive.read()
                return
            content = archive.read(size + -size % 4)[:size]
            if stat.S_ISREG(mode):
                yield name.removeprefix(b".").decode(errors="surrogateescape"), bytes(content)
    raise EOFError("the archive has no trailer")


def _control_files(deb: bytes) -> bytes:
    with _member_at(deb, CONTROL_HEADER) as archive:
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
