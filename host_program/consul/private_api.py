"""Keep an API private that has no plain HTTP port: it is served at a Unix socket, with TLS only, or not at all.

A listener at our address would bypass the mode of the socket and the certificates for every local user. So an
agent with a socket gets one only by a CONSUL_ACCESS line that allows the API, and one whose HTTP is off never does.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from host_program import state
from host_program.consul import api
from host_program.consul.config import effective
from host_program.consul.config.agent_config import AgentConfig, is_unknown
from host_program.settings import FILE, Host


def is_private(given: Mapping[str, Any]) -> bool:
    """Return whether the administrator's keys leave the API without a plain HTTP port."""
    addresses = str(given.get("addresses.http") or "").split()
    return is_off(given) or (bool(addresses) and all(each.startswith("unix://") for each in addresses))


def is_off(given: Mapping[str, Any]) -> bool:
    """Return whether HTTP is switched off, which also closes its sockets."""
    port = given.get("ports.http")
    return isinstance(port, int) and port <= 0


def is_opened(host: Host, given: Mapping[str, Any]) -> bool:
    """Return whether a line of the settings file adds our address to the API's socket."""
    # A wrong line has the built-in value, and must not open anything.
    is_wrong = any(problem.key == "CONSUL_ACCESS" for problem in host.problems)
    is_allowed = "CONSUL_ACCESS" in host.lines and not is_wrong and host.values["CONSUL_ACCESS"] != "dns"
    return is_allowed and not is_off(given)


def is_kept(host: Host, theirs: AgentConfig) -> bool:
    """Return whether the API is private, and still is with our files."""
    given = theirs.given
    return is_private(given) and (not is_opened(host, given) or bool(_hindrance(theirs)))


def explain(host: Host, theirs: AgentConfig) -> str:
    """Return the key that keeps the API private, and what adds our address to a socket."""
    key = "ports.http" if is_off(theirs.given) else "addresses.http"
    reason = f"no plain HTTP at {host.built_in.address}, because of {effective.assignment(key, theirs.values[key])}"
    if key == "ports.http":
        return reason
    if hindrance := _hindrance(theirs):
        return f"{reason}; CONSUL_ACCESS cannot add it: {hindrance}"
    return f"{reason}; CONSUL_ACCESS=open in {FILE} would add it for all local users and containers"


def unblocking(host: Host, theirs: AgentConfig) -> str:
    """Return the setting that lifts the package's list of blocked endpoints, and leaves a socket private."""
    if not is_kept(host, theirs) or is_off(theirs.given):
        return f"set CONSUL_ACCESS=full in {FILE}"
    own_list = "set http_config.block_endpoints = [] in Consul's configuration"
    return f"remove CONSUL_ACCESS= from {FILE} and {own_list}" if "CONSUL_ACCESS" in host.lines else own_list


def why_moved(host: Host, theirs: AgentConfig) -> str:
    """Return why the API has no plain HTTP at the usual port; empty if it has."""
    is_existing = state.EXISTING_CONSUL.exists(host)
    if is_unknown(host, theirs):
        # Its configuration is not known, but it may run.
        return "Consul serves no plain HTTP" if is_existing and api.answers_privately(host) else ""
    given = theirs.given
    if is_kept(host, theirs):
        if not is_off(given):
            return "Consul serves its API at a Unix socket"
        has_tls = theirs.number("ports.https", 0) > 0
        return "Consul serves its API only with TLS" if has_tls else "Consul's API is switched off"
    port = given.get("ports.http", effective.DEFAULTS["ports.http"] if is_existing else host.built_in.http_port)
    return "" if port == host.built_in.http_port else f"Consul serves its API at port {port}"


def _hindrance(theirs: AgentConfig) -> str:
    """Return why our files cannot add an address to the socket; empty if they can."""
    if theirs.command is not None and theirs.command.limit:
        return f"{theirs.command.place} {theirs.command.limit}"
    source = theirs.source("addresses.http")
    return f"{source} overrides it" if source.startswith("-") else ""
