"""Find out where Consul serves its API and DNS, from its configuration: the address and port may be anything."""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program.consul.config.agent_config import EVERYWHERE, LOOPBACK
from host_program.consul.config.effective import OURS, Effective
from host_program.settings import PORT_LIMIT, Host
from host_program.system import sockets


class Endpoint(NamedTuple):
    """Where one of Consul's servers listens: its addresses, or the path of a socket, and its port (0: it is off).

    ``is_certain`` is false if an address is a template, which only Consul can evaluate. ``reasons`` are the keys that
    decide, with their values and sources; ``key`` is the key or flag that has the addresses.
    """

    addresses: tuple[str, ...]
    port: int
    is_certain: bool
    reasons: tuple[str, ...]
    key: str = "client_addr"

    @property
    def _tcp(self) -> list[str]:
        return [each for each in self.addresses if not each.startswith("unix://")]

    @property
    def sockets(self) -> tuple[str, ...]:
        """The paths of its Unix sockets; without a port, Consul opens none."""
        return tuple(each[len("unix://") :] for each in self.addresses if self.port and each.startswith("unix://"))

    @property
    def has_tcp(self) -> bool:
        """Whether it listens at any IP address."""
        return bool(self.port and self.connectable)

    def serves(self, address: str, port: int) -> bool:
        """Return whether it listens at the address and port, as far as the configuration says so."""
        return self.port == port and bool({address, *EVERYWHERE}.intersection(self.addresses))

    @property
    def connectable(self) -> tuple[str, ...]:
        """The addresses at which a program of this host can connect to it."""
        addresses = [LOOPBACK if each in EVERYWHERE else each for each in self._tcp]
        return tuple(dict.fromkeys([*addresses, *(() if self.is_certain else (LOOPBACK,))]))

    @property
    def is_local(self) -> bool:
        """Whether only programs in the host's own network reach it, as far as the configuration says so."""
        return self.is_certain and all(each.startswith("127.") or each in {"::1", "localhost"} for each in self._tcp)

    @property
    def places(self) -> tuple[tuple[str, int] | str, ...]:
        """Where a program of this host can connect to it: addresses with the port, and the paths of its sockets."""
        tcp = tuple((address, self.port) for address in self.connectable) if self.port else ()
        return (*tcp, *self.sockets)

    @property
    def shown(self) -> str:
        """Where it listens, for people."""
        if not self.port:
            return "nowhere"
        tcp = [f"{each}:{self.port}" for each in self._tcp]
        if not self.is_certain:
            tcp.append(f"port {self.port} of what a template yields")
        return " and ".join([*tcp, *self.sockets])


def http(host: Host, effective: Effective) -> Endpoint:
    """Return where the API is served."""
    return _endpoint(host, effective, "http")


def apis(host: Host, effective: Effective) -> tuple[Endpoint, Endpoint]:
    """Return where the API is served, without TLS and with it."""
    return _endpoint(host, effective, "http"), _endpoint(host, effective, "https")


def dns(host: Host, effective: Effective) -> Endpoint:
    """Return where DNS is served."""
    return _endpoint(host, effective, "dns")


def _endpoint(host: Host, effective: Effective, name: str) -> Endpoint:
    port = effective.get(f"ports.{name}")
    number = port if isinstance(port, int) and 0 < port <= PORT_LIMIT else 0
    key = f"addresses.{name}" if effective.get(f"addresses.{name}") else "client_addr"
    text = OURS.sub(host.built_in.address, str(effective.get(key)))
    is_certain = "{{" not in text
    addresses = tuple(text.split()) if is_certain else tuple(re.sub(r"\{\{.*?\}\}", " ", text).split())
    # A key that is built in is left out, because people cannot change it.
    keys = [f"ports.{name}"] if not number else [key, f"ports.{name}"]
    reasons = tuple(effective.place(each) for each in keys if effective.config.source(each) not in {"", "built in"})
    return Endpoint(addresses, number, is_certain, reasons, effective.place(key).partition(" ")[0] or key)


def addition(host: Host) -> str:
    """Return what an administrator adds to Consul's listening addresses in place of our address itself.

    It yields nothing while no interface has the address, because Consul does not start with an address that is missing,
    for example after this package was removed. It has no quotes, which files and commands would need to escape.
    """
    return f"{{{{ GetAllInterfaces | include `network` `{host.built_in.address}/32` | join `address` ` ` }}}}"


def invitation(host: Host) -> str:
    """Return how an administrator lets a Consul listen at our address whose command we do not change.

    It is empty if a program listens there already, because Consul cannot bind an address twice. An agent that has no
    API at the usual port is judged by its DNS.
    """
    ours = {host.built_in.address, *EVERYWHERE}
    api = sockets.addresses(host, host.built_in.http_port)
    has_dns = bool(sockets.addresses(host, host.built_in.dns_port) & ours)
    if api & ours or (has_dns and not api):
        return ""
    where = "client_addr, which is 127.0.0.1 if nothing sets it"
    if has_dns:
        where = f"addresses.http, beside {' '.join(sorted(api))}"
    return f"to let it listen at {host.built_in.address}, add {addition(host)} to its {where}, then restart it"
