"""Keep a request from reaching a container without the middleware of its router.

Traefik drops a router whose middleware is missing, and gives its requests to the next router that matches: /admin would
be served by the router for /, without a password. A guard has the same rule and the next lower priority, and refuses.
"""

from __future__ import annotations

import re

from host_program.containers.registrar.traefik import objects
from host_program.containers.registrar.traefik.objects import Key, Objects

REFUSE = Key("http", "middlewares", "middleware-missing")
MATCHING = ("rule", "entrypoints", "tls")


def add(labels: dict[str, str], reasons: list[str]) -> dict[str, str]:
    """Return the labels with a guard for each of several routers that needs a middleware which they do not define."""
    defined = objects.read(labels)
    routers = objects.select(defined, "http", "routers")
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
    needed = {each for each in objects.references(router, defined[router]) if each.kind == "middlewares"}
    pending = list(needed)
    while pending:
        key = pending.pop()
        if key not in defined:
            return True
        new = set(objects.references(key, defined[key])) - needed
        needed |= new
        pending += new
    return False
