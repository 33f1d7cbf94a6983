"""Give the guard the private ports of applications, which it closes to other networks and to public addresses."""

from __future__ import annotations

import contextlib
import json
import os
import tempfile
from collections.abc import Iterator, Sequence
from functools import partial

from host_program import state
from host_program.applications import compose, directory, project, selection
from host_program.applications.project import Application
from host_program.firewall import monitor, port_facts, private_ports
from host_program.firewall.private_ports import Port
from host_program.settings import Host
from host_program.system.changes import Change
from host_program.system.files import replace_file
from host_program.system.output import PROGRAM, Failure, say, warn

SUBJECT = "ports"


@contextlib.contextmanager
def starting(application: Application, config: compose.Config) -> Iterator[None]:
    """Close the new ports before the block starts the containers, and the former ones until it has succeeded."""
    ports = private_ports.of_services(config["services"])
    record(application, list(dict.fromkeys([*_recorded(application), *ports])))
    yield
    record(application, ports)


def record(application: Application, ports: Sequence[Port] | None) -> None:
    """Store the ports, or with None forget the application, and let the guard follow."""
    host, path = application.host, state.PRIVATE_PORTS(application.name)
    if not host.built_in.guard:
        return
    restricted = state.RESTRICTED_PORTS(application.name)
    affected = list(dict.fromkeys([*_recorded(application), *(ports or ())]))
    if ports is None:
        path.remove(host)
        restricted.remove(host)
    else:
        os.makedirs(os.path.dirname(host.path(path)), exist_ok=True)
        # First, and with the ports that go, because a recorded port that is not in this file counts as a former one.
        new = private_ports.without(affected, port_facts.former_ports(host, application.name))
        replace_file(host.path(restricted), json.dumps(new).encode(), name=restricted)
        replace_file(host.path(path), json.dumps(ports).encode(), name=path)
        os.utime(host.path(path))
    # A host whose nft has never worked runs without the guard, which `check` reports.
    if affected and state.GUARD_RULES_SAVED.exists(host) and not monitor.reconcile(host)[1]:
        raise compose.StartError("the guard cannot close its ports to other networks", f"see {PROGRAM} check")


def changes(host: Host, *, is_dry: bool) -> Iterator[Change]:
    """Close the ports of containers that an earlier release has started. A plan also names those that a unit closes."""
    for name in sorted({*project.shipped(host), *port_facts.recorded(host)}):
        application = Application(host, name)
        wanted, started = selection.wanted_fingerprint(application), application.record()
        is_running = started is not None and started.fingerprint == wanted
        if not wanted and not started and state.PRIVATE_PORTS(name).exists(host):
            yield Change(SUBJECT, f"{name}: forget its ports", partial(record, application, None))
        elif wanted and (not _is_recorded(application) if is_running else is_dry):
            yield from _close(application, is_dry=is_dry)


def _close(application: Application, *, is_dry: bool) -> Iterator[Change]:
    try:
        with tempfile.TemporaryDirectory(dir=application.host.path("/run")) as scratch:
            config = compose.read_config(application, directory.preview(application, f"{scratch}/project"))
    except (Failure, OSError) as error:
        warn(f"the ports of {application.name} are unknown, and stay as they are: {error}")
        return
    ports, closed = private_ports.of_services(config["services"]), _recorded(application)
    named = [port.describe() for port in ports if port not in closed]

    def execute() -> None:
        record(application, ports)
        say(*(f"{PROGRAM}: {application.name}: closed {text}" for text in named))

    if is_dry:
        yield from (Change(SUBJECT, f"{application.name}: close {text}", execute) for text in named)
    else:
        yield Change(SUBJECT, f"close the ports of {application.name}", execute)


def _recorded(application: Application) -> list[Port]:
    return port_facts.recorded(application.host).get(application.name, [])


def _is_recorded(application: Application) -> bool:
    """Return whether the record has the ports of the containers; it has not after a rollback to release 0.8.0."""
    own, started = map(application.host.path, (state.PRIVATE_PORTS(application.name), application.started))
    return os.path.exists(own) and os.path.getmtime(own) >= os.path.getmtime(started)
