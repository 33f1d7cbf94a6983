"""Translate a container into Consul's services, by the variables and labels SERVICE_* that Registrator introduced.

https://gliderlabs.github.io/registrator/latest/user/services/
"""

from __future__ import annotations

import json
import re
import zlib
from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import Any, NamedTuple, cast

from host_program.containers.registrar import keys
from host_program.containers.registrar.checks import OFF, STATUSES, full_name, read_checks
from host_program.containers.registrar.labels import Tags, of_ignored, of_published
from host_program.containers.registrar.options import Publisher
from host_program.containers.registrar.ports import Port, explain, find_ports, own_address
from host_program.containers.registrar.template import UNFILLED, Templates
from host_program.containers.registrar.traefik import normalize
from host_program.settings import is_address
from host_program.system.http import with_port

# The mark of a service whose container does not listen: see readiness.py.
CLOSED = "docker-port-closed"
NOT_META = {"also", "id", "name", "tags", CLOSED}
# Consul refuses a service with other keys or values: https://developer.hashicorp.com/consul/api-docs/agent/service#meta
META_KEY = re.compile(r"(?!consul-)[A-Za-z0-9_-]{1,128}")
META_VALUE_LIMIT = 512
META_LIMIT = 60
# The author of an image chooses its ports, variables and labels. With more of them than this, one container would delay
# all others, and fill the catalogue that each server of the cluster keeps.
SETTINGS_LIMIT = 1000
PORTS_LIMIT = 500
SIZE_LIMIT = 256 * 1024
NAME_LIMIT = 255
REASONS_LIMIT = 5
# Clients find Consul's servers by this service, which the cluster registers itself.
SERVERS = "consul"
# The marks of our services: the container's ID, and a checksum of the checks, which the agent does not list.
CONTAINER, CHECKS = "docker-container", "docker-checks"
# What a service belongs to, by the labels that compose and Swarm give their containers.
GROUPS = {
    "docker-project": ("com.docker.compose.project", "com.docker.stack.namespace"),
    "docker-service": ("com.docker.compose.service", "com.docker.swarm.service.name"),
}
# Nomad gives each container that it starts this label, and registers the services that its job names:
# https://github.com/hashicorp/nomad/blob/main/drivers/docker/driver.go
NOMAD = "com.hashicorp.nomad.alloc_id"
# The end of the name and the ID of a service that only carries Traefik's tags.
CARRIER = "labels"
# Consul registers other names, but its DNS does not find them: it takes what comes before a dot for a tag.
DNS_LABEL = re.compile("[A-Za-z0-9_-]{1,63}")
TAG_SEPARATOR = re.compile(r"(?<!\\),|\n")
# A port to publish, with its settings and the suffixes of its names.
Chosen = tuple[Port, dict[str, str], dict[str, str]]


class Entry(NamedTuple):
    """What the agent lists of a service."""

    name: object = None
    address: object = None
    port: object = None
    tags: tuple[str, ...] = ()
    meta: Mapping[str, str] = MappingProxyType({})


