"""Connect from containers to a service of this host, whose packets its own firewall sees and those of others do not."""

from __future__ import annotations

import socket
from collections.abc import Sequence
from concurrent.futures import Future
from typing import NamedTuple

from host_program.firewall.trace.result import Blocked
from host_program.health.probes.docker import Asked, has_ended
from host_program.health.probes.published import Target
from host_program.settings import Host
from host_program.system import netns
from host_program.system.process import timeout_factor
from host_program.system.sockets import is_local
from host_program.system.threads import start_thread

# Longer than the first repetition of a lost SYN.
SECONDS = 1.5


class Reach(NamedTuple):
    """The service that was tried; a container that does not reach it although the host does, and the rule for that."""

    target: Target
    cut_off: str = ""
    blocked: Blocked = Blocked()


def look(host: Host, asked: Sequence[Asked], targets: Sequence[Target]) -> Reach | None:
    """Try one service from each container; None if there is none that the host itself reaches."""
    target = next((each for each in targets if is_local(each.address)), None)
    if target is None or not asked or host.root:
        return None

    def connects() -> bool:
        try:
            socket.create_connection((target.address, target.port), SECONDS * timeout_factor()).close()
        except OSError:
            return False
        return True

    def start(container: Asked) -> Future[bool | None]:
        return start_thread(lambda: netns.inside(f"/proc/{container.process}/ns/net", connects))

    tried = [(container, start(container)) for container in asked]
    failed = next((container for container, result in tried if result.result() is False), None)
    if failed is None:
        return Reach(target)
    if not connects() or has_ended(failed.name, failed.process):
        return None
    from host_program.firewall.trace import drops  # noqa: PLC0415 - a healthy host does not need it

    return Reach(target, failed.name, drops.look_at_service(host, failed.address, target.address, target.port))
