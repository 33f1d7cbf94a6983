"""Turn a container's labels into tags (TAG_LABELS), so that a proxy on another host reads them from the catalogue.

Traefik's labels are written for its Docker provider, and are translated for that of Consul's catalogue:
https://doc.traefik.io/traefik/reference/routing-configuration/other-providers/consul-catalog/
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from host_program.containers.registrar.keys import SEARCHED, is_secret
from host_program.containers.registrar.ports import Port
from host_program.settings import SET

TRAEFIK = "traefik."
# Its keys ignore case. The groups are the protocol, the kind of object, its name, and the option.
OBJECT = re.compile(
    r"traefik\.(http|tcp|udp)\.(routers|services|middlewares)\.([^.]+)\.?(.*)", re.IGNORECASE | re.DOTALL
)
PORT_OPTION = "loadbalancer.server.port"
REFERENCES = re.compile(r"(?:middlewares|service)(?:\[\d+\])?$", re.IGNORECASE)
DOCKER_PROVIDER = re.compile(r"@docker(?![\w-])")
# Go's notation for true and false.
TRUE, FALSE = {"1", "t", "true"}, {"0", "f", "false"}
PASSWORD_HASH = re.compile(r"\$(?:apr1|2[abxy]?|[156])\$|\{SHA\}")
# A rule that compares a header or a parameter, whose name is the group.
COMPARED = re.compile(r"(?:Headers?|Query)(?:Regexp)?\(\s*[`\"]([^`\"]*)")
NAMES_SHOWN = 3


class Tags(NamedTuple):
    """The tags of every service, and Traefik's, which only the first service of one port gets."""

    common: tuple[str, ...] = ()
    traefik: tuple[str, ...] = ()
    port: Port | None = None
    reasons: tuple[str, ...] = ()


def translate(labels: dict[str, str], prefixes: Sequence[str], ports: Sequence[Port]) -> Tags:
    """Return the tags of the labels that have one of the prefixes; other hosts reach the container at the ``ports``."""
    matching = tuple(prefix.lower() for prefix in prefixes)
    # A rule may be written on several lines.
    chosen = {
        name: re.sub("[\t\r\n]", " ", labels[name]).strip()
        for name in sorted(labels)
        if name.lower().startswith(matching)
    }
    own = {name: value for name, value in chosen.items() if name.lower().startswith(TRAEFIK)}
    others = {name: value for name, value in chosen.items() if name not in own}
    faults = {name: _fault(name, value) for name, value in others.items()}
    common = tuple(f"{name}={value}" if value else name for name, value in others.items() if not faults[name])
    reasons = [f"the label {name} is not a tag: {fault}" for name, fault in faults.items() if fault]
    if others and not ports:
        reasons.append(f"its labels are not tags: it has no published port; {_publish('PORT')}")
    if _is_enabled(labels) is False:
        return Tags(common, reasons=tuple(reasons))
    if not own and (unused := sorted(name for name in labels if name.lower().startswith(TRAEFIK))):
        wanted = ",".join((*prefixes, TRAEFIK))
        reasons.append(f"{_listed(unused)} not used; to pass them to Traefik on any host: {SET} TAG_LABELS={wanted}")
    own = _without_secrets(own, reasons)
    port, own = _at_published_ports(own, ports, reasons) if own else (None, {})
    if own and _is_enabled(labels) is None:
        reasons.append("Traefik ignores it with exposedByDefault=false: add the label traefik.enable=true")
    tags = (
        f"{name}={DOCKER_PROVIDER.sub('@consulcatalog', value) if REFERENCES.search(name) else value}"
        for name, value in own.items()
    )
    return Tags(common, tuple(tags), port, tuple(reasons))


def _is_enabled(labels: dict[str, str]) -> bool | None:
    value = next((value for name, value in labels.items() if name.lower() == "traefik.enable"), None)
    return None if value is None else value.strip().lower() in TRUE


def _listed(names: list[str]) -> str:
    more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return f"the labels {', '.join(name[:50] for name in names[:NAMES_SHOWN])}{more} are"


def _publish(port: str) -> str:
    return f'add ports: ["{port}"] to its Compose service, or --publish {port}'


