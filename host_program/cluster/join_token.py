"""Write and read a join token: what a host needs to reach a cluster, and an ACL token with which it fetches the rest.

A token is PREFIX, the role, a dash, and compressed JSON in base64url. Later releases read the tokens of this one.
"""

from __future__ import annotations

import base64
import json
import re
import time
import zlib
from typing import NamedTuple

from host_program.settings.parser import BYTE_ORDER_MARK, decode
from host_program.system.output import PROGRAM

PREFIX = "CDH1-"
SIZE_LIMIT = 64 * 1024
# Those of shells, Markdown and word processors.
QUOTES = "\"'`\u2018\u2019\u201c\u201d"
NEW_ONE = f"print one on a server: {PROGRAM} token"
BEFORE_ROTATION = f"the join token was made before the cluster's gossip key was replaced by a rotation; {NEW_ONE}"


class JoinToken(NamedTuple):
    """A join token; ``expires`` is in seconds since the epoch (0: never), and ``ports`` are those of the package."""

    role: str
    datacenter: str
    domain: str
    ports: str
    servers: list[str]
    ca: str
    gossip_key: str
    secret: str
    expires: int

    @property
    def new_one(self) -> str:
        """How to get another token for the same role."""
        return _new_one(self.role)

    @property
    def before_rotation(self) -> str:
        """Why a rotation has made this token useless, and how to get another."""
        return BEFORE_ROTATION.replace(NEW_ONE, self.new_one)


def _new_one(role: str) -> str:
    return f"print a new token on a server: {PROGRAM} token{' --server' if role == 'server' else ''}"


def encode(token: JoinToken) -> str:
    """Return the token as one word."""
    packed = zlib.compress(json.dumps(token._asdict(), separators=(",", ":")).encode(), 9)
    return f"{PREFIX}{token.role}-{base64.urlsafe_b64encode(packed).decode().rstrip('=')}"


def parse(content: bytes) -> JoinToken:
    """Read a token, also one that was quoted or wrapped; raise ValueError with the reason, which never shows it."""
    if len(content) > SIZE_LIMIT:
        raise ValueError("is larger than 64 KB, so it is not a join token alone")
    word = "".join(decode(content).replace(BYTE_ORDER_MARK, "").split()).strip(QUOTES)
    if not word:
        raise ValueError(f"is empty; {NEW_ONE}")
    if re.match(r"CDH(?!1-)[0-9]+-", word):
        raise ValueError(f"is a join token of a later version of {PROGRAM}; upgrade the package on this host")
    if word.count(f"{PREFIX}client-") + word.count(f"{PREFIX}server-") > 1:
        raise ValueError("has more than one join token")
    if not word.startswith(PREFIX):
        raise ValueError(f"is not a join token of {PROGRAM}, which begins with {PREFIX}; {NEW_ONE}")
    role, _, body = word.removeprefix(PREFIX).partition("-")
    try:
        unpacker = zlib.decompressobj()
        fields = json.loads(unpacker.decompress(base64.b64decode(f"{body}==", b"-_"), SIZE_LIMIT))
        token = JoinToken(**{name: fields[name] for name in JoinToken._fields})
        # zlib has verified its checksum only if it has reached the end.
        if unpacker.eof and not unpacker.unused_data and role == token.role:
            return token
    except (ValueError, KeyError, TypeError, zlib.error):
        pass
    raise ValueError(f"is a damaged or incomplete join token; copy all of it, or {_new_one(role)}")


def shown_time(seconds: float | None = None) -> str:
    """Return a time, by default the present one, for a message."""
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(seconds))
