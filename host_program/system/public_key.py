"""Read the public key of a certificate. A CA that is extended gets a new certificate, and keeps its key."""

from __future__ import annotations

import binascii

from host_program.system.certificates import BLOCK, VERSION, read_elements


def public_key(text: str) -> bytes:
    """Return the key of the first certificate in a text. Any other text stands for itself, without its white space."""
    try:
        (_, whole), *_ = read_elements(binascii.a2b_base64(BLOCK.findall(text)[0]))
        fields = read_elements(read_elements(whole)[0][1])
        # After the version come the serial number, the algorithm, the issuer, the validity and the subject.
        return fields[6 if fields[0][0] == VERSION else 5][1]
    except (IndexError, ValueError):
        return "".join(text.split()).encode()
