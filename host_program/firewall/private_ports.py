"""Find the private ports of a Compose project: those without an address, but for the host's ports 80 and 443."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

PUBLIC = ("80", "443")


class Port(NamedTuple):
    """A service's port or range. ``published`` is that of the host, and is empty if Docker chooses it."""

    service: str
    protocol: str
    published: str
    target: str

    @property
    def is_random(self) -> bool:
        """Whether Docker chooses the host's port at each start, perhaps from a range."""
        return not self.published or ("-" in self.published and "-" not in self.target)

    @property
    def opened(self) -> str:
        """The entry of `ports` that opens it on every network."""
        return f"0.0.0.0:{self.published}:{self.target}/{self.protocol}".removesuffix("/tcp")

    @property
    def name(self) -> str:
        """What messages call it."""
        port = f"port {self.published}" if self.published else f"the random port for {self.target}"
        return f"{port}/{self.protocol}".removesuffix("/tcp") + f" of {self.service}"

    def describe(self) -> str:
        """Return what a plan says after its verb."""
        return (
            f"{self.name} to other networks and public addresses; to keep it open, as a load balancer that keeps"
            f' clients\' addresses needs: ports: ["{self.opened}"]'
        )


def numbers(text: str) -> range:
    """Return the ports of a text such as 80 or 8000-8010; none if it is something else."""
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1) if (first + last).isdecimal() else range(0)


def of_services(services: Mapping[str, Any]) -> list[Port]:
    """Return the private ports of services as `docker compose config` prints them, with neighbours as ranges."""
    return _join(_entries(services))


def without(ports: Iterable[Port], others: Collection[Port]) -> list[Port]:
    """Return what remains of the ports. A fixed port is the same to its callers whichever container is behind it."""
    remaining = [each for port in ports if port not in others for each in _split(port)]
    taken = {_identity(each) for port in others for each in _split(port)} if remaining else set()
    return _join(each for each in remaining if _identity(each) not in taken)


def _identity(port: Port) -> tuple[str, ...]:
    return port if port.is_random else (port.protocol, port.published)


def _split(port: Port) -> list[Port]:
    if "-" not in port.target:
        return [port]
    return [Port(*port[:2], *map(str, pair)) for pair in zip(numbers(port.published), numbers(port.target))]


def _join(ports: Iterable[Port]) -> list[Port]:
    joined: list[Port] = []
    for port in sorted(set(ports), key=lambda each: (each[:2], *(_order(text) for text in each[2:]))):
        if joined and joined[-1][:2] == port[:2] and all(map(_follows, joined[-1][2:], port[2:])):
            ends = (f"{numbers(former)[0]}-{text}" for former, text in zip(joined.pop()[2:], port[2:]))
            joined.append(Port(*port[:2], *ends))
        else:
            joined.append(port)
    return joined


def _entries(services: Mapping[str, Any]) -> Iterator[Port]:
    for name, service in services.items():
        for each in (service.get("ports") or ()) if service.get("network_mode") != "host" else ():
            published = str(each.get("published") or "").lstrip("0")
            if not each.get("host_ip") and published not in PUBLIC:
                yield Port(name, (each.get("protocol") or "tcp").lower(), published, str(each["target"]))


def _order(text: str) -> tuple[int, str]:
    return len(text), text


def _follows(former: str, text: str) -> bool:
    return text == str(numbers(former).stop)
