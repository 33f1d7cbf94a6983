"""Read the kernel's network settings, find the files that set them, and return the commands that change both."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

from host_program.settings import Host
from host_program.system.files import matching, read_text
from host_program.system.process import have

# Of files with the same name, only the one in the earliest directory counts: sysctl.d(5).
DIRECTORIES = ("/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d")
OTHER_FILES = ("/etc/sysctl.conf", "/etc/ufw/sysctl.conf")
ASSIGNMENT = re.compile(r"\s*-?([a-z][^=\s]*)\s*=\s*(\S+)")
SWAPPED = str.maketrans("./", "/.")
IP_FORWARD = "net/ipv4/ip_forward"
# The kernel refuses to read a value into a buffer of megabytes.
VALUE_LIMIT = 64


def find_forwarding_fault(host: Host, interfaces: Sequence[str], *, is_ipv6: bool) -> tuple[str, list[str]]:
    """Return why the kernel does not forward between the interfaces, and the remedy's commands; empty if it does."""
    if is_ipv6:
        key = "net/ipv6/conf/all/forwarding"
        return _describe(host, [key], [key], "0") if read(host, key) == "0" else ("", [])
    # The kernel goes by the interface at which a packet arrives. The other keys only set that of each interface.
    keys = [f"net/ipv4/conf/{name}/forwarding" for name in interfaces]
    off = [key for key in keys if read(host, key) == "0"]
    if not off:
        return "", []
    default = "net/ipv4/conf/default/forwarding"
    related = [IP_FORWARD, "net/ipv4/conf/all/forwarding", default, *keys]
    if read(host, IP_FORWARD) == "0":
        return _describe(host, [IP_FORWARD], related, "0")
    # The next bridge would get the default again.
    return _describe(host, [*off, *([default] if read(host, default) == "0" else [])], related, "0")


def find_disabled_ipv6(host: Host) -> tuple[str, list[str]]:
    """Return the setting that has taken the host's IPv6 addresses away, and the remedy's commands; empty if none."""
    key = "net/ipv6/conf/all/disable_ipv6"
    return _describe(host, [key], [key, key.replace("all", "default")], "1") if read(host, key) == "1" else ("", [])


def read(host: Host, key: str) -> str:
    """Return the kernel's value of a key with slashes."""
    return read_text(host.path(f"/proc/sys/{key}"), VALUE_LIMIT).strip()


def _describe(host: Host, keys: Sequence[str], related: Sequence[str], wrong: str) -> tuple[str, list[str]]:
    """Return the reason and the remedy for keys with the wrong value, which files may set by the ``related`` keys."""
    right = "1" if wrong == "0" else "0"
    places: list[str] = []
    commands = []
    for path in _files(host):
        if numbers := list(_lines_setting(read_text(host.path(path)), related, wrong)):
            places += (f"{path}:{number}" for number in numbers)
            commands.append(_edit(path, numbers, right))
    if have("sysctl"):
        commands.append(shlex.join(["sysctl", "-w", *(f"{key.translate(SWAPPED)}={right}" for key in keys)]))
    else:
        commands += (f"echo {right} >{shlex.quote(f'/proc/sys/{key}')}" for key in keys)
    source = f", as set in {' and '.join(places)}" if places else ", which no file of sysctl.d sets"
    return f"{keys[0].translate(SWAPPED)} is {wrong}{source}", commands


def _files(host: Host) -> list[str]:
    """Return the files of settings, each once and by its real path, because sed would replace a symbolic link."""
    by_name: dict[str, str] = {}
    for directory in DIRECTORIES:
        for path in matching(host, f"{directory}/*.conf"):
            by_name.setdefault(os.path.basename(path), f"{directory}/{os.path.basename(path)}")
    real = (os.path.realpath(host.path(path)) for path in (*by_name.values(), *OTHER_FILES))
    root = os.path.realpath(host.root) if host.root else ""
    return list(dict.fromkeys(path.removeprefix(root) for path in real if os.path.isfile(path)))


def _lines_setting(text: str, keys: Sequence[str], value: str) -> Iterator[int]:
    for number, line in enumerate(text.split("\n"), 1):
        found = ASSIGNMENT.match(line)
        if found and found[2] == value:
            pattern = found[1] if found[1].startswith("net/") else found[1].translate(SWAPPED)
            if any(fnmatchcase(key, pattern) for key in keys):
                yield number


def _edit(path: str, numbers: Sequence[int], value: str) -> str:
    script = ";".join(f"{number}s/=.*/= {value}/" for number in numbers)
    if path.startswith("/usr/"):
        # An upgrade would restore that file.
        return f"{shlex.join(['sed', script, path])} >{shlex.quote(f'{DIRECTORIES[0]}/{os.path.basename(path)}')}"
    return shlex.join(["sed", "-i", script, path])
