"""Read the text of a resolv.conf, and add or remove our line; "resolver undo" removes it in the same way."""

from __future__ import annotations

import re

FILE = "/etc/resolv.conf"
# The servers that systemd-resolved asks; the file changes with the lease.
OF_RESOLVED = "/run/systemd/resolve/resolv.conf"
MARK = "# consul-docker-host"
# After the mark in a file that we have created.
NEW = " (new)"
# Before a name server that is kept as a comment.
KEPT = f"{MARK}: "
SERVER = re.compile(r"^[ \t]*nameserver[ \t]+([^\s#;]+)", re.MULTILINE)
OUR_LINE = re.compile(rf"^nameserver .* {MARK}(?: \(new\))?$\n?", re.MULTILINE)


def servers(text: str) -> list[str]:
    """Return the addresses of the name servers."""
    return SERVER.findall(text)


def render(addresses: list[str]) -> str:
    """Return a file with these name servers."""
    return "".join(f"nameserver {address}\n" for address in addresses)


def unmarked(text: str) -> str:
    """Return the text without our changes, which is its original content."""
    return f"\n{OUR_LINE.sub('', text)}".replace(f"\n{KEPT}", "\n")[1:]


def marked(text: str | None, address: str, *, position: int = 0, is_alone: bool = False) -> str:
    """Return the text with our line after ``position`` others; with ``is_alone`` the other servers become comments."""
    ours = f"nameserver {address} {MARK}"
    if text is None:
        return f"{ours}{NEW}\n"
    is_placed = any(line.strip() in {ours, ours + NEW} for line in text.split("\n")[: position + 1])
    if is_placed and (len(servers(text)) == 1 if is_alone else f"\n{KEPT}" not in text):
        return text
    lines = unmarked(text).split("\n")
    if is_alone:
        lines = [KEPT + line if SERVER.match(line) else line for line in lines]
    return "\n".join([*lines[:position], ours, *lines[position:]])
