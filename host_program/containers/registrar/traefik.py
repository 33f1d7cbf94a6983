"""Translate the labels of Traefik's Docker provider into tags with which its provider for Consul routes alike.

https://doc.traefik.io/traefik/reference/routing-configuration/other-providers/consul-catalog/
"""

from __future__ import annotations

import contextlib
import ipaddress
import re
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from host_program.containers.registrar.keys import image_name, name_of, read_labels, read_settings
from host_program.containers.registrar.options import Publisher
from host_program.containers.registrar.ports import (
    Port,
    find_ports,
    network_mode,
    network_owner,
    open_address,
    read_bindings,
    read_networks,
    split_ports,
)
from host_program.system.http import with_port

# Its keys ignore case. The groups are the protocol, the kind of object, its name, and the option.
OBJECT = re.compile(
    r"traefik\.(http|tcp|udp)\.(routers|services|middlewares)\.([^.]+)\.?(.*)", re.IGNORECASE | re.DOTALL
)
PORT_OPTION, URL_OPTION = "loadbalancer.server.port", "loadbalancer.server.url"
HEALTH_PORT_OPTION = "loadbalancer.healthcheck.port"
REFERENCES = re.compile(r"(?:middlewares|service)(?:\[\d+\])?$", re.IGNORECASE)
DOCKER_PROVIDER = re.compile(r"@docker(?![\w-])")
PROVIDER = "consulcatalog"
ENABLED = "traefik.enable=true"
# Traefik first judges the merged tags of all instances of a name, in which either of two values for one key may win.
# It reads keys in sorted order and ignores their case, so this spelling yields to an instance that is enabled.
DISABLED = "traefik.Enable=false"

# The options by which a router matches a request.
MATCHING = ("rule", "entrypoints", "tls")

# The loopback, and Docker's default bridge.
LOCAL_NETWORKS = ("127.0.0.0/8", "::1/128", "172.17.0.0/16")
LOCAL_DOMAINS = ("localhost", "docker.internal", "containers.internal")
COMPOSE = "com.docker.compose."

# The options of middlewares with an address to which Traefik itself connects.
DIALLED = re.compile(r"forwardauth\.address|ratelimit\.redis\.endpoints.*|plugin\..*(?:address|host|url|endpoint)")
ADDRESS = re.compile(
    r"(?P<scheme>\w+://)?(?P<host>[\w.-]+|\[[0-9a-f:]+\])(?::(?P<port>\d+))?(?P<rest>[/?].*)?", re.IGNORECASE
)
BY_NAME = "publish its port at a fixed one, and write NAME.service.consul:PORT"


class Key(NamedTuple):
    """A router, a service or a middleware."""

    protocol: str
    kind: str
    name: str

    def label(self, option: str) -> str:
        """Return the label of one of its options."""
        return f"traefik.{self.protocol}.{self.kind}.{self.name}.{option}"


# The options of each object, in lower case, with their values.
Objects = dict[Key, dict[str, str]]
REFUSE = Key("http", "middlewares", "middleware-missing")


def split_label(label: str) -> tuple[Key, str]:
    """Return the object that a label is about, and the option; all empty for another label."""
    match = OBJECT.fullmatch(label)
    return (Key(match[1].lower(), match[2].lower(), match[3]), match[4].lower()) if match else (Key("", "", ""), "")


def read_objects(labels: dict[str, str]) -> Objects:
    """Return the objects that the labels define."""
    objects: Objects = {}
    for label, value in labels.items():
        key, option = split_label(label)
        if key.name:
            objects.setdefault(key, {})[option] = value
    return objects


def select(objects: Objects, protocol: str, kind: str) -> Objects:
    """Return the objects of one protocol and kind."""
    return {key: options for key, options in objects.items() if key[:2] == (protocol, kind)}


def references(key: Key, options: dict[str, str]) -> Iterator[Key]:
    """Yield the middlewares and services that an object names, except those of other providers, such as a file."""
    for option, value in options.items():
        if match := REFERENCES.search(option):
            kind = "middlewares" if match[0].startswith("middlewares") else "services"
            for name, _, provider in (each.strip().partition("@") for each in value.split(",")):
                if name and provider in {"", "docker", PROVIDER}:
                    yield Key(key.protocol, kind, name)


def has_default_router(objects: Objects) -> bool:
    """Return whether Traefik adds a router of its own, as it does for HTTP if there is none."""
    is_http = not any(key.protocol != "http" and key.kind != "middlewares" for key in objects)
    is_http = is_http or any(key.protocol == "http" for key in objects)
    return is_http and not select(objects, "http", "routers") and len(select(objects, "http", "services")) <= 1


