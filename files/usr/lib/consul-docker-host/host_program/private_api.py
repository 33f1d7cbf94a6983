"""Keep an API private that has no plain HTTP port: it is served at a Unix socket, with TLS only, or not at all.

A listener at our address would bypass the mode of the socket and the certificates for every local user. So such an
agent gets one only by a CONSUL_ACCESS line that allows the API.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping
from typing import Any

from host_program import agent_api, effective
from host_program.agent_api import MOVED
from host_program.agent_config import AgentConfig
from host_program.consul_address import is_living
from host_program.files import write_private
from host_program.settings import FILE, OTHER_AGENT, Host


def is_private(given: Mapping[str, Any]) -> bool:
    """Return whether the administrator's keys leave the API without a plain HTTP port."""
    addresses = str(given.get("addresses.http") or "").split()
    return is_off(given) or (bool(addresses) and all(each.startswith("unix://") for each in addresses))


def is_off(given: Mapping[str, Any]) -> bool:
    """Return whether HTTP is switched off, which also closes its sockets."""
    port = given.get("ports.http")
    return isinstance(port, int) and port <= 0


def is_opened(host: Host, given: Mapping[str, Any]) -> bool:
    """Return whether a line of the settings file adds plain HTTP at our address, and Consul can start with it."""
    return _is_allowed(host) and not _rival(host, given)


def is_kept(host: Host, theirs: AgentConfig) -> bool:
    """Return whether the API is private, and still is with our files."""
    given = _given(theirs)
    return is_private(given) and (not _is_allowed(host) or bool(_hindrance(host, theirs)))


def explain(host: Host, theirs: AgentConfig) -> str:
    """Return the keys that keep the API private, and what adds our address to it."""
    key = "ports.http" if is_off(_given(theirs)) else "addresses.http"
    reason = f"no plain HTTP at {host.built_in.address}, because of {effective.assignment(key, theirs.values[key])}"
    hindrance = _hindrance(host, theirs)
    if hindrance:
        return f"{reason}; CONSUL_ACCESS cannot add it: {hindrance}"
    return f"{reason}; CONSUL_ACCESS=open in {FILE} would add it for all local users and containers"


def note(host: Host, theirs: AgentConfig) -> None:
    """Write or remove the marker file that says why the API is not at the usual port."""
    reason = _why_moved(host, theirs)
    with contextlib.suppress(OSError):
        if reason:
            write_private(host.path(MOVED), f"{reason}\n".encode(), group=-1, mode=0o644)
        else:
            os.unlink(host.path(MOVED))


def _why_moved(host: Host, theirs: AgentConfig) -> str:
    if theirs.command is None or theirs.faults or os.path.exists(host.path(OTHER_AGENT)):
        # Its configuration is not known, but it may run.
        return "Consul serves no plain HTTP" if is_living(host) and agent_api.answers_privately(host) else ""
    given = _given(theirs)
    if is_kept(host, theirs):
        if not is_off(given):
            return "Consul serves its API at a Unix socket"
        has_tls = theirs.number("ports.https", 0) > 0
        return "Consul serves its API only with TLS" if has_tls else "Consul's API is switched off"
    port = _port(host, given)
    return "" if port == host.built_in.http_port else f"Consul serves its API at port {port}"


def _given(theirs: AgentConfig) -> dict[str, Any]:
    return {key: value.value for key, value in theirs.values.items()}


def _is_allowed(host: Host) -> bool:
    # A wrong line has the built-in value, and must not open anything.
    is_wrong = any(problem.key == "CONSUL_ACCESS" for problem in host.problems)
    return "CONSUL_ACCESS" in host.lines and not is_wrong and host.values["CONSUL_ACCESS"] != "dns"


def _port(host: Host, given: Mapping[str, Any]) -> Any:
    """Return the port of plain HTTP, once it is switched on."""
    if is_off(given):
        return host.built_in.http_port
    return given.get("ports.http", effective.DEFAULTS["ports.http"] if is_living(host) else host.built_in.http_port)


def _rival(host: Host, given: Mapping[str, Any]) -> str:
    """Return the key of another listener at the port of plain HTTP; Consul does not start with both."""
    port = _port(host, given)
    return next((key for key in given if key.startswith("ports.") and key != "ports.http" and given[key] == port), "")


def _hindrance(host: Host, theirs: AgentConfig) -> str:
    """Return why our files cannot add plain HTTP; empty if they can."""
    rival = _rival(host, _given(theirs))
    if rival:
        return f"{effective.assignment(rival, theirs.values[rival])} has its port"
    if theirs.command is not None and theirs.command.limit:
        return f"{theirs.command.place} {theirs.command.limit}"
    key = "ports.http" if is_off(_given(theirs)) else "addresses.http"
    return f"{theirs.source(key)} overrides it" if theirs.source(key).startswith("-") else ""
