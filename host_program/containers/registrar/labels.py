"""Turn a container's labels into tags (TAG_LABELS), so that a proxy on another host reads them from the catalogue."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, NamedTuple

from host_program.containers.registrar import traefik
from host_program.containers.registrar.keys import is_secret, read_labels
from host_program.containers.registrar.options import OFF, ON, Publisher
from host_program.containers.registrar.ports import Port
from host_program.containers.registrar.traefik import (
    DISABLED,
    DOCKER_PROVIDER,
    ENABLED,
    PROVIDER,
    REFERENCES,
    Origin,
    Servers,
)
from host_program.settings import SET

TRAEFIK = "traefik."
ENABLE = "traefik.enable"
# The Docker provider finds these labels in any case, and then skips the container unless "traefik" is in lower case.
READ = ("traefik.http", "traefik.tcp", "traefik.udp", "traefik.docker.", ENABLE)
# Go's notation for true and false.
TRUE, FALSE = {"1", "t", "true"}, {"0", "f", "false"}
PASSWORD_HASH = re.compile(r"\$(?:apr1|2[abxy]?|[156])\$|\{SHA\}")
# A rule that compares a header or a parameter, whose name is the group.
COMPARED = re.compile(r"(?:Headers?|Query)(?:Regexp)?\(\s*[`\"]([^`\"]*)")
NAMES_SHOWN = 3
IGNORED = "SERVICE_IGNORE or -explicit keeps its labels from Traefik; set SERVICE_NAME instead"


class Tags(NamedTuple):
    """The tags of every service, and Traefik's, which only the first service of one port gets.

    The other services get the tags ``unrouted``. If a route has Traefik's default rule, ``default_name`` is the
    name that the Docker provider puts into it.
    """

    common: tuple[str, ...] = ()
    traefik: tuple[str, ...] = ()
    port: Port | None = None
    reasons: tuple[str, ...] = ()
    unrouted: tuple[str, ...] = ()
    default_name: str = ""


def is_for_traefik(labels: dict[str, str]) -> bool:
    """Return whether a container has labels of Traefik, and has not opted out."""
    return _enable(labels) not in OFF and any(name.lower().startswith(TRAEFIK) for name in labels)


def of_published(
    container: dict[str, Any], owner: dict[str, Any] | None, publisher: Publisher, ports: list[Port], used: list[Port]
) -> Tags:
    """Return the tags of a container of whose ``ports`` the ``used`` ones are services; see Origin for ``owner``."""
    labels = read_labels(container)
    # `compose run` publishes no port, and has the labels of the service.
    if not ports and labels.get("com.docker.compose.oneoff") == "True":
        return Tags()
    ignored = [port for port in ports if not port.reason and port not in used]
    origin = traefik.of_server(container, owner, publisher, ignored) if is_for_traefik(labels) else None
    return translate(labels, publisher.tag_labels, used, origin)


def of_ignored(container: dict[str, Any], publisher: Publisher) -> Tags:
    """Return the tags of a container that is not published: only Traefik's own has any."""
    labels = read_labels(container)
    if not is_for_traefik(labels):
        return Tags()
    if traefik.is_traefik(container):
        return translate(labels, publisher.tag_labels, (), traefik.of_traefik(container))
    is_passed = bool(translate(labels, publisher.tag_labels, ()).unrouted)
    return Tags(reasons=(IGNORED,) if is_passed else ())


