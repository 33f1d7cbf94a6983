"""Read the text of a resolv.conf, and add or remove our line; "resolver undo" removes it in the same way."""

from __future__ import annotations

import re

FILE = "/etc/resolv.conf"
# The servers that systemd-resolved asks; the file changes with the lease.
OF_RESOLVED = "/run/systemd/resolve/resolv.conf"
# Debian's resolvconf writes the servers of the network into this file.
OF_DNSMASQ = "/run/dnsmasq/resolv.conf"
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
    """Return the text with our line after ``position`` others; with ``is_alone`` the other servers become comments.

    A text that already has this effect gets no line, so that configuration management can own the file.
    """
    ours = f"nameserver {address} {MARK}"
    if text is None:
        return f"{ours}{NEW}\n"
    if _leads_to(text, address, is_alone=is_alone) and (is_alone or f"\n{KEPT}" not in text):
        return text
    original = unmarked(text)
    if _leads_to(original, address, is_alone=is_alone):
        return original
    lines = original.split("\n")
    if is_alone:
        lines = [KEPT + line if SERVER.match(line) else line for line in lines]
    return "\n".join([*lines[:position], ours, *lines[position:]])


def _leads_to(text: str, address: str, *, is_alone: bool) -> bool:
    """Return whether the address is the first server, or the only one, in a line that glibc accepts."""
    lines = [line for line in text.split("\n") if SERVER.match(line)]
    accepted = re.compile(rf"nameserver[ \t]+{re.escape(address)}([ \t]|$)")
    return bool(lines) and all(accepted.match(line) for line in (lines if is_alone else lines[:1]))
