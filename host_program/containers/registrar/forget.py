"""Take the containers' services out of the local agent, which keeps them when the registrar or its host stops.

The command `forget` does so on request, and the script `before-stop` before the host, Docker or Consul stops.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from typing import Any
from urllib.parse import quote

from host_program import state
from host_program.consul import account, api
from host_program.consul.api import ask, read_token
from host_program.containers.registrar.contract import CONTAINER
from host_program.settings import Host
from host_program.system import docker, systemd
from host_program.system.http import Address
from host_program.system.output import Failure, say, warn
from host_program.system.process_table import other_registrars
from host_program.system.threads import for_each

# Without a leader each answer takes until its timeout, although the agent has removed the service by then.
SECONDS = 8.0
AT_ONCE = 50
# Registrator's IDs have the form HOSTNAME:CONTAINER:PORT, with :udp at the end for UDP. An ID that SERVICE_ID sets does
# not show that it is Registrator's.
ID = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]+:[0-9]+(:udp)?")


def main(host: Host) -> int:
    """Deregister all services of ours in parallel; raise Failure if Consul keeps any."""
    if is_left_to_another(host):
        return 0
    token, place = token_of(host), api.find(host)
    deregister(host, registered(host, token, place, is_required=True), token, place)
    kept = len(registered(host, token, place, is_required=True))
    if kept:
        services = "1 service" if kept == 1 else f"{kept} services"
        raise Failure(
            f"Consul keeps {services} of Registrator; with ACLs, set REGISTRATOR_TOKEN_FILE= to the file of a token "
            "that may write them"
        )
    return 0


def is_left_to_another(host: Host) -> bool:
    """Return whether another program registers the containers, with the same IDs, and may never do so again."""
    has_other = any(each.name == "registrator" for each in other_registrars(host))
    return has_other or state.OTHER_REGISTRAR.exists(host) or not host.built_in.registrator


def token_of(host: Host) -> str:
    """Return the token with which the services are removed."""
    return read_token(host, "REGISTRATOR_TOKEN_FILE") or read_token(host, "AGENT_TOKEN_FILE")


def registered(
    host: Host, token: str, place: Address | None, *, is_marked: bool = False, is_required: bool = False
) -> list[str]:
    """Return the IDs of the services that were registered for containers of this host; see is_of_container.

    If the answer ``is_required``, an unusable one raises Failure.
    """
    answer = ask(host, "agent/services", token=token, at=place)
    services = (api.require(answer) if is_required else answer).value
    entries = services if isinstance(services, dict) else {}
    return [name for name, entry in entries.items() if is_of_container(name, entry, is_marked=is_marked)]


def is_of_container(ident: str, entry: Any, *, is_marked: bool = False) -> bool:
    """Return whether a service is of a container here: by our mark or, unless ``is_marked``, by Registrator's ID."""
    meta = entry.get("Meta") if isinstance(entry, dict) else None
    prefix = f"{os.uname().nodename}:"
    if isinstance(meta, dict) and CONTAINER in meta:
        return True
    return not is_marked and ident.startswith(prefix) and ID.fullmatch(ident[len(prefix) :]) is not None


def host_name(idents: Iterable[str]) -> str:
    """Return this host's name, or the former one if only that begins the IDs of these services."""
    own = os.uname().nodename
    names = [name for name, _, rest in (ident.partition(":") for ident in idents) if ID.match(rest)]
    return max(names, key=names.count) if names and own not in names else own


def deregister(host: Host, names: list[str], token: str, place: Address | None) -> None:
    """Remove the services from the agent; return when all requests are answered or have timed out."""
    _put_each(host, [f"agent/service/deregister/{quote(name, safe='')}" for name in names], token, place, SECONDS)


def _put_each(host: Host, paths: list[str], token: str, place: Address | None, seconds: float) -> None:
    """Send many requests without content to the agent; return when all are answered, or after so many seconds."""
    trusted = account.trusted(host) if token and paths else frozenset[int]()
    for_each(
        lambda path: ask(host, path, method="PUT", token=token, at=place, trusted=trusted),
        paths,
        at_once=AT_ONCE,
        seconds=seconds,
    )


def withdraw(host: Host, arguments: list[str]) -> int:
    """Deregister the services unless they outlive the event of Docker that is given, and print the seconds to wait."""
    if is_left_to_another(host):
        return 0
    if arguments and docker.has_live_restore(host, is_running=arguments != ["--docker-ended"]):
        # A check would fail while Docker sets up the ports again, and stay critical for its whole interval.
        return 0 if arguments == ["--docker-stops"] else suspend_checks(host, [])
    token, place = token_of(host), api.find(host)
    if place and (names := registered(host, token, place)):
        deregister(host, names, token, place)
        warn(f"services withdrawn from DNS: {len(names)}; consumers get {host.values['DRAIN_SECONDS']} s")
        if not host.root:
            # Docker's own timeout is 90 s, and 45 s on Fedora.
            systemd.extend_stop(systemd.DOCKER, int(host.values["DRAIN_SECONDS"]) + 10)
        say(host.values["DRAIN_SECONDS"])
    return 0


def suspend_checks(host: Host, arguments: list[str]) -> int:
    """Remove the checks that Consul runs and that keep no service out of DNS; the registrar adds them again.

    A restarted Consul calls such a check critical until it has run, which takes up to its interval.
    """
    del arguments
    if host.values["REGISTRATOR_ENGINE"] != "native":
        return 0
    token, place = token_of(host), api.find(host)
    checks = api.ask(host, "agent/checks", token=token, at=place)
    own = (f"service:{name}" for name in registered(host, token, place, is_marked=True))
    polled = (ident for ident in own if checks.text(ident, "Type") in {"http", "tcp", "grpc"})
    passing = [ident for ident in polled if checks.text(ident, "Status") != "critical"]
    paths = [f"agent/check/deregister/{quote(ident, safe='')}" for ident in passing]
    _put_each(host, paths, token, place, api.SECONDS)
    return 0
