"""Keep the UDP queries that arrive while this program restarts dnsmasq, and answer them by the new one.

Without a socket at port 53 the kernel refuses them, and a resolver then asks the next server, which denies Consul's
names. dnsmasq shares its address with a socket that asks for that, and the kernel queues queries at the newest one.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import socket
import time
from collections.abc import Iterator

from host_program import state
from host_program.dns import files, port53
from host_program.settings import Host
from host_program.system import dns_client, systemd
from host_program.system.changes import execute
from host_program.system.threads import for_each

# glibc waits 5 s for an answer.
SECONDS = 3.0
# Until dnsmasq listens, a query that waits is better off than one that is refused. A busy host may need 20 s for that.
LONGEST = 60
PAUSE = 0.02
# Each poll starts systemctl, which takes CPU time from a start that is slow already.
SLOW_PAUSE = 0.2
# The time for passing all queued queries on; glibc gives up after two attempts.
RELAY_SECONDS = 10.0
AT_ONCE = 32


@contextlib.contextmanager
def keeping_queries(host: Host) -> Iterator[None]:
    """Queue the queries from the block, which requests the restart, until dnsmasq is back or LONGEST has passed."""
    address = host.built_in.address
    with contextlib.ExitStack() as stack:
        link = None
        # Without the socket, dnsmasq is restarted all the same.
        with contextlib.suppress(OSError):
            if _is_served(host):
                stack.enter_context(_only_queue(host))
                stack.callback(state.DNSMASQ_HANDOVER.remove, host)
                execute(files.put(host, state.DNSMASQ_HANDOVER, f"{files.uptime()}\n"))
                opened = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
                opened.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                opened.bind((address, 53))
                link = opened
        yield
        if link:
            _wait_for_start()
            answer_queued(link)


@contextlib.contextmanager
def _only_queue(host: Host) -> Iterator[None]:
    """Raise OSError if another process queues the queries; the lock of one that was killed is free at once.

    `apply` and the resolver's unit may find the same change, and one queue serves both.
    """
    handle = os.open(host.path(state.DNSMASQ_HANDOVER_LOCK), os.O_WRONLY | os.O_CREAT, 0o600)
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(handle)


def _wait_for_start() -> None:
    begin = time.monotonic()
    while systemd.has_job(systemd.DNSMASQ) and (waited := time.monotonic() - begin) < LONGEST:
        # dnsmasq listens while the hooks of resolvconf run, which may take long.
        if waited > SECONDS and any(unit.sub == "start-post" for unit in systemd.show(systemd.DNSMASQ).values()):
            return
        time.sleep(SLOW_PAUSE if waited > SECONDS else PAUSE)


def answer_queued(link: socket.socket) -> None:
    """Leave the socket's address to its other listener, and pass the queued queries on to that."""
    address = link.getsockname()
    queued = []
    with contextlib.suppress(OSError):
        # A connected socket receives only from its peer, and can still send to everybody.
        link.connect(address)
        while True:
            queued.append(link.recvfrom(4096, socket.MSG_DONTWAIT))

    def answer(each: tuple[bytes, tuple[str, int]]) -> None:
        with contextlib.suppress(OSError):
            if reply := dns_client.exchange(address, each[0], dns_client.SECONDS):
                link.sendto(reply, each[1])

    for_each(answer, queued, at_once=AT_ONCE, seconds=RELAY_SECONDS)


def _is_served(host: Host) -> bool:
    if host.root or not state.DNSMASQ_STARTED.exists(host):
        return False
    port = port53.observe(host, "")
    return port.is_open(host.built_in.address) and not port.holder(host.built_in.address)