class Service(NamedTuple):
    """A service as the agent registers it; ``health`` is the status that Docker gives, or empty.

    ``is_named``: the container has chosen the name. ``tcp_port`` is the port inside the container, or 0 for UDP, and
    ``closed`` says why no connection arrives there. ``is_tagged_by_others``: other programs may change its tags.
    """

    ident: str
    name: str
    address: str
    port: int
    tags: tuple[str, ...]
    meta: dict[str, str]
    checks: tuple[dict[str, Any], ...]
    health: str
    is_named: bool = False
    tcp_port: int = 0
    closed: str = ""
    is_tagged_by_others: bool = False

    @property
    def health_check(self) -> str:
        """The ID of the check that has Docker's status."""
        return f"docker-health:{self.ident}"

    @property
    def own_check(self) -> str:
        """The ID of the check that the container has chosen, by which it reports to Consul itself.

        Consul gives this ID to the only check of a service, but of two it would call the first one "service:ID:1", as
        the only one of a service "ID:1".
        """
        return f"service:{self.ident}"

    @property
    def has_dns_name(self) -> bool:
        """Whether DNS can be asked for its name."""
        return DNS_LABEL.fullmatch(self.name) is not None

    @property
    def is_carrier(self) -> bool:
        """Whether it only carries Traefik's tags, for a container that has no service at their port."""
        return self.ident.endswith(f":{CARRIER}") and self.name.endswith(f"-{CARRIER}")

    @property
    def entry(self) -> Entry:
        """What the agent lists of it."""
        return Entry(self.name, self.address, self.port, self.tags, self.meta)

    @property
    def definition(self) -> dict[str, Any]:
        """The body of the request that registers it."""
        checks = [{"CheckID": self.own_check, **check} for check in self.checks]
        if self.health:
            # Consul has no check without an end, and this one is changed only when Docker reports a change.
            health = {"CheckID": self.health_check, "Name": "HEALTHCHECK of the container", "TTL": "87600h"}
            checks.append({**health, "Status": self.health})
        return {
            "ID": self.ident,
            "Name": self.name,
            "Address": self.address,
            "Port": self.port,
            "Tags": list(self.tags),
            "Meta": {**self.meta, CLOSED: "true"} if self.closed else self.meta,
            "Checks": checks,
            "EnableTagOverride": self.is_tagged_by_others,
        }


class Published(NamedTuple):
    """The services of a container, and why something of it is not published as it asks."""

    services: tuple[Service, ...] = ()
    reasons: tuple[str, ...] = ()


class Source(NamedTuple):
    """What the services of a container are made of."""

    container: dict[str, Any]
    publisher: Publisher
    labels: dict[str, str]
    templates: Templates
    # The keys, without their ports, and the values that may become metadata.
    public: frozenset[tuple[str, str]]


def describe(container: dict[str, Any], publisher: Publisher, owner: dict[str, Any] | None = None) -> Published:
    """Return what a container publishes, by Docker's description of it and of the ``owner`` of its network."""
    state = container.get("State") or {}
    if not state.get("Running") or state.get("Restarting"):
        return Published()
    if state.get("Paused"):
        return Published(reasons=("is paused",))
    settings, labels = keys.read_settings(container), keys.read_labels(container)
    if NOMAD in labels or not _is_chosen(labels, publisher.labels):
        return Published()
    if len(settings) > SETTINGS_LIMIT:
        return Published(reasons=(f"is not published: more than {SETTINGS_LIMIT} variables and labels are SERVICE_*",))
    misspelt = keys.unknown_checks(settings)
    public = settings if publisher.has_all_variables else keys.read_public(container)
    settings, withheld = keys.withhold(settings, public)
    templates = Templates(container, has_all_variables=publisher.has_all_variables)
    source = Source(container, publisher, labels, templates, frozenset((keys.bare(key), public[key]) for key in public))
    ports = find_ports(container, settings, publisher)
    reasons: list[str] = []
    chosen = list(_choose(publisher, ports, settings, reasons))
    is_ignored = not chosen and bool(settings.get("ignore") or (publisher.is_explicit and not settings))
    used = [port for port, _, _ in chosen]
    tags = of_ignored(container, publisher) if is_ignored else of_published(container, owner, publisher, ports, used)
    services = _publish(source, chosen, tags, reasons)
    if services:
        unused = keys.without_port(settings, (port[:2] for port in ports[:PORTS_LIMIT]))
        reasons += [f"{name} has no effect: the container publishes no such port of its own" for name in unused]
    is_explained = bool(services) or not is_ignored
    if tags.port and tags.port not in used:
        services += _carrier(source, settings, tags, reasons, is_traefik=is_ignored)
    reasons += tags.reasons
    reasons += [
        f"Traefik's default rule has the name {each.name} in place of {tags.default_name}; add a router with a rule"
        for each in (services if tags.default_name else ())
        if tags.traefik[0] in each.tags and normalize(each.name) != tags.default_name
    ]
    if is_explained:
        # Traefik's labels need no other port.
        reasons += explain(container, settings, has_ports=bool(ports) or bool(tags.port and not settings))
    return Published(tuple(services), (*_limited(reasons), *((*withheld, *_limited(misspelt)) if services else ())))


