"""Read the routers, services and middlewares that Traefik's labels or tags define."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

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


def split(label: str) -> tuple[Key, str]:
    """Return the object that a label is about, and the option; all empty for another label."""
    match = OBJECT.fullmatch(label)
    return (Key(match[1].lower(), match[2].lower(), match[3]), match[4].lower()) if match else (Key("", "", ""), "")


def read(labels: dict[str, str]) -> Objects:
    """Return the objects that the labels define."""
    objects: Objects = {}
    for label, value in labels.items():
        key, option = split(label)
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
