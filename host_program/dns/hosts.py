"""Render the names of /etc/hosts that dnsmasq may answer to containers.

Debian's installer and cloud-init give the host's own name a loopback address. For a container that is the container
itself, so dnsmasq then reads a copy without these names.
"""

from __future__ import annotations

import re
from itertools import takewhile

from host_program.settings import Host
from host_program.system.files import read_text

FILE = "/etc/hosts"


def observe(host: Host) -> tuple[str, bool]:
    """Return the text of the copy, and whether it differs from the file."""
    text = read_text(host.path(FILE), -1)
    copy = without_loopback_names(text, read_text(host.path("/proc/sys/kernel/hostname")).strip())
    return copy + ("\n" if copy[-1:].strip("\n") else ""), copy != text


def without_loopback_names(text: str, hostname: str) -> str:
    """Return a hosts file without the names that lead to this host by a loopback address."""
    own = hostname.partition(".")[0].lower()
    # A list of blocked names may have a million lines with 127.0.0.1.
    suspect = rf"(?mi)^[ \t]*(?:127\.0\.1\.1(?=[ \t])|(?:127\.|::1(?=[ \t])).*[ \t]{re.escape(own)}).*\n?"

    def cleaned(line: re.Match[str]) -> str:
        address, *names = takewhile(lambda word: not word.startswith("#"), line[0].split())
        kept = [
            name
            for name in names
            if name.lower().startswith(("localhost", "ip6-"))
            or (address != "127.0.1.1" and name.lower().partition(".")[0] != own)
        ]
        if kept == names:
            return line[0]
        return f"{address} {' '.join(kept)}\n" if kept else ""

    return re.sub(suspect, cleaned, text)