def _carrier(
    source: Source, settings: dict[str, str], tags: Tags, reasons: list[str], *, is_traefik: bool
) -> list[Service]:
    """Return a service for Traefik's tags alone. It has a name of its own, so that no look-up of another finds it."""
    port = cast("Port", tags.port)
    name = settings.get("name") or _default_name(source)
    own = {key: value for key, value in settings.items() if key in {"check", "check_starting"}}
    service = _service(source, port, own, f"{name}-{CARRIER}", reasons)
    if service is None:
        return []
    if len(json.dumps(tags.traefik)) > SIZE_LIMIT:
        reasons.append("its labels are not passed to Traefik: they are too many or too long")
        return []
    # Traefik need not listen at the ports of its own labels.
    service = service._replace(address=port.address, tcp_port=0 if is_traefik else service.tcp_port)
    return [service._replace(ident=f"{service.ident}:{CARRIER}", tags=(*service.tags, *tags.traefik), is_named=True)]


def _publish(source: Source, chosen: list[Chosen], tags: Tags, reasons: list[str]) -> list[Service]:
    """Return the services of the ports, and add what is wrong with their settings."""
    services: list[Service] = []
    size = 0
    # Consul has one service for each ID.
    owners = {fold(own["id"]): port for port, own, _ in chosen if own.get("id")}
    for position, (port, own, suffixes) in enumerate(chosen):
        if own.get("id") and owners[fold(own["id"])] != port:
            own["id"] += _port_part(port)
            reasons.append(f"SERVICE_ID is the same for several ports, so port {port.number} has the ID {own['id']}")
        faults: list[str] = []
        named = _services(source, port, own, suffixes, faults)
        # Traefik drops a router that two services define.
        added = [tags.traefik if port == tags.port and not at else tags.unrouted for at in range(len(named))]
        named = [each._replace(tags=(*each.tags, *tags.common, *more)) for each, more in zip(named, added)]
        size += sum(len(json.dumps(service.definition)) for service in named)
        if position >= PORTS_LIMIT or size > SIZE_LIMIT:
            reasons.insert(0, f"port {port.number} and those after it are not published: they are too many or too long")
            break
        reasons += faults
        services += named
    return services


def _choose(publisher: Publisher, ports: list[Port], settings: dict[str, str], reasons: list[str]) -> Iterator[Chosen]:
    """Yield the ports to publish; at most one too many."""
    count = 0
    for position, port in enumerate(ports):
        if position * len(settings) > PORTS_LIMIT * SETTINGS_LIMIT:
            reasons.insert(0, f"port {port.number} and those after it are not published: they are too many")
            return
        common, special = keys.for_port(settings, port.number, port.protocol)
        own = {**common, **special}
        if own.get("ignore"):
            if own["ignore"].lower() in OFF:
                reasons.append(f"SERVICE_IGNORE={own['ignore']} ignores, as any value does; make it empty to publish")
        elif own.get("name") or not publisher.is_explicit:
            if port.reason:
                reasons.append(port.reason)
                continue
            # A name for all ports ends with the port, one for this port alone does not.
            suffix = f"-{port.number}" if len(ports) > 1 else ""
            yield port, own, {key: "" if key in special else suffix for key in ("name", "also")}
            count += 1
            if count > PORTS_LIMIT:
                return


def _port_part(port: Port) -> str:
    return f":{port.number}" + (":udp" if port.protocol == "udp" else "")


def _limited(reasons: list[str]) -> tuple[str, ...]:
    """Return the first of the reasons, each once, and how many there are besides."""
    unique = list(dict.fromkeys(reasons))
    more = len(unique) - REASONS_LIMIT
    return (*unique[:REASONS_LIMIT], *([f"and {more} more reasons"] if more > 0 else []))


