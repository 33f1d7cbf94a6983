"""Tell the variables that have a secret from those that only have a similar name."""

import codecs
import re
from pathlib import PurePosixPath

lazy from host_program.applications import env_file

EXAMPLES = frozenset({"example", "sample", "template", "dist"})
SECRET_NAME = re.compile(
    r"[\w.-]*(PASSWORD|PASSWD|PASSPHRASE|SECRET|TOKEN|SECRET_KEY_BASE|\w_(PASS|PWD)"
    r"|(API|ACCESS|SECRET|PRIVATE|APP|MASTER|ENCRYPTION)_?KEY)",
    re.IGNORECASE,
)
# Nothing, a switch, the path of the file that has the secret, or a text with a variable that hosts set.
NO_SECRET = re.compile(
    r"|(?i:true|false|yes|no|on|off|none|null|0|1)|\.{0,2}(/[a-z0-9_.-]+)+|\$.*|.*(\$\{|\W\$[A-Z]).*", re.DOTALL
)
PASSWORD_IN_URL = re.compile(r"://[^\s:/@]*:[^\s$/@]+@")
# A line by itself, which also finds a variable behind one with an open quote.
LINE = re.compile(
    r"""[ \t]*(?:export +)?(?P<name>\w+) *[=:] *(?P<quote>["']?)(?P<value>.*?)(?:(?P=quote) *(?: #.*)?)"""
)


def is_secret(name: str, value: str) -> bool:
    """Return whether a variable has a secret; a $ in its value begins a reference."""
    if PASSWORD_IN_URL.search(value):
        return True
    # PROXY_PASS is nginx's word for an address.
    is_address = name.upper().endswith("PROXY_PASS")
    return bool(SECRET_NAME.fullmatch(name)) and not is_address and not NO_SECRET.fullmatch(value.strip())


def is_env_file(path: str) -> bool:
    """Return whether a file has the name of an env file, and not that of an example."""
    base = PurePosixPath(path).name
    return (base.endswith(".env") or base.startswith(".env.")) and EXAMPLES.isdisjoint(base.split("."))


def secrets_of_env_file(content: bytes) -> dict[str, int]:
    """Return the first line of each variable that has a secret, by its name."""
    text = decoded(content)
    found = [
        (entry.line, entry.name)
        for entry in env_file.entries(text)
        if is_secret(entry.name, entry.value.replace("$" if entry.is_literal else "$$", "_"))
        and not (entry.value.startswith("# ") and not entry.is_literal)
    ]
    for number, line in enumerate(text.split("\n"), 1):
        match = LINE.fullmatch(line)
        if match and not match["value"].startswith("#") and is_secret(match["name"], match["value"]):
            found.append((number, match["name"]))
    lines: dict[str, int] = {}
    for number, name in sorted(found):
        lines.setdefault(name, number)
    return lines


def decoded(content: bytes) -> str:
    """Return a file's text with line feeds. Without its zero bytes, the ASCII in UTF-16 reads as it does in UTF-8."""
    plain = content.replace(b"\0", b"").removeprefix(codecs.BOM_UTF16_LE).removeprefix(codecs.BOM_UTF16_BE)
    return re.sub(r"\r\n?", "\n", plain.decode("utf-8-sig", errors="replace"))