def add_guards(labels: dict[str, str], reasons: list[str]) -> dict[str, str]:
    """Return the labels with a guard for each of several routers that needs a middleware which they do not define.

    Traefik drops a router whose middleware is missing, and gives its requests to the next router that matches: /admin
    would be served by the router for /, without a password. A guard has the same rule and the next lower priority, and
    refuses.
    """
    defined = read_objects(labels)
    routers = select(defined, "http", "routers")
    priorities = {_priority(options) for options in routers.values()}
    guards: dict[str, str] = {}
    for key, options in routers.items():
        if len(routers) == 1 or not options.get("rule") or not _needs_others(key, defined):
            continue
        guard, priority = key._replace(name=f"{key.name}-{REFUSE.name}"), _priority(options) - 1
        if priority in priorities and options.get("priority"):
            reasons.append(
                f"another router may take the requests of {key.name} while a middleware is missing; "
                f"set {key.label('priority')}={priority + 2}"
            )
        copied = {option: value for option, value in options.items() if option.startswith(MATCHING)}
        # With 0, Traefik takes the length of the rule.
        copied |= {"priority": str(priority or -1), "middlewares": REFUSE.name, "service": "noop@internal"}
        guards |= {guard.label(option): value for option, value in copied.items()}
        guards[REFUSE.label("ipallowlist.sourcerange")] = "255.255.255.255/32"
    return {**labels, **guards}


def _priority(options: dict[str, str]) -> int:
    given = options.get("priority", "")
    return (int(given) if re.fullmatch(r"[+-]?[0-9]{1,19}", given) else 0) or len(options.get("rule", "").encode())


def _needs_others(router: Key, defined: Objects) -> bool:
    """Return whether a router needs something that is not defined here, also through a chain."""
    needed = {each for each in references(router, defined[router]) if each.kind == "middlewares"}
    pending = list(needed)
    while pending:
        key = pending.pop()
        if key not in defined:
            return True
        new = set(references(key, defined[key])) - needed
        needed |= new
        pending += new
    return False


class Origin(NamedTuple):
    """A container as a server of Traefik.

    Without labels for them, the Docker provider takes the port ``lowest`` (0: none), and calls service and router
    ``name``. ``aliases`` are the container's own names and addresses. Other hosts reach all its ports at ``open_at``,
    if that is set, but must not use the ``ignored`` ones. If it uses the network of the container ``owner``, the ports
    ``shared`` are published there.
    """

    lowest: int = 0
    name: str = ""
    aliases: frozenset[str] = frozenset()
    networks: tuple[str, ...] = LOCAL_NETWORKS
    domains: tuple[str, ...] = LOCAL_DOMAINS
    open_at: str = ""
    ignored: frozenset[tuple[int, str]] = frozenset()
    owner: str = ""
    shared: tuple[Port, ...] = ()
    is_traefik: bool = False

    def is_local(self, host: str) -> bool:
        """Return whether a name or an address means something else on another host."""
        with contextlib.suppress(ValueError):
            address = ipaddress.ip_address(host)
            return any(address in ipaddress.ip_network(each, strict=False) for each in self.networks)
        return "." not in host or host in self.aliases or host.endswith(tuple(f".{each}" for each in self.domains))

    def how_to_publish(self, port: str) -> str:
        """Return the remedy for a port that other hosts do not reach."""
        if self.ignored.intersection(split_ports([port])):
            return f"SERVICE_IGNORE or -explicit leaves it out; set SERVICE_{port.partition('/')[0]}_NAME instead"
        service = f"the Compose service of {self.owner}, whose network it uses" if self.owner else "its Compose service"
        return f'add ports: ["{port}"] to {service}, or --publish {port}'


def is_traefik(container: dict[str, Any]) -> bool:
    """Return whether the container is Traefik itself."""
    title = read_labels(container).get("org.opencontainers.image.title", "")
    return "traefik" in {image_name(container), title.lower(), str(container.get("Path")).rpartition("/")[2]}


def of_traefik(container: dict[str, Any]) -> Origin:
    """Return Traefik's own container, which is not published: its labels mean what they say, and it reaches itself."""
    return Origin(_lowest(container), _default_name(container), open_at="127.0.0.1", is_traefik=True)


