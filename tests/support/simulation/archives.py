"""Write a deb and an rpm that have only what the deploy reads."""

import gzip
import io
import stat
import struct
import tarfile

RPM_LEAD = b"\xed\xab\xee\xdb".ljust(96, b"\0")


def write_deb(control_files: dict[str, str], files: dict[str, str]) -> bytes:
    members = {"debian-binary": b"2.0\n", "control.tar": _tar(control_files), "data.tar": _tar(files)}
    return b"!<arch>\n" + b"".join(_ar_header(name, len(data)) + data for name, data in members.items())


def write_rpm_header(text: str) -> bytes:
    return struct.pack(">4s4xII", b"\x8e\xad\xe8\x01", 0, len(text)) + text.encode()


def write_rpm(header: bytes, files: dict[str, str]) -> bytes:
    members = [_cpio_member(f"./{path}", text.encode()) for path, text in files.items()]
    payload = b"".join([*members, _cpio_member("TRAILER!!!", b"")])
    return RPM_LEAD + write_rpm_header("") + header + gzip.compress(payload, mtime=0)


def _ar_header(name: str, size: int) -> bytes:
    return f"{name:<16}{0:<12}{0:<6}{0:<6}{100644:<8}{size:<10}`\n".encode()


def _tar(files: dict[str, str]) -> bytes:
    written = io.BytesIO()
    with tarfile.open(fileobj=written, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for path, text in files.items():
            member = tarfile.TarInfo(f"./{path}")
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text.encode()))
    return written.getvalue()


def _cpio_member(name: str, content: bytes) -> bytes:
    numbers = (0, stat.S_IFREG | 0o644, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(name) + 1, 0)
    header = f"070701{''.join(f'{each:08x}' for each in numbers)}{name}\0".encode()
    return _pad(header) + _pad(content)


def _pad(data: bytes) -> bytes:
    return data + b"\0" * (-len(data) % 4)
