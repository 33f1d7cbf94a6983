"""Translate the ports and addresses in Traefik's labels, which are written for the container's own network."""

from __future__ import annotations

import re
from collections.abc import Sequence

from host_program.containers.registrar.checks import join_port
from host_program.containers.registrar.ports import Port, split_ports
from host_program.containers.registrar.traefik import objects
from host_program.containers.registrar.traefik.objects import HEALTH_PORT_OPTION, PORT_OPTION, URL_OPTION, Key, Objects
from host_program.containers.registrar.traefik.origin import Origin

# The options of middlewares with an address to which Traefik itself connects.
DIALLED = re.compile(r"forwardauth\.address|ratelimit\.redis\.endpoints.*|plugin\..*(?:address|host|url|endpoint)")
ADDRESS = re.compile(
    r"(?P<scheme>\w+://)?(?P<host>[\w.-]+|\[[0-9a-f:]+\])(?::(?P<port>\d+))?(?P<rest>[/?].*)?", re.IGNORECASE
)
BY_NAME = "publish its port at a fixed one, and write NAME.service.consul:PORT"


class Servers:
    """The labels of a container that other hosts reach at the ``ports``. What cannot work is added to ``reasons``."""

    def __init__(self, labels: dict[str, str], ports: Sequence[Port], origin: Origin, reasons: list[str]) -> None:
        self._labels, self._origin, self._reasons = dict(labels), origin, reasons
        self._ports = [*ports, *origin.shared]
        self._spellings = {objects.split(label): label for label in labels}
        self._used: list[Port] = []

    def translate(self) -> tuple[Port | None, dict[str, str]]:
        """Return the port whose service gets the tags, and the labels for other hosts; nothing if no route works."""
        self._add_services()
        defined = objects.read(self._labels)
        lost = {key for key in defined if key.kind == "services" and not self._translate_service(key, defined[key])}
        for key in (key for key in defined if key.kind == "middlewares"):
            self._translate_middleware(key, defined[key])
        defined = self._leave_out(lost, defined)
        has_default_router = objects.has_default_router(defined)
        if lost and has_default_router:
            return None, {}
        if has_default_router and not objects.select(defined, "http", "services"):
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
        defined = objects.read(self._labels)
        for protocol in ("http", "tcp", "udp"):
            routers = objects.select(defined, protocol, "routers")
            if objects.select(defined, protocol, "services"):
                continue
            default = Key(protocol, "services", self._origin.name)
            if any(default in objects.references(*each) for each in defined.items()):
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
                key, option, f"{match['scheme'] or ''}{join_port(port.address, port.outside)}{match['rest'] or ''}"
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
            if not options.get("service") or services.intersection(objects.references(key, options))
        }
        self._labels = {label: value for label, value in self._labels.items() if objects.split(label)[0] not in lost}
        return {key: options for key, options in defined.items() if key not in lost}

    def _set(self, key: Key, option: str, value: str | None) -> None:
        """Set an option in the spelling that it has, or remove it."""
        label = self._spellings.get((key, option), key.label(option))
        if value is None:
            del self._labels[label]
        else:
            self._labels[label] = value