def of_server(
    container: dict[str, Any], owner: dict[str, Any] | None, publisher: Publisher, ignored: Sequence[Port]
) -> Origin:
    """Return another container; ``owner`` is the one whose network it uses."""
    networked = owner or container
    settings = read_settings(networked)
    networks = read_networks(networked)
    open_at = open_address(networked, settings, publisher)
    own = [name_of(networked), read_labels(networked).get(f"{COMPOSE}service")]
    for each in networks.values():
        own += [each.get("IPAddress"), *(each.get("Aliases") or ()), *(each.get("DNSNames") or ())]
    subnets = [
        f"{each['IPAddress']}/{each.get('IPPrefixLen') or 32}" for each in networks.values() if each.get("IPAddress")
    ]
    return Origin(
        _lowest(container),
        _default_name(container),
        frozenset(name.lower() for name in own if name),
        # A network in which containers are published by their own addresses is routed.
        (*LOCAL_NETWORKS, *(() if open_at else subnets)),
        (*LOCAL_DOMAINS, *(name.lower() for name in networks)),
        open_at,
        frozenset(port[:2] for port in ignored),
        name_of(owner) if owner else network_owner(container)[:12],
        tuple(port for port in find_ports(owner, settings, publisher) if not port.reason) if owner else (),
    )


def _lowest(container: dict[str, Any]) -> int:
    """Return the lowest exposed port of any protocol; Docker lists none in a network that is not the container's."""
    names = list(read_bindings(container))
    if not network_owner(container) and network_mode(container) != "host":
        names += (container.get("Config") or {}).get("ExposedPorts") or ()
    return min((number for number, _ in split_ports(names)), default=0)


def _default_name(container: dict[str, Any]) -> str:
    labels = read_labels(container)
    parts = [labels.get(f"{COMPOSE}{key}", "") for key in ("service", "project")]
    return normalize("_".join(parts) if all(parts) else name_of(container))


def normalize(name: str) -> str:
    """Return a name as Traefik uses it for a default service and in a default rule."""
    return "-".join(re.findall(r"[^\W_]+", name))


