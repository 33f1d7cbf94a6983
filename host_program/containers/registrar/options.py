"""Read REGISTRATOR_OPTIONS: Registrator's flags, and those that only the package's own program has."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from host_program.consul import access
from host_program.containers.registrar.checks import STATUSES
from host_program.settings import Host, is_address

HEALTH = {"starting": "warning", "healthy": "passing", "unhealthy": "critical"}
# What Go accepts as the value of a boolean flag; the empty text stands for a flag without a value.
ON, OFF = {"", "1", "t", "T", "true", "True", "TRUE"}, {"0", "f", "F", "false", "False", "FALSE"}
SWITCHES = {"cleanup", "explicit", "healthcheck", "internal", "ip-from-container", "wait-for-port"}
CHOICES = {
    "deregister": {"always", "on-success"},
    "env-meta": {"all", "safe"},
    "name-from": {"image", "service", "project-service"},
    "starting": STATUSES,
}
NUMBERS = {"resync", "retry-attempts", "retry-interval", "ttl", "ttl-refresh"}
VALUED = {"ip", "label", "tags", "useIpFromLabel", *CHOICES, *NUMBERS}
# A template may contain spaces.
WORD = re.compile(r"(?:\{\{.*?\}\}|\S)+")


class Publisher(NamedTuple):
    """How this host publishes: its name, the address at which others reach it, and the options of Registrator.

    A container may have the address at which it is published in the label ``address_label``. Only containers with all
    labels of ``labels`` are published; a label without a value may have any. With ``may_redirect`` a container may lead
    Consul's checks to other programs. ``health`` has the states of checks for Docker's; without them a container's
    HEALTHCHECK does not count. With ``has_all_variables`` each variable SERVICE_* is metadata, also a secret.
    Labels that begin with one of ``tag_labels`` become tags. ``waits_for_port``: see readiness.py.
    ``guarded_address`` is that of Consul and DNS for containers, and ``routes`` the path of the kernel's routing table.
    """

    name: str
    address: str
    tags: tuple[str, ...] = ()
    is_internal: bool = False
    is_explicit: bool = False
    address_label: str = ""
    labels: tuple[str, ...] = ()
    may_redirect: bool = False
    health: Mapping[str, str] = HEALTH
    is_at_container: bool = False
    has_all_variables: bool = False
    tag_labels: tuple[str, ...] = ()
    name_from: str = "image"
    waits_for_port: bool = True
    guarded_address: str = ""
    routes: str = ""


def read_options(host: Host) -> Publisher:
    """Return how the options in the settings want containers to be published; a wrong one has no effect."""
    options = {name: value for name, value in _given(host).items() if not _fault(name, value)}
    starting = options.get("starting", HEALTH["starting"])
    return Publisher(
        name=os.uname().nodename,
        address=options.get("ip") or host.fixed_address,
        tags=(options["tags"],) if options.get("tags") else (),
        is_internal=options.get("internal") in ON,
        is_explicit=options.get("explicit") in ON,
        address_label=options.get("useIpFromLabel", ""),
        labels=tuple(label for label in options.get("label", "").split(",") if label),
        # At these levels a container registers any check itself, and the start page of many programs redirects.
        may_redirect=access.level(host) in access.REGISTERING,
        health={} if options.get("healthcheck") in OFF else {**HEALTH, "starting": starting},
        is_at_container=options.get("ip-from-container") in ON,
        has_all_variables=options.get("env-meta") == "all" or host.values["REGISTRATOR_ENGINE"] == "image",
        tag_labels=tuple(host.values["TAG_LABELS"].split()),
        name_from=options.get("name-from", "image"),
        waits_for_port=options.get("wait-for-port") not in OFF and host.values["REGISTRATOR_ENGINE"] != "image",
        guarded_address=host.built_in.address,
        routes=host.path("/proc/self/net/route"),
    )


def _given(host: Host) -> dict[str, str]:
    return parse_options(WORD.findall(f"{host.built_in.registrator_flags} {host.values['REGISTRATOR_OPTIONS']}"))


def parse_options(words: list[str]) -> dict[str, str]:
    """Return the values of options in Go's notation: -name, -name value, -name=value, or with two dashes.

    A word that belongs to no option is the value of the empty name.
    """
    options: dict[str, str] = {}
    waiting = ""
    for word in words:
        if waiting in VALUED or not word.startswith("-") or word[1:].isdigit():
            options[waiting], waiting = word, ""
        else:
            name, sign, value = word.lstrip("-").partition("=")
            options[name], waiting = value, "" if sign else name
    return options


def _fault(name: str, value: str) -> str:
    """Return what is wrong with an option; empty if nothing is."""
    if name not in SWITCHES | VALUED:
        return f"{f'-{name}' if name else value} is not an option"
    wanted = ""
    if name in SWITCHES and value not in ON | OFF:
        wanted = "true or false"
    elif name in CHOICES and value not in CHOICES[name]:
        wanted = " or ".join(sorted(CHOICES[name]))
    elif name == "ip" and value and not is_address(value):
        wanted = "an IP address"
    return f'-{name} must be {wanted}, not "{value}"' if wanted else ""


def faults(host: Host) -> tuple[str, ...]:
    """Return what is wrong with the options, each with its place in the settings."""
    found = (_fault(name, value) for name, value in _given(host).items())
    return tuple(f"{host.source('REGISTRATOR_OPTIONS')}: REGISTRATOR_OPTIONS: {fault}" for fault in found if fault)


def differences(host: Host) -> Iterator[str]:
    """Yield the options of this host that have another effect than they have in Registrator."""
    options = _given(host)
    own = parse_options(WORD.findall(host.values["REGISTRATOR_OPTIONS"]))
    if options.get("deregister") == "on-success":
        yield "-deregister on-success has no effect: a container that has ended is always deregistered"
    if options.get("cleanup") in OFF:
        yield "-cleanup=false has no effect: a service without a container is always deregistered"
    if "resync" in own:
        yield "-resync has no effect: containers and services are compared every 10 s"
    for name in sorted({"retry-attempts", "retry-interval"}.intersection(own)):
        yield f"-{name} has no effect: Consul is tried again every 5 s until it answers"