def _fault(name: str, value: str) -> str:
    """Return why a label must not become a tag. Only its last part counts: a router may be called "auth"."""
    if not f"{name}{value}".isprintable():
        return "it contains a character that cannot be printed"
    option, start = re.sub(r"\[\d+\]$", "", name.rpartition(".")[2]), value[:SEARCHED]
    if not value or value.lower() in TRUE | FALSE:
        return ""
    is_compared = any(is_secret(each, "") for each in COMPARED.findall(start))
    if option.lower() == "users" or is_secret(option, value) or PASSWORD_HASH.search(start) or is_compared:
        return "it may hold a password or a key, and the whole cluster reads tags"
    return ""


def _object(name: str) -> tuple[str, ...]:
    """Return the protocol, kind and name of the object that a label is about, and the option; else four empty texts."""
    match = OBJECT.fullmatch(name)
    return (match[1].lower(), match[2].lower(), match[3], match[4].lower()) if match else ("", "", "", "")


def _without_secrets(labels: dict[str, str], reasons: list[str]) -> dict[str, str]:
    """Leave out whole middlewares, so that Traefik disables their routers instead of serving them unprotected."""
    withheld = set()
    for name, value in labels.items():
        if fault := _fault(name, value):
            parts = _object(name)[:3]
            if parts[1] != "middlewares":
                reasons.append(
                    f"no label is passed to Traefik, because of {name}: {fault}; move it to a file of Traefik"
                )
                return {}
            if parts not in withheld:
                remedy = f"define it in a file of Traefik, and call it {parts[2]}@file"
                reasons.append(f"the middleware {parts[2]} is withheld, and its routers are off: {fault}; {remedy}")
            withheld.add(parts)
    return {name: value for name, value in labels.items() if _object(name)[:3] not in withheld}


def _at_published_ports(
    labels: dict[str, str], ports: Sequence[Port], reasons: list[str]
) -> tuple[Port | None, dict[str, str]]:
    """Return the port that gets the tags, and the labels with the host's ports in place of the container's."""
    labels = {**labels, **_implied_services(labels, ports)}
    by_name = {f"{port.number}{'/udp' if port.protocol == 'udp' else ''}": port for port in ports}
    selected, lost = [], set()
    for name, value in labels.items():
        protocol, kind, service, option = _object(name)
        if (kind, option) == ("services", PORT_OPTION):
            wanted = f"{value}/udp" if protocol == "udp" else value
            if port := by_name.get(wanted):
                selected.append(port)
                labels[name] = str(port.outside)
            else:
                lost.add((protocol, kind, service))
                reasons.append(
                    f"Traefik cannot reach port {wanted[:20]}, which is not published; {_publish(wanted[:20])}"
                )
    if not selected and not lost:
        selected = [port for port in ports if port.protocol == "tcp"]
        if not selected:
            reasons.append(f"Traefik cannot reach it: it has no published port; {_publish('PORT')}")
    # A router that names no service would get one of the others.
    if not selected or any(_has_implicit_router(labels, protocol) for protocol in {each[0] for each in lost}):
        return None, {}
    return min(selected), {name: value for name, value in labels.items() if _object(name)[:3] not in lost}


def _names(labels: dict[str, str], protocol: str, kind: str, option: str | None = None) -> set[str]:
    parts = map(_object, labels)
    return {each[2] for each in parts if each[:2] == (protocol, kind) and option in {None, each[3]}}


def _has_implicit_router(labels: dict[str, str], protocol: str) -> bool:
    return bool(_names(labels, protocol, "routers") - _names(labels, protocol, "routers", "service"))


def _implied_services(labels: dict[str, str], ports: Sequence[Port]) -> dict[str, str]:
    """Return a service for routers that have none, named after the first: the same for replicas, and for nobody else.

    Traefik would name it after Consul's service, which all containers of one image share.
    """
    implied = {}
    for protocol in ("http", "tcp", "udp"):
        numbers = [port.number for port in ports if (port.protocol == "udp") == (protocol == "udp")]
        if numbers and _has_implicit_router(labels, protocol) and not _names(labels, protocol, "services"):
            router = min(_names(labels, protocol, "routers"))
            implied[f"traefik.{protocol}.services.{router}-containers.{PORT_OPTION}"] = str(min(numbers))
    return implied
