"""Keep the host's resolver as it is where a firewall drops the questions to our address.

If ours were the first server, every name would cost the whole time-out of a resolver. Docker copies the name servers of
the host into each container, whose questions may be dropped although those of the host are not.

A host that uses dnsmasq already goes on, for example if Docker is installed later, because its programs may need
Consul's names. There the guard refuses the questions of containers, which then ask their next server at once.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator

from host_program import state
from host_program.settings import APPLY, Host
from host_program.system.changes import Change, execute, remove, write
from host_program.system.files import read_text
from host_program.system.output import PROGRAM, warn
from host_program.system.process import have

SUBJECT = "firewall"
ROTATING = re.compile(r"^options\b.*\brotate\b", re.MULTILINE)
BRIDGES = ("docker0", "podman0", "cni-podman0")


def main(host: Host, arguments: list[str]) -> int:
    """Write or remove the marker files; --first: at the first installation."""
    return 0 if execute(changes(host, is_first=bool(arguments))) else 1


def changes(host: Host, *, is_first: bool = False) -> Iterator[Change]:
    """Yield the changes of state.FIREWALL_BLOCK and state.REFUSED_CONTAINERS; warn if a host in use is blocked."""
    from host_program.firewall.trace import drops  # noqa: PLC0415 - `check` needs only remedy()

    is_any_asked = ROTATING.search(read_text(host.path("/etc/resolv.conf"))) is not None
    blocked = drops.look_for_silence(host, has_containers=_has_containers(), is_any_asked=is_any_asked)
    is_late = blocked.is_blocked and not is_first and not state.FIREWALL_BLOCK.exists(host) and _is_led_to_us(host)
    advice = f"{blocked.reason}; to go on: {blocked.remedy}"
    if is_late and blocked.interface != "lo" and host.built_in.guard:
        warn(f"containers do not find Consul's names: {advice}, then: {APPLY}")
        yield from write(host, SUBJECT, state.REFUSED_CONTAINERS, b"")
        return
    yield from remove(host, SUBJECT, state.REFUSED_CONTAINERS)
    if is_late:
        warn(f"each name{'' if blocked.interface == 'lo' else ' in a container'} waits for an answer: {advice}")
    elif blocked.is_blocked:
        text = f"the host's resolver is not changed, because each name would wait for an answer: {advice}"
        for change in write(host, SUBJECT, state.FIREWALL_BLOCK, f"{blocked.reason}\n{blocked.remedy}\n".encode()):
            yield change._replace(done=f"{PROGRAM}: {text}, then: {APPLY}" if is_first else "")
    else:
        yield from remove(host, SUBJECT, state.FIREWALL_BLOCK)


def remedy(host: Host) -> str:
    """Return the command that lets the queries pass."""
    return state.FIREWALL_BLOCK.read(host).partition("\n")[2].strip()


def _is_led_to_us(host: Host) -> bool:
    """Return whether a file that containers copy names our dnsmasq."""
    text = "".join(read_text(host.path(path)) for path in ("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"))
    return re.search(rf"^nameserver[ \t]+{re.escape(host.built_in.address)}(?:\s|$)", text, re.MULTILINE) is not None


def _has_containers() -> bool:
    return have("dockerd") or have("podman") or any(os.path.exists(f"/sys/class/net/{name}") for name in BRIDGES)
