"""Take an application's containers out of DNS while they are replaced or stopped, and put them back."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Collection

from host_program.applications import serving
from host_program.applications.project import Application
from host_program.consul.admin import maintenance
from host_program.containers import drain as draining
from host_program.containers.registrar import held
from host_program.system import systemd
from host_program.system.output import Failure, say
from host_program.system.process import timeout_factor

# An upgrade may restart Consul and the registrar at the same time.
WAIT_SECONDS = 30.0
PAUSE = 0.05


def drain(application: Application, services: Collection[str]) -> None:
    """Drain these services of Compose, and hold their next containers back. A last instance stays in DNS."""
    host = application.host
    try:
        registered = _registered(application, node := _agent(application), services)
    except Failure as failure:
        say(f"not drained: {failure}")
        return
    every = [ident for idents in registered.values() for ident in idents]
    last = draining.last_instances(node, every)
    drained = {ident for ident in every if node.services[ident].get("Service") not in last}
    if not drained:
        return
    say(f"draining {' '.join(sorted(drained))}")
    held.add(host, application.name, [name for name, idents in registered.items() if drained.intersection(idents)])
    try:
        for ident in drained:
            maintenance.switch(host, node.place, ident, is_on=True)
        draining.wait_for_catalogue(node, drained, is_on=True)
    except Failure as failure:
        say(f"not drained: {failure}")
    time.sleep(int(host.values["DRAIN_SECONDS"]))


def undrain(application: Application) -> None:
    """Let the registrar publish what `drain` has held back, and wait until it has."""
    host = application.host
    services = held.services(host, application.name)
    if not services:
        return
    held.release(host, application.name)
    end = time.monotonic() + WAIT_SECONDS * timeout_factor()
    # The new version may have a service without a port, and then this ends by its timeout.
    with contextlib.suppress(Failure):
        while not all((registered := _registered(application, node := _agent(application), services)).values()):
            if time.monotonic() > end:
                break
            time.sleep(PAUSE)
        for each in maintenance.read(host, node.place):
            if each.is_ours and any(each.service in idents for idents in registered.values()):
                maintenance.switch(host, node.place, each.service, is_on=False)


def _agent(application: Application) -> draining.Node:
    end = time.monotonic() + WAIT_SECONDS * timeout_factor()
    while True:
        try:
            return draining.read_node(application.host)
        except Failure:  # noqa: PERF203 - each round is a request
            if time.monotonic() > end or not systemd.is_up(application.host.built_in.consul_unit):
                raise
            time.sleep(PAUSE)


def _registered(application: Application, node: draining.Node, services: Collection[str]) -> dict[str, list[str]]:
    """Return the IDs in Consul for each of these services of Compose that has a container."""
    found: dict[str, list[str]] = {}
    for container in serving.containers(application):
        if (name := serving.label(container, held.SERVICE)) in services:
            own = draining.own_services(node, container["Id"], serving.name_of(container))
            found.setdefault(name, []).extend(own)
    return found
