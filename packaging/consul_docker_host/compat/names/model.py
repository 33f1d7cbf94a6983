"""The settings' model of 0.1.0: today's tables, with the former keys and with faults as pairs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Literal, Self

from pydantic import model_validator

from consul_docker_host.settings import model as today
from consul_docker_host.settings import values as v
from consul_docker_host.settings.deprecated import ACCESS
from consul_docker_host.settings.model import Docker, Environment, Guard, Link, Package, Repository

__all__ = [
    "Check", "Consul", "Dns", "Docker", "Environment", "Guard", "Link", "Package", "Ports", "Registrator", "Repository",
    "Service", "Settings", "Table", "unique_names",
]  # fmt: skip


class Table(today.Table):
    """A table of the settings: closed and frozen."""

    def faults(self) -> Iterator[Any]:
        """Yield the key and the reason of each broken rule between several keys."""
        yield from (fault[:2] for fault in super().faults())


class Ports(Table, today.Ports):
    """Consul's own ports."""


class Consul(Table, today.Consul):
    """The agent's configuration; ``write_access`` decides ``access``."""

    write_access: Literal["containers", "host"]
    access: Literal["full", "open", "read", "dns"] = "open"
    ports: Ports
    extra: v.FurtherKeys = {}  # noqa: RUF012 - pydantic copies it

    @model_validator(mode="before")
    @classmethod
    def _with_access(cls, keys: Any) -> Any:
        access = ACCESS.get(str(keys.get("write_access")).lower()) if isinstance(keys, Mapping) else None
        return {"access": access, **keys} if access else keys

    def model_copy(self, *, update: Mapping[str, Any] | None = None, deep: bool = False) -> Self:
        """Return a copy, whose ``access`` follows a new ``write_access``."""
        return super().model_copy(update=self._with_access(update), deep=deep)  # type: ignore[operator]


class Dns(today.Dns):
    """The resolver in front of Consul."""

    listen: tuple[v.Listen, ...] = ()


class Registrator(Table, today.Registrator):
    """The container that registers other containers in Consul."""

    engine: Literal["image", "native"] = "image"


class Check(Table, today.Check):
    """One health check of a host service."""


class Service(today.Service):
    """A service of the host itself."""

    checks: tuple[Check, ...] = ()


class Settings(Table, today.Settings):
    """All settings of one build."""

    consul: Consul
    dns: Dns
    registrator: Registrator
    cloud_init: today.CloudInit = today.CloudInit(package_url="")
    services: tuple[Service, ...] = ()


def unique_names(services: tuple[Service, ...]) -> tuple[Service, ...]:
    """Accept services of which no two have the same name."""
    names = [service.name for service in services]
    repeated = sorted({name for name in names if names.count(name) > 1})
    if repeated:
        raise ValueError(f"more than one service is named {' and '.join(map(repr, repeated))}")
    return services