def _is_chosen(labels: dict[str, str], wanted: tuple[str, ...]) -> bool:
    """Return whether a container has all labels, each given as NAME or NAME=VALUE."""
    pairs = [each.partition("=") for each in wanted]
    return all(name in labels and (not sign or labels[name] == value) for name, sign, value in pairs)


def _services(
    source: Source, port: Port, own: dict[str, str], suffixes: dict[str, str], reasons: list[str]
) -> list[Service]:
    """Return the services of a port, one for each of its names, and add what is wrong with its settings."""
    name = (own.get("name") or _default_name(source)) + suffixes["name"]
    first = _service(source, port, own, name, reasons)
    if first is None:
        return []
    names = [f"{each}{suffixes['also']}" for each in _split(own.get("also", ""))]
    faults = {name: _name_fault(name, "SERVICE_ALSO") for name in names if name != first.name}
    # No container's name has a colon, so no other service has these IDs.
    others = [
        first._replace(ident=f"{first.ident}:name:{name}", name=name, is_named=True)
        for name, fault in faults.items()
        if not fault
    ]
    reasons += [
        f'DNS cannot find "{each.name}": set a SERVICE_NAME of at most 63 letters, digits, - and _'
        for each in (first, *others)
        if not each.has_dns_name
    ]
    reasons += filter(None, faults.values())
    return [first, *others]


def _service(source: Source, port: Port, own: dict[str, str], name: str, reasons: list[str]) -> Service | None:
    """Return the service of a port by its own settings, and add what is wrong with them."""
    container, publisher = source.container, source.publisher
    default = f"{publisher.name}:{keys.name_of(container)}{_port_part(port)}"
    ident = own.get("id") or default
    fault = _name_fault(name, "SERVICE_NAME") or _name_fault(ident, "SERVICE_ID")
    if ident != default and fold(ident).startswith(fold(f"{publisher.name}:")):
        fault = "SERVICE_ID must not begin with this host's name, as the IDs of other containers do"
    if fault:
        reasons.append(f"port {port.number} is not published: {fault}")
        return None
    address = _address(source, port, own, reasons)
    tags = [*_tags(source, own, reasons), *(["udp"] if port.protocol == "udp" else [])]
    checks = read_checks(own, with_port(address, port.outside), reasons, may_redirect=publisher.may_redirect)
    meta = _meta(source, own, reasons)
    status = str((((container.get("State") or {}).get("Health")) or {}).get("Status") or "")
    health = _health(publisher, status, own, reasons)
    if checks or health:
        meta[CHECKS] = f"{zlib.crc32(json.dumps([checks, bool(health)], sort_keys=True).encode()):08x}"
    service = Service(ident, name, address, port.outside, tuple(tags), meta, tuple(checks), health)
    return service._replace(
        is_named=bool(own.get("name")),
        tcp_port=port.number * (port.protocol == "tcp"),
        is_tagged_by_others=own.get("enable_tag_override") == "true",
    )


def _health(publisher: Publisher, status: str, own: dict[str, str], reasons: list[str]) -> str:
    """Return the status of the check that follows the container's HEALTHCHECK; empty if there is none."""
    health = publisher.health.get(status, "") if own.get("check") != "none" else ""
    starting = own.get("check_starting", "")
    if starting and starting not in STATUSES:
        reasons.append("SERVICE_CHECK_STARTING must be passing, warning or critical")
    elif starting and not health:
        reasons.append("SERVICE_CHECK_STARTING has no effect without a HEALTHCHECK that counts; add one")
    return starting if health and status == "starting" and starting in STATUSES else health


