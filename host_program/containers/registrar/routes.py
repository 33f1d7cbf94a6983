"""Find the routers of this host that are off because of what the other hosts pass to Traefik, or do not."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence

from host_program.consul.admin.instances import AT_ONCE, Instance, Reader
from host_program.containers.registrar import traefik
from host_program.containers.registrar.contract import Service
from host_program.containers.registrar.traefik import BY_NAME, DIALLED, HEALTH_PORT_OPTION, Key, Objects, normalize
from host_program.settings import Host
from host_program.system.output import PROGRAM, Failure
from host_program.system.threads import for_each

SECONDS = 2.0


class IncompleteError(Exception):
    """Consul has not listed the instances of a service, so a missing object may only seem to be missing."""


def faults(host: Host, published: Sequence[tuple[str, Service]]) -> list[tuple[str, str]]:
    """Return what is wrong with the services of these containers, each with its container's name."""
    own = [(name, defined) for name, service in published if (defined := _definitions(service.tags))]
    if not own:
        return []
    wanted = {key for _, defined in own for each in defined.items() for key in (each[0], *traefik.references(*each))}
    # A catalogue that cannot be read has a note of its own.
    with contextlib.suppress(Failure, TypeError, AttributeError):
        others = [(each, _definitions(each.tags)) for each in _instances(Reader(host, SECONDS), wanted)]
        return list(dict.fromkeys((name, fault) for name, defined in own for fault in _faults(defined, others)))
    return []


def _instances(reader: Reader, wanted: set[Key]) -> list[Instance]:
    """Return the healthy instances that may define one of the objects."""
    services = {key.name for key in wanted if key.kind == "services"}
    names = [
        name
        for name, tags in reader.tags().items()
        if normalize(name) in services or wanted & _definitions(tags).keys()
    ]
    found: dict[str, list[Instance]] = {}

    def read(name: str) -> None:
        with contextlib.suppress(Failure):
            found[name] = reader.named(name)

    for_each(read, names, at_once=AT_ONCE, seconds=2 * SECONDS)
    if unread := [name for name in names if name not in found]:
        raise IncompleteError(f"Traefik's routers were not compared: Consul did not list {unread[0]}; try again")
    return [
        each
        for name in names
        for each in found[name]
        if each.health != "critical" and traefik.DISABLED not in each.tags
    ]


def _definitions(tags: Sequence[str]) -> Objects:
    """Return the objects as Traefik compares them: a router with its service, and a service without its servers."""
    defined = traefik.read_objects(
        {label: value for label, sign, value in (tag.partition("=") for tag in tags) if sign}
    )
    for key, options in defined.items():
        services = traefik.select(defined, key.protocol, "services")
        if key.kind == "routers" and len(services) == 1:
            options.setdefault("service", min(services).name)
    return {
        key: {option: value for option, value in options.items() if not option.startswith("loadbalancer.server.")}
        for key, options in defined.items()
    }


def _faults(defined: Objects, others: list[tuple[Instance, Objects]]) -> Iterator[str]:
    known = {*defined, *(key for _, theirs in others for key in theirs)}
    for instance, theirs in others:
        if not traefik.select(theirs, "http", "services"):
            known.add(Key("http", "services", normalize(instance.service)))
    for key, options in defined.items():
        for missing in (each for each in traefik.references(key, options) if each not in known):
            yield (
                f"{_named(key)} is off: no healthy container passes {_named(missing)} to Traefik; "
                f"see {PROGRAM} services where it is defined, or define it in a file of Traefik as {missing.name}@file"
            )
        for instance, theirs in others:
            if key in theirs and (different := _different(options, theirs[key])):
                yield f"{_named(key)} is off: {instance.ident} has another {different}; {_remedy(different)}"
                break


def _named(key: Key) -> str:
    return f"the {key.kind.removesuffix('s')} {key.name}"


def _different(own: dict[str, str], other: dict[str, str]) -> str:
    """Return the first option that has two values."""
    return min((option for option in {*own, *other} if own.get(option) != other.get(option)), default="")


def _remedy(option: str) -> str:
    if option == HEALTH_PORT_OPTION:
        return "publish that port at the same fixed one on each host"
    return BY_NAME if DIALLED.fullmatch(option) else "give replicas the same labels, and others their own names"
