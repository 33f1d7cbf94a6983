"""Keep the host's resolver as it is where a firewall drops the questions to our address.

If ours were the first server, every name would cost the whole time-out of a resolver. Docker copies the name servers of
the host into each container, whose questions may be dropped although those of the host are not.

A host that uses dnsmasq already goes on, for example if Docker is installed later, because its programs may need
Consul's names. There the guard refuses the questions of containers, which then ask their next server at once.
"""

from __future__ import annotations

import contextlib
import os
import re

from host_program.settings import APPLY, STATE, Host
from host_program.system.files import read_text, replace_file
from host_program.system.output import PROGRAM, say, warn
from host_program.system.process import have

# The mark has the reason in its first line, and the remedy in the second one.
MARK = f"{STATE}/cut-off"
# The guard refuses what containers ask as long as this file exists.
REFUSING = f"{STATE}/refused-containers"
ROTATING = re.compile(r"^options\b.*\brotate\b", re.MULTILINE)
BRIDGES = ("docker0", "podman0", "cni-podman0")


def main(host: Host, arguments: list[str]) -> int:
    """Leave a mark, or remove it if the firewall lets the questions pass; --first: at the first installation."""
    path = host.path(MARK)
    from host_program.firewall.trace import drops  # noqa: PLC0415 - reading all rules takes longer than the other commands

    is_any_asked = ROTATING.search(read_text(host.path("/etc/resolv.conf"))) is not None
    blocked = drops.look_for_silence(host, has_containers=_has_containers(), is_any_asked=is_any_asked)
    is_late = blocked.is_blocked and not arguments and not os.path.exists(path) and _is_led_to_us(host)
    is_refused = is_late and blocked.interface != "lo" and host.built_in.guard
    _set_refusing(host, is_refused=is_refused)
    if is_refused:
        text = f"containers do not find Consul's names: {blocked.reason}"
        warn(f"{text}; to go on: {blocked.remedy}, then: {APPLY}")
    elif is_late:
        names = "each name" if blocked.interface == "lo" else "each name in a container"
        warn(f"{names} waits for an answer: {blocked.reason}; to go on: {blocked.remedy}")
    elif blocked.is_blocked:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        replace_file(path, f"{blocked.reason}\n{blocked.remedy}\n".encode(), name=MARK)
        if arguments:
            text = f"the host's resolver is not changed, because each name would wait for an answer: {blocked.reason}"
            say(f"{PROGRAM}: {text}; to go on: {blocked.remedy}, then: {APPLY}")
    else:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
    return 0


def remedy(host: Host) -> str:
    """Return the command that lets the questions pass."""
    return read_text(host.path(MARK)).partition("\n")[2].strip()


def is_refusing(host: Host) -> bool:
    """Return whether the guard refuses what containers ask."""
    return os.path.exists(host.path(REFUSING))


def _set_refusing(host: Host, *, is_refused: bool) -> None:
    path = host.path(REFUSING)
    if is_refused:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        replace_file(path, b"", name=REFUSING)
    else:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)


def _is_led_to_us(host: Host) -> bool:
    """Return whether a file that containers copy names our dnsmasq."""
    text = "".join(read_text(host.path(path)) for path in ("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"))
    return re.search(rf"^nameserver[ \t]+{re.escape(host.built_in.address)}(?:\s|$)", text, re.MULTILINE) is not None


def _has_containers() -> bool:
    return have("dockerd") or have("podman") or any(os.path.exists(f"/sys/class/net/{name}") for name in BRIDGES)
