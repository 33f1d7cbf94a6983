"""Make Podman's containers use this host's DNS, by a file of our own in containers.conf.d.

Podman reads it for each new container, so nothing is restarted. A list in a later file replaces that of an earlier one:
https://github.com/containers/common/blob/main/docs/containers.conf.5.md
"""

from __future__ import annotations

import contextlib
import glob
import os
import re

from host_program.containers.docker_dns import require_port
from host_program.settings import Host
from host_program.system.files import read_text, replace_file
from host_program.system.output import Failure, say
from host_program.system.process import have

FOLDER = "/etc/containers/containers.conf.d"
FILE = f"{FOLDER}/50-consul-docker-host.conf"
OTHERS = ("/etc/containers/containers.conf", f"{FOLDER}/*.conf")
KEY = re.compile(r"^[ \t]*dns_servers[ \t]*=[ \t]*\[[ \t]*[^\] \t]", re.MULTILINE)
TEXT = """\
# Written by `consul-docker-host podman-dns on`; `consul-docker-host podman-dns off` removes it.
[containers]
dns_servers = ["{address}"]
"""


def main(host: Host, arguments: list[str]) -> int:
    """Run on, off or status; "remove" turns it off when the package, and with it the address, is removed."""
    action = arguments[0]
    if action == "on":
        say(f"podman-dns: {turn_on(host)}")
    elif action == "status":
        say(f"podman-dns: {'on' if status(host) else 'off'}")
    elif turn_off(host):
        say(f"podman-dns: off; containers keep {host.built_in.address} until they are recreated")
    elif action == "off":
        say("podman-dns: already off")
    return 0


def status(host: Host) -> bool:
    """Return whether new containers of Podman get our address."""
    return os.path.exists(host.path(FILE))


def turn_on(host: Host) -> str:
    """Write the file and return the message; raise Failure if the administrator has set the key elsewhere."""
    if not have("podman"):
        raise Failure("Podman is not installed")
    require_port(host)
    address = host.built_in.address
    for pattern in OTHERS:
        for path in sorted(glob.glob(host.path(pattern))):
            text = read_text(path)
            match = KEY.search(text)
            if match and path != host.path(FILE):
                place = f"{path[len(host.root) :]}:{text.count(chr(10), 0, match.start()) + 1}"
                raise Failure(f"{place}: the administrator has set dns_servers; add {address} there, or remove it")
    os.makedirs(host.path(FOLDER), exist_ok=True)
    is_new = replace_file(host.path(FILE), TEXT.format(address=address).encode(), name=FILE)
    return "on, for containers that are created from now on" if is_new else "already on"


def turn_off(host: Host) -> bool:
    """Remove the file, and the directory if it is empty; return whether there was one."""
    if not status(host):
        return False
    os.unlink(host.path(FILE))
    with contextlib.suppress(OSError):
        os.rmdir(host.path(FOLDER))
    return True
