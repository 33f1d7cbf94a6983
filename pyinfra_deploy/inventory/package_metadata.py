"""Cut a package file down to its metadata, which is all that apt, dnf and zypper read for a simulation."""

import struct
from pathlib import Path
from typing import BinaryIO

from pyinfra_deploy.inventory.content import CONTROL_HEADER, CONTROL_START, RPM_LEAD

# apt refuses a deb without this member of the ar archive.
_EMPTY_DATA = f"{'data.tar':<16}{0:<12}{0:<6}{0:<6}{100644:<8}{0:<10}`\n".encode()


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
    signed = file.read(RPM_LEAD) + _rpm_header(file)
    return signed + file.read(-len(signed) % 8) + _rpm_header(file)


def _rpm_header(file: BinaryIO) -> bytes:
    start = file.read(16)
    if not start.startswith(b"\x8e\xad\xe8"):
        raise ValueError("not the header of an rpm")
    entries, size = struct.unpack(">8xII", start)
    return start + file.read(16 * entries + size)
