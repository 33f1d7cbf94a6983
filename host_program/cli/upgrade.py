"""Measure how long DNS is unavailable while an upgrade of the package is applied, and report it in one line."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from host_program.consul.restarting.restart import RESTART_UNIT
from host_program.settings import Host
from host_program.system import dns_client, sockets, systemd
from host_program.system.output import PROGRAM, say
from host_program.system.process import run

PAUSE = 0.05
# How long DNS is awaited afterwards: usually, and while a restart of dnsmasq is still under way.
WAIT_SECONDS, RESTART_SECONDS = 5, 30


class Probe(NamedTuple):
    """A query to dnsmasq: when it ended, and whether it was answered."""

    time: float
    is_answered: bool


@contextlib.contextmanager
def reporting_downtime(host: Host) -> Iterator[None]:
    """Query dnsmasq while the block runs and until it answers again; report nothing if it did not answer before."""
    address = host.built_in.address
    probes = [_probe(address)]
    if not probes[0].is_answered:
        yield
        return
    process, is_over = _property("MainPID"), threading.Event()

    def repeat() -> None:
        while not is_over.wait(PAUSE):
            probes.append(_probe(address))

    threading.Thread(target=repeat, daemon=True).start()
    try:
        yield
        _wait(probes)
    finally:
        is_over.set()
    say(f"{PROGRAM}: DNS {describe(tuple(probes), is_restarted=_property('MainPID') != process)}")
    if _property("ActiveState", RESTART_UNIT) in {"activating", "active"} or _property("Job", RESTART_UNIT) not in {
        "",
        "0",
    }:
        say(f"{PROGRAM}: that does not count Consul's restart, during which its names wait or fail")


def describe(probes: Sequence[Probe], *, is_restarted: bool) -> str:
    """Return what the probes show; the first one was answered."""
    if not probes[-1].is_answered:
        return f"does not answer since the upgrade; see {PROGRAM} check"
    downtime, last = 0.0, probes[0].time
    for earlier, probe in zip(probes, probes[1:]):
        if probe.is_answered:
            downtime += 0 if earlier.is_answered else probe.time - last
            last = probe.time
    if downtime:
        return f"was unavailable for {downtime:.1f} s"
    return "was unavailable for less than 0.1 s" if is_restarted else "kept answering"


def _wait(probes: list[Probe]) -> None:
    """Wait for an answer to a query that has begun after the restart; one that was requested may not have begun."""
    begin, seen = time.monotonic(), len(probes)
    while True:
        is_restarting = _property("Job") not in {"", "0"}
        if is_restarting:
            seen = len(probes)
        elif len(probes) > seen + 1 and probes[-1].is_answered:
            return
        if time.monotonic() - begin > (RESTART_SECONDS if is_restarting else WAIT_SECONDS):
            return
        time.sleep(PAUSE)


def _probe(address: str) -> Probe:
    is_answered = sockets.is_local(address) and dns_client.ask_dnsmasq(address, "cachesize", seconds=1) is not None
    return Probe(time.monotonic(), is_answered)


def _property(name: str, unit: str = systemd.DNSMASQ) -> str:
    return run("systemctl", "show", "-p", name, unit, seconds=30).out.partition("=")[2].strip()
