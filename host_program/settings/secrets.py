"""Validate and normalise the content of a file with a token, a gossip key or PEM blocks. No message shows it."""

from __future__ import annotations

import re

from host_program.settings.parser import BYTE_ORDER_MARK, decode

KB = 1024
# What a PEM file of each kind must have, and its name.
PEM = {
    "certificate-file": ("-BEGIN CERTIFICATE-", "certificate"),
    "private-key-file": ("-BEGIN [A-Z ]{0,20}PRIVATE KEY-", "private key"),
}
GOSSIP_KEY = "[A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{32}|[A-Za-z0-9+/]{43}="


def size_limit(kind: str) -> int:
    """Return how many bytes a file of this kind may have; the longest is a bundle of authorities."""
    return 8 * KB * KB if kind in PEM else 64 * KB


def normalise(kind: str, content: bytes) -> bytes:
    """Return the content as Consul reads it, a token or key without a line end; raise ValueError with the reason."""
    if len(content) > size_limit(kind):
        raise ValueError(f"is larger than {'8 MB' if kind in PEM else '64 KB'}; name a file with nothing else in it")
    text = decode(content).replace(BYTE_ORDER_MARK, "")
    words = text.split()
    if not words:
        raise ValueError("is empty")
    if kind in PEM:
        pattern, name = PEM[kind]
        if not re.search(pattern, text):
            raise ValueError(f"contains no {name} (PEM)")
        # Go ignores a block that is indented or has CR alone as its line end. Other files are not changed, because
        # a change reloads Consul.
        text = re.sub(r"(?m)^[ \t]+", "", re.sub(r"\r(?!\n)", "\n", text)) if _is_misshapen(text) else text
        return text.encode("utf-8", "surrogateescape")
    return (_gossip_key(words) if kind == "gossip-key-file" else _token(words)).encode("ascii")


def _is_misshapen(pem: str) -> bool:
    return re.search(r"[ \t\r]-----(?:BEGIN|END) ", pem) is not None


def _gossip_key(words: list[str]) -> str:
    if not re.fullmatch(GOSSIP_KEY, "".join(words)):
        raise ValueError('is not the base64 of 16, 24 or 32 bytes, as "consul keygen" prints it')
    return "".join(words)


def _token(words: list[str]) -> str:
    # A token is a UUID, but Consul takes any text as its initial management token.
    token = words[0]
    if token[0] in "\"'{[" or token == "null" or re.match(r"(?i)\w*(?:token|secret_?id)[=:]", token):  # noqa: S105
        raise ValueError("must contain only the token's SecretID, without quotes, JSON or a name before it")
    if len(words) > 1:
        raise ValueError("contains more than one token")
    if not token.isascii() or not token.isprintable():
        raise ValueError("contains a character that no token has")
    return token
