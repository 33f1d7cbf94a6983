"""Read the validity and the public key of X.509 certificates. Nothing is verified here.

`ssl` reads neither from a file, and a host need not have the program openssl.
"""

from __future__ import annotations

import binascii
import calendar
import re
from typing import NamedTuple

BLOCK = re.compile(r"-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----")
# The tags of DER (RFC 5280, section 4.1): the optional version, and a time whose year has two digits.
VERSION, UTC_TIME = 0xA0, 0x17
LONG_FORM = 0x80
# The fields are the serial number, the algorithm, the issuer, the validity, the subject and the key.
VALIDITY, PUBLIC_KEY = 3, 5


def read_public_key(text: str) -> bytes:
    """Return the key of the first certificate in a text. Any other text stands for itself, without its white space."""
    try:
        return _read_fields(binascii.a2b_base64(BLOCK.findall(text)[0]))[PUBLIC_KEY]
    except (IndexError, ValueError):
        return "".join(text.split()).encode()


class Validity(NamedTuple):
    """The first and the last second of a certificate, since the epoch."""

    begin: int
    end: int


def read_pem(text: str) -> list[Validity]:
    """Return the validity of each certificate in a text; raise ValueError if one is damaged."""
    return [read_der(binascii.a2b_base64(block)) for block in BLOCK.findall(text)]


def read_der(certificate: bytes) -> Validity:
    """Return the validity of a certificate; raise ValueError if it is damaged."""
    try:
        begin, end = _read_elements(_read_fields(certificate)[VALIDITY])
        return Validity(_time(*begin), _time(*end))
    except (IndexError, ValueError):
        raise ValueError("is not a certificate") from None


def _read_fields(certificate: bytes) -> list[bytes]:
    """Return the signed fields of a certificate, without its version."""
    (_, whole), *_ = _read_elements(certificate)
    fields = _read_elements(_read_elements(whole)[0][1])
    return [content for _, content in (fields[1:] if fields[0][0] == VERSION else fields)]


def _read_elements(content: bytes) -> list[tuple[int, bytes]]:
    """Return the tag and the content of each element of a sequence."""
    found, at = [], 0
    while at < len(content):
        tag, size = content[at], content[at + 1]
        at += 2
        if size >= LONG_FORM:
            digits = size - LONG_FORM
            size, at = int.from_bytes(content[at : at + digits], "big"), at + digits
        found.append((tag, content[at : at + size]))
        at += size
    if at > len(content):
        raise ValueError("is truncated")
    return found


def _time(tag: int, content: bytes) -> int:
    text = content.decode("ascii")
    if tag == UTC_TIME:
        text = ("19" if text >= "50" else "20") + text
    return calendar.timegm((int(text[:4]), *(int(text[at : at + 2]) for at in range(4, 14, 2))))