def translate(
    labels: dict[str, str], prefixes: Sequence[str], ports: Sequence[Port], origin: Origin | None = None
) -> Tags:
    """Return the tags of the labels that have one of the prefixes; other hosts reach the container at the ``ports``."""
    origin = origin or Origin(lowest=min((port.number for port in ports), default=0))
    matching = tuple(prefix.lower() for prefix in prefixes)
    # A rule may be written on several lines.
    chosen = {
        name: re.sub("[\t\r\n]", " ", labels[name]).strip()
        for name in sorted(labels)
        if name.lower().startswith(matching)
    }
    own = {name: value for name, value in chosen.items() if name.lower().startswith(TRAEFIK)}
    others = {name: value for name, value in chosen.items() if name not in own and not origin.is_traefik}
    faults = {name: _fault(name, value) for name, value in others.items()}
    common = tuple(f"{name}={value}" if value else name for name, value in others.items() if not faults[name])
    reasons = [f"the label {name} is not a tag: {fault}" for name, fault in faults.items() if fault]
    if others and not ports:
        reasons.append(f"its labels are not tags: it has no published port; {origin.how_to_publish('PORT')}")
    # By default, Traefik gives every service a route, also that of a metrics port.
    tags = Tags(common, unrouted=(DISABLED,) if own else ())
    if is_for_traefik(labels) and not own:
        unused = sorted(name for name in labels if name.lower().startswith(TRAEFIK))
        wanted = ",".join((*prefixes, TRAEFIK))
        reasons.append(f"{_listed(unused)} not used; to pass them to Traefik on any host: {SET} TAG_LABELS={wanted}")
    elif is_for_traefik(labels) and _is_accepted(labels, reasons) and (own := _without_secrets(own, reasons)):
        port, own = Servers(own, ports, origin, reasons).translate()
        if own and _enable(labels) is None:
            reasons.append(f"Traefik ignores it with exposedByDefault=false: add the label {ENABLED}")
        written = tuple(_tag(name, value) for name, value in traefik.add_guards(own, reasons).items())
        is_default = own and _has_default_rule(own) and not origin.is_traefik
        tags = tags._replace(traefik=written, port=port, default_name=origin.name if is_default else "")
    return tags._replace(reasons=tuple(reasons))


def _enable(labels: dict[str, str]) -> str | None:
    return next((labels[name] for name in sorted(labels, reverse=True) if name.lower() == ENABLE), None)


def _is_accepted(labels: dict[str, str], reasons: list[str]) -> bool:
    """Return whether Traefik's Docker provider would read the container."""
    wrong = [name for name in labels if name.lower().startswith(READ) and not name.startswith(TRAEFIK)]
    value = _enable(labels)
    if wrong:
        reasons.append(f"Traefik refuses the label {min(wrong)[:50]}: write {TRAEFIK} in lower case")
    elif value is not None and (not value or value not in ON):
        reasons.append(f'Traefik refuses {ENABLE}="{value[:20]}": write true or false')
    else:
        return True
    return False


def _tag(name: str, value: str) -> str:
    if name.lower() == ENABLE:
        # With exposedByDefault=false, Traefik asks Consul for this very tag.
        return ENABLED
    return f"{name}={DOCKER_PROVIDER.sub(f'@{PROVIDER}', value) if REFERENCES.search(name) else value}"


def _has_default_rule(labels: dict[str, str]) -> bool:
    defined = traefik.read_objects(labels)
    routers = traefik.select(defined, "http", "routers").values()
    return traefik.has_default_router(defined) or any(not options.get("rule") for options in routers)


def _listed(names: list[str]) -> str:
    more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return f"the labels {', '.join(name[:50] for name in names[:NAMES_SHOWN])}{more} are"


def _fault(name: str, value: str) -> str:
    """Return why a label must not become a tag. Only its last part counts: a router may be called "auth"."""
    if not f"{name}{value}".isprintable():
        return "it contains a character that cannot be printed"
    option = re.sub(r"\[\d+\]$", "", name.rpartition(".")[2])
    if not value or value.lower() in TRUE | FALSE:
        return ""
    is_compared = any(is_secret(each, "") for each in COMPARED.findall(value))
    if option.lower() == "users" or is_secret(option, value) or PASSWORD_HASH.search(value) or is_compared:
        return "it may hold a password or a key, and the whole cluster reads tags"
    return ""


def _without_secrets(labels: dict[str, str], reasons: list[str]) -> dict[str, str]:
    """Leave out whole middlewares, so that Traefik disables their routers instead of serving them unprotected."""
    withheld = set()
    for name, value in labels.items():
        if fault := _fault(name, value):
            key = traefik.split_label(name)[0]
            if key.kind != "middlewares":
                reasons.append(
                    f"no label is passed to Traefik, because of {name}: {fault}; move it to a file of Traefik"
                )
                return {}
            if key not in withheld:
                remedy = f"define it in a file of Traefik, and call it {key.name}@file"
                reasons.append(f"the middleware {key.name} is withheld, and its routers are off: {fault}; {remedy}")
            withheld.add(key)
    return {name: value for name, value in labels.items() if traefik.split_label(name)[0] not in withheld}
