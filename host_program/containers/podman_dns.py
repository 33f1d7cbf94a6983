"""Make Podman's containers use this host's DNS, by a file of our own in containers.conf.d.

Podman reads it for each new container, so nothing is restarted. A list in a later file replaces that of an earlier one:
https://github.com/containers/common/blob/main/docs/containers.conf.5.md
"""

from __future__ import annotations

import contextlib
import os
import re

from host_program.containers.docker_dns import require_port
from host_program.settings import Host
from host_program.system.files import matching, read_text, replace_file
from host_program.system.output import Failure, say, warn
from host_program.system.process import have

FOLDER = "/etc/containers/containers.conf.d"
FILE = f"{FOLDER}/50-consul-docker-host.conf"
OTHERS = ("/etc/containers/containers.conf", f"{FOLDER}/*.conf")
KEY = re.compile(r"^[ \t]*dns_servers[ \t]*=[ \t]*\[[ \t]*[^\] \t]", re.MULTILINE)
_FIRST = re.compile(r"""[^\[]*\[(?:\s|#.*\n)*["']([^"']*)""")
TEXT = """\
# Written by `consul-docker-host podman-dns on`; `consul-docker-host podman-dns off` removes it.
[containers]
dns_servers = ["{address}"]
"""


def main(host: Host, *, action: str) -> int:
    """Run on, off or status; "remove" turns it off when the package, and with it the address, is removed."""
    if action == "on":
        say(f"podman-dns: {turn_on(host)}")
    elif action == "status":
        say(f"podman-dns: {'on' if status(host) else 'off'}")
    elif turn_off(host):
        say(f"podman-dns: off; containers keep {host.built_in.address} until they are recreated")
    elif place := _own_setting(host):
        warn(f"{place}: the administrator has set {host.built_in.address}, so it stays; remove it there")
    elif action == "off":
        say("podman-dns: already off")
    return 0


def status(host: Host) -> bool:
    """Return whether new containers of Podman get our address."""
    return _is_ours(host) or bool(_own_setting(host))


def turn_on(host: Host) -> str:
    """Write the file and return the message; raise Failure if the administrator has set the key elsewhere."""
    if not have("podman"):
        raise Failure("Podman is not installed")
    require_port(host)
    address = host.built_in.address
    if _own_setting(host):
        return "already on"
    if theirs := _settings(host):
        place = theirs[-1][0]
        raise Failure(f"{place}: the administrator has set dns_servers; add {address} there as the first, or remove it")
    os.makedirs(host.path(FOLDER), exist_ok=True)
    is_new = replace_file(host.path(FILE), TEXT.format(address=address).encode(), name=FILE)
    return "on, for containers that are created from now on" if is_new else "already on"


def turn_off(host: Host) -> bool:
    """Remove our file, and the directory if it is empty; return whether there was one."""
    if not _is_ours(host):
        return False
    os.unlink(host.path(FILE))
    with contextlib.suppress(OSError):
        os.rmdir(host.path(FOLDER))
    return True


def _is_ours(host: Host) -> bool:
    return read_text(host.path(FILE)).startswith(TEXT.partition(";")[0])


def _settings(host: Host) -> list[tuple[str, str]]:
    """Return each list of the administrator as FILE:LINE and its first server; Podman uses the last list."""
    found = []
    for path in matching(host, *OTHERS):
        text = read_text(host.path(path))
        key = KEY.search(text)
        if key and not (path == FILE and _is_ours(host)):
            line = text.count("\n", 0, key.start()) + 1
            first = _FIRST.match(text, key.start())
            found.append((f"{path}:{line}", first[1] if first else ""))
    return found


def _own_setting(host: Host) -> str:
    """Return FILE:LINE if the administrator has made our address Podman's first server; else empty."""
    place, first = (_settings(host) or [("", "")])[-1]
    return place if first == host.built_in.address else ""