def _address(source: Source, port: Port, own: dict[str, str], reasons: list[str]) -> str:
    """Return the address of a port's service: that of a label, the container's own, or the published one."""
    label = source.publisher.address_label
    given = source.labels.get(label, "").partition("/")[0]
    if is_address(given):
        return given
    if given:
        reasons.append(f"the label {label} is not used: it must be an IP address")
    address = own_address(source.container, own.get("network", "")) if source.publisher.is_at_container else ""
    if address and port.outside != port.number:
        reasons.append(
            f"-ip-from-container gives the container's address with the host's port {port.outside}, "
            f"but it listens at {port.number}; use -internal"
        )
    return address or port.address


def _tags(source: Source, own: dict[str, str], reasons: list[str]) -> Iterator[str]:
    """Yield the container's tags and the host's, with their templates filled in."""
    for key, text in (("SERVICE_TAGS", own.get("tags", "")), *(("-tags", each) for each in source.publisher.tags)):
        filled, faults = source.templates.fill(text)
        reasons += [f"a tag of {key} is left out, because of its template: {fault}" for fault in faults]
        if not all(tag.isprintable() or (faults and UNFILLED in tag) for tag in _split(filled)):
            reasons.append(f"a tag of {key} is left out: it contains a character that cannot be printed")
        yield from split_tags(filled)


def _meta(source: Source, own: dict[str, str], reasons: list[str]) -> dict[str, str]:
    """Return the metadata of a service, with the mark of its container."""
    labels = source.labels
    groups = {key: labels[name] for key, names in GROUPS.items() for name in names if labels.get(name)}
    pairs = (pair for pair in own.items() if pair in source.public)
    public = {key: value for key, value in pairs if key not in NOT_META and not keys.is_private(key, value)}
    meta = {**groups, **public}
    wrong = {key for key, value in meta.items() if not _is_meta(key, value)}
    reasons += [
        f"{full_name(key)} is not added: metadata needs a key of letters, digits, - and _ that does not begin with "
        f"consul-, and one line of at most {META_VALUE_LIMIT} bytes"
        for key in sorted(wrong)
    ]
    right = sorted(meta.keys() - wrong)
    reasons += [f"{full_name(key)} is not added: a service has at most {META_LIMIT} keys" for key in right[META_LIMIT:]]
    return {**{key: meta[key] for key in right[:META_LIMIT]}, CONTAINER: str(source.container.get("Id"))[:12]}


def _name_fault(text: str, key: str) -> str:
    """Return why a service may not have the text as its name or ID; empty if it may."""
    if len(text) > NAME_LIMIT:
        return f"{key} is longer than {NAME_LIMIT} characters"
    if not text.isprintable():
        return f"{key} contains a character that cannot be printed"
    if fold(text) == SERVERS:
        return f"{SERVERS} is the service of Consul's own servers; set another {key}"
    # Consul's API would take them for a part of its path, and never remove the service.
    return f"{key} must not be {text}" if text in {".", ".."} else ""


def fold(ident: str) -> str:
    """Return an ID as Consul's catalogue compares it: letter by letter, without their case; an agent regards it."""
    return "".join(character.lower()[0] for character in ident)


def _default_name(source: Source) -> str:
    """Return the name by -name-from, or else by the image; an image that was given by its ID has none."""
    labels = [f"com.docker.compose.{key}" for key in source.publisher.name_from.split("-") if key != "image"]
    parts = [source.labels.get(label, "") for label in labels]
    # Compose allows a dot, before which Consul's DNS expects a tag.
    of_compose = "-".join(parts).replace(".", "-") if all(parts) else ""
    return of_compose or keys.image_name(source.container) or keys.name_of(source.container)


def _split(text: str) -> list[str]:
    return [part.replace("\\,", ",").strip() for part in TAG_SEPARATOR.split(text) if part.strip()]


def split_tags(text: str) -> list[str]:
    r"""Return the tags of a list with commas or line ends, trimmed; a comma that belongs to a tag is written as \,."""
    return [tag for tag in _split(text) if tag.isprintable()]


def _is_meta(key: str, value: str) -> bool:
    """Return whether Consul accepts the pair in a service's metadata."""
    return META_KEY.fullmatch(key) is not None and len(value.encode()) <= META_VALUE_LIMIT and value.isprintable()