class Servers:
    """Translates the ports and addresses in labels, which are written for the container's own network.

    Other hosts reach the container at the ``ports``. What cannot work is added to ``reasons``.
    """

    def __init__(self, labels: dict[str, str], ports: Sequence[Port], origin: Origin, reasons: list[str]) -> None:
        self._labels, self._origin, self._reasons = dict(labels), origin, reasons
        self._ports = [*ports, *origin.shared]
        self._spellings = {split_label(label): label for label in labels}
        self._used: list[Port] = []

    def translate(self) -> tuple[Port | None, dict[str, str]]:
        """Return the port whose service gets the tags, and the labels for other hosts; nothing if no route works."""
        self._add_services()
        defined = read_objects(self._labels)
        lost = {key for key in defined if key.kind == "services" and not self._translate_service(key, defined[key])}
        for key in (key for key in defined if key.kind == "middlewares"):
            self._translate_middleware(key, defined[key])
        defined = self._leave_out(lost, defined)
        has_default = has_default_router(defined)
        if lost and has_default:
            return None, {}
        if has_default and not select(defined, "http", "services"):
            # Traefik adds a service too, with the port of Consul's.
            holder = self._reach("", "http")
        else:
            holder = min(self._used) if self._used else self._any_port()
        if holder is None:
            return None, {}
        self._reasons += [
            f"Traefik reaches a container at one address, so not its port {port.number}; publish it at {holder.address}"
            for port in self._used
            if port.address != holder.address
        ]
        return holder, self._labels

    def _add_services(self) -> None:
        """Add the service that the Docker provider would. Consul's would merge all containers of one image into one."""
        defined = read_objects(self._labels)
        for protocol in ("http", "tcp", "udp"):
            routers = select(defined, protocol, "routers")
            if select(defined, protocol, "services"):
                continue
            default = Key(protocol, "services", self._origin.name)
            if any(default in references(*each) for each in defined.items()):
                self._labels[default.label(PORT_OPTION)] = ""
            elif any(not options.get("service") for options in routers.values()):
                # The same for replicas on any host, and for nobody else.
                self._labels[default._replace(name=f"{min(routers).name}-containers").label(PORT_OPTION)] = ""

    def _translate_service(self, key: Key, options: dict[str, str]) -> bool:
        """Return whether other hosts reach the service's server, and the port of its health check."""
        if options.get(URL_OPTION):
            local = self._translate_address(key, URL_OPTION, options[URL_OPTION])
            if local:
                self._reasons.append(f"the service {key.name} is off: only this host reaches {local}; {BY_NAME}")
            return not local
        port = self._reach(options.get(PORT_OPTION, ""), key.protocol)
        checked = options.get(HEALTH_PORT_OPTION, "").lstrip("0")
        probed = self._reach(checked, key.protocol) if port and checked else port
        if not port or not probed:
            return False
        self._used.append(port)
        self._set(key, PORT_OPTION, str(port.outside))
        if checked and probed.outside != probed.number:
            # Traefik checks the server's port by default, and needs this label to be the same for all replicas.
            self._set(key, HEALTH_PORT_OPTION, None if probed == port else str(probed.outside))
        return True

    def _translate_middleware(self, key: Key, options: dict[str, str]) -> None:
        """Keep an address that may be meant for Traefik's host: where Traefik does not reach it, requests fail."""
        for option in filter(DIALLED.fullmatch, options):
            if local := self._translate_address(key, option, options[option]):
                self._reasons.append(
                    f"the middleware {key.name} fails unless {local} is in Traefik's own network; {BY_NAME}"
                )

    def _translate_address(self, key: Key, option: str, value: str) -> str:
        """Replace the container's own address with the published one; return another host that is only local."""
        for match in filter(None, (ADDRESS.fullmatch(each.strip()) for each in value.split(","))):
            host = match["host"].strip("[]").lower()
            if self._origin.is_traefik or not (match["scheme"] or match["port"]) or not self._origin.is_local(host):
                continue
            # A certificate would not be valid for the address.
            is_own = host in self._origin.aliases and match[0] == value and match["scheme"] != "https://"
            port = self._find(int(match["port"] or 80), "tcp") if is_own else None
            if not port:
                return host[:50]
            self._used.append(port)
            self._set(
                key, option, f"{match['scheme'] or ''}{with_port(port.address, port.outside)}{match['rest'] or ''}"
            )
        return ""

    def _reach(self, label: str, protocol: str) -> Port | None:
        """Return where other hosts reach the port of a label, or else the one that the Docker provider takes."""
        number = label or str(self._origin.lowest)
        wanted = f"{number[:20]}/udp" if protocol == "udp" else number[:20]
        named = split_ports([wanted])
        port = self._find(*min(named)) if named else None
        option = f"traefik.{protocol}.services.NAME.{PORT_OPTION}"
        if port or (self._origin.is_traefik and not label):
            return port or self._any_port()
        if named:
            lowest = "" if label else f"; it is the lowest exposed port, and {option} names another"
            remedy = self._origin.how_to_publish(wanted)
            self._reasons.append(f"Traefik cannot reach port {wanted}, which is not published; {remedy}{lowest}")
        elif label:
            self._reasons.append(f"Traefik cannot reach port {wanted}: write a number from 1 to 65535")
        elif self._origin.open_at or self._origin.owner:
            self._reasons.append(f"Traefik finds no port by itself in this network: add the label {option}=PORT")
        else:
            self._any_port()
        return None

    def _find(self, number: int, protocol: str) -> Port | None:
        is_open = self._origin.open_at and (number, protocol) not in self._origin.ignored
        unlisted = Port(number, protocol, self._origin.open_at, number) if is_open else None
        return next((port for port in self._ports if port[:2] == (number, protocol)), unlisted)

    def _any_port(self) -> Port | None:
        """Return a port for tags that name none; the lowest one, in case a router uses Consul's service."""
        lowest = self._origin.lowest
        ports = [port for port in self._ports if port.protocol == "tcp"]
        port = self._find(lowest, "tcp") or min(ports, default=None)
        if port is None:
            self._reasons.append(
                f"Traefik cannot reach it: it has no published port; {self._origin.how_to_publish('PORT')}"
            )
        return port

    def _leave_out(self, services: set[Key], defined: Objects) -> Objects:
        """Remove services with their routers, which Traefik might give another one; return the remaining objects."""
        protocols = {key.protocol for key in services}
        lost = services | {
            key
            for key, options in defined.items()
            if key.kind == "routers" and key.protocol in protocols
            if not options.get("service") or services.intersection(references(key, options))
        }
        self._labels = {label: value for label, value in self._labels.items() if split_label(label)[0] not in lost}
        return {key: options for key, options in defined.items() if key not in lost}

    def _set(self, key: Key, option: str, value: str | None) -> None:
        """Set an option in the spelling that it has, or remove it."""
        label = self._spellings.get((key, option), key.label(option))
        if value is None:
            del self._labels[label]
        else:
            self._labels[label] = value
