"""Compare the services of this host's containers with those in Consul."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from host_program.consul import api
from host_program.settings import Host
from host_program.system.docker import has_live_restore
from host_program.system.process import timeout_factor

if TYPE_CHECKING:
    from host_program.containers.registrar.contract import Service

# By the container's port at the end of a service's ID: a web server does not mind a connection without a request, while
# MySQL blocks an address after a hundred.
WEB, MYSQL = (":80", ":443", ":3000", ":8000", ":8080"), ":3306"


class Target(NamedTuple):
    """A service in DNS to which `check` may connect."""

    name: str
    address: str
    port: int


class Published(NamedTuple):
    """How many services the containers have, those that Consul lacks or has otherwise, and why they are not known.

    ``is_refused``: the reason is a token that is missing, or has too few rights. ``missed`` are the containers that
    Registrator's image has not registered in time; of that program nothing else is known. The agent has the
    services ``unsynced``, but the cluster's catalogue does not, and with ``stale`` ones it is the other way round. Of
    ``unverified`` services the catalogue cannot be read. ``options`` is what is wrong with REGISTRATOR_OPTIONS.
    ``hidden`` services are kept out of DNS by a check or a maintenance. The ``dead`` ones have ended with Docker.
    ``ports`` are the ports of all services, and ``targets`` those to connect to, the most suitable first.
    ``closed`` are the services in DNS at which nothing listens after the time of a start, each with its container.
    """

    total: int = 0
    wrong: tuple[str, ...] = ()
    left_out: int = 0
    fault: str = ""
    is_refused: bool = False
    missed: tuple[str, ...] = ()
    unsynced: tuple[str, ...] = ()
    stale: tuple[str, ...] = ()
    unverified: int = 0
    options: tuple[str, ...] = ()
    hidden: int = 0
    dead: tuple[str, ...] = ()
    ports: frozenset[int] = frozenset()
    targets: tuple[Target, ...] = ()
    closed: tuple[tuple[str, Service], ...] = ()


def probe_published(host: Host) -> Published | None:
    """Look at the services; None if nothing registers them, or Registrator's image cannot be compared."""
    if not host.built_in.registrator:
        return None
    return _compare(host) if host.values["REGISTRATOR_ENGINE"] == "native" else _ask_for_missed(host)


def _ask_for_missed(host: Host) -> Published | None:
    from host_program.containers.registrar import UnansweredError, engine, image  # noqa: PLC0415

    try:
        return _without_docker(host) if engine.is_stopped(host) else Published(missed=image.missed(host))
    except UnansweredError:
        return None


def _without_docker(host: Host) -> Published:
    from host_program.containers.registrar import forget  # noqa: PLC0415

    is_kept = has_live_restore(host, is_running=False) or forget.is_left_to_another(host)
    dead = () if is_kept else forget.registered(host, forget.token_of(host), api.find(host))
    return Published(fault="Docker is stopped", dead=tuple(sorted(dead)))


def _compare(host: Host) -> Published:
    # Most hosts need neither, and importing them takes time.
    from host_program.containers.registrar import RefusedError, UnansweredError, engine, options  # noqa: PLC0415
    from host_program.containers.registrar.main import Registrar, left_out, wanted  # noqa: PLC0415
    from host_program.containers.registrar.readiness import START_SECONDS, age_of  # noqa: PLC0415

    if engine.is_stopped(host):
        return _without_docker(host)
    if engine.lacks_socket(host):
        return Published(fault="Podman's socket is off; systemctl enable --now podman.socket registers its containers")
    registrar = Registrar(host, is_report=True)
    catalogue = registrar.catalogue
    try:
        # What has just begun or ended is registered a moment later, and the agent takes another to tell the servers.
        for pause in (0.0, 1.0, 2.0):
            time.sleep(pause)
            registrar.look({}, is_everything=True)
            services = wanted(registrar.seen)
            wrong = catalogue.differences(services)
            synced = catalogue.read_synced()
            states = {ident: synced.has(service) for ident, service in services.items() if ident not in wrong}
            unsynced = [ident for ident, state in states.items() if state is False]
            stale = synced.entries.keys() - catalogue.services.keys() - services.keys()
            if not (unsynced or stale) and (pause or not wrong):
                break
    except UnansweredError as error:
        return Published(fault=str(error), is_refused=isinstance(error, RefusedError))
    if wrong and catalogue.lacks_token():
        return Published(fault="Consul requires a token", is_refused=True)
    statuses = {ident: synced.status(each, catalogue.status(each)) for ident, each in services.items()}
    serving = {ident: each for ident, each in services.items() if statuses[ident] in {"", "passing"}}
    started = (each for each in registrar.seen.values() if age_of(each.started) >= START_SECONDS * timeout_factor())
    closed = ((seen.name, each) for seen in started for each in seen.published.services if each.closed)
    return Published(
        len(services),
        tuple(sorted(wrong)),
        len(left_out(registrar.seen)),
        unsynced=tuple(sorted(unsynced)),
        stale=tuple(sorted(stale)),
        unverified=list(states.values()).count(None),
        options=options.faults(host),
        hidden=sum(status in synced.hiding for status in statuses.values()),
        ports=frozenset(each.port for each in services.values()),
        targets=_targets(serving.values()),
        closed=tuple((name, each) for name, each in closed if serving.get(each.ident) is each),
    )


def _targets(services: Iterable[Service]) -> tuple[Target, ...]:
    usable = [each for each in services if "udp" not in each.tags and MYSQL not in f"{each.ident}:{each.port}"]
    usable = [each for each in usable if not each.is_carrier]
    usable.sort(key=lambda each: (not each.ident.endswith(WEB), each.ident))
    return tuple(Target(each.name, each.address, each.port) for each in usable)
