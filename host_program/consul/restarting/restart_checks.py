"""Decide whether a running Consul may be restarted: it must be able to start again, and find its cluster."""

from __future__ import annotations

import json
import re
import time
from enum import Enum
from typing import NamedTuple

from host_program import state
from host_program.consul import advertise, api, private_api
from host_program.consul.config import agent_config, effective, endpoints, flags
from host_program.consul.config.agent_config import AgentConfig
from host_program.consul.config.effective import Effective
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.rendering import domains
from host_program.consul.restarting import outdated
from host_program.consul.restarting.validation import validate
from host_program.consul.secret_files import MANAGEMENT
from host_program.consul.stored import data
from host_program.settings import APPLY, FILE, Host, is_address
from host_program.system.files import read_text
from host_program.system.output import PROGRAM, Failure, shorten
from host_program.system.process import TIMED_OUT

# A restart depends on it, and an emulated machine needs ten times as long as a real one.
VALIDATION_SECONDS = 60.0
JOINED_BY_HAND = "it joined its cluster by hand (consul join), and would not find it again"
NO_RIGHTS = f"the cluster's ACLs deny the lock for restarts; {PROGRAM} set {MANAGEMENT}=FILE, or: {APPLY}"
# https://developer.hashicorp.com/consul/docs/reference/cli/agent: -dev persists no state.
IN_MEMORY = "with -dev it keeps all data in memory, and a restart would delete them"
# A server writes the time into data.LAST_SEEN every hour. At its start it refuses to go on if that was too long ago:
# https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general#server_rejoin_age_max
AGE = "168h"
# On a running server, an old timestamp means a clock jump or a suspend.
SLEPT = "because the clock was set, or this machine slept, since it wrote the time there"
UNITS = {"h": 3600.0, "m": 60.0, "s": 1.0}
# With any of these an agent finds its cluster again after it has left.
FINDING = ("retry_join", "rejoin_after_leave", "auto_config.server_addresses")


class Verdict(Enum):
    """What a step of the package manager does with a running Consul."""

    RESTART = "restart"
    NOT_NEEDED = "not needed"
    LEFT_ALONE = "left alone"


class Decision(NamedTuple):
    """A verdict, and the line that reports it."""

    verdict: Verdict
    text: str


def why_left_alone(host: Host, theirs: AgentConfig) -> str:
    """Return the line about a Consul that not even an administrator's apply restarts; empty if it does."""
    if not reads_ours(theirs):
        return _unchanged(host, theirs)
    reason = _data_loss(host, theirs)
    return f"consul is not restarted, because {reason}" if reason else ""


def require_safe(host: Host, theirs: AgentConfig) -> None:
    """Raise Failure if Consul could not start again, or would lose its cluster."""
    effective_config = effective.extend(host, theirs)
    config = effective_config.config
    if is_address(config.text("bind_addr")) and config.text("bind_addr") == outdated.other_address(host):
        lost = f"this host no longer has the address of {effective_config.place('bind_addr')}"
        raise Failure(f"consul is not restarted, because {lost}; run: {PROGRAM} set HOST_IP=ADDRESS")
    if mistake := _find_fault(host, theirs, config):
        raise Failure(f"consul is not restarted, because it could not start: {mistake}")
    if servers := find_lost_servers(host, config):
        raise Failure(f"consul is not restarted: {_loss(servers)}")


def decide(host: Host) -> Decision:
    """Decide whether a running Consul is restarted, by what it gains."""
    effective_config = effective.read(host)
    theirs = effective_config.theirs
    is_as_found = state.EXISTING_CONSUL.exists(host) and not state.CONSUL_STARTED.exists(host)
    if is_as_found and is_served(host, effective_config):
        return Decision(Verdict.NOT_NEEDED, "consul already listens at our address and is not restarted")
    if theirs.command is None or not reads_ours(theirs):
        return Decision(Verdict.LEFT_ALONE, _unchanged(host, theirs))
    reason = _data_loss(host, theirs) or find_other_address(host, effective_config)
    if not reason and (mistake := _find_fault(host, theirs, effective_config.config)):
        reason = f"it could not start: {mistake}"
    if reason:
        return Decision(Verdict.LEFT_ALONE, f"consul is not restarted and runs as before, because {reason}")
    agent = api.ask(host, "agent/self")
    try:
        servers = find_lost_servers(host, effective_config.config)
        silence = api_unreachable_reason(host, effective_config, agent)
        loss = _loss(servers) if servers else silence and f"{silence}; {APPLY} restarts it at once"
    except Failure as failure:
        loss = str(failure)
    if loss:
        return Decision(Verdict.LEFT_ALONE, f"consul is not restarted and runs as before: {loss}")
    if agent.pick("Config", "Server") if agent.is_ok else may_be_server(host, theirs):
        return _of_server(host)
    return Decision(
        Verdict.RESTART, "consul is restarted; this client stays in its cluster, and does not answer for a moment"
    )


def _of_server(host: Host) -> Decision:
    peers, token = api.ask(host, "status/peers").entries, api.read_token(host, MANAGEMENT) or None
    if len(peers) > 1 and api.ask(host, "operator/autopilot/health", token=token).is_refused:
        return Decision(Verdict.LEFT_ALONE, f"consul is not restarted and runs as before: {NO_RIGHTS}")
    return Decision(Verdict.RESTART, "consul is restarted as soon as its cluster can do without this server")


def _unchanged(host: Host, theirs: AgentConfig) -> str:
    """Return the line about a unit whose command cannot be extended."""
    command = theirs.command
    if command is None:
        return "consul is not changed: there is no consul.service"
    reason = command.limit or "does not read our directories"
    remedy = endpoints.invitation(host)
    return f"consul is not changed: {command.place} {reason}" + (f"; {remedy}" if remedy else "")


def reads_ours(theirs: AgentConfig) -> bool:
    """Return whether the unit's next start reads our directories."""
    command = theirs.unit.extended
    return command is not None and any(agent_config.ABOVE in word for word in command.argv)


def keeps_data_in_memory(theirs: AgentConfig) -> bool:
    """Return whether a restart deletes the agent's keys, services and tokens, as in many tutorials' units."""
    return theirs.command is not None and flags.is_development(theirs.command.flags)


def _data_loss(host: Host, theirs: AgentConfig) -> str:
    by_hand = f"to let it listen at {host.built_in.address} nevertheless: systemctl restart {host.built_in.consul_unit}"
    return f"{IN_MEMORY}; {by_hand}" if keeps_data_in_memory(theirs) else ""


def is_served(host: Host, effective_config: Effective) -> bool:
    """Return whether Consul's DNS, and its API unless that is private, answer at our address already."""
    import socket  # noqa: PLC0415 - only the first installation needs these

    from host_program.system import dns_client  # noqa: PLC0415

    built_in = host.built_in
    if not private_api.is_kept(host, effective_config.theirs):
        try:
            port = endpoints.http(host, effective_config).port or built_in.http_port
            socket.create_connection((built_in.address, port), timeout=1).close()
        except OSError:
            return False
    port = endpoints.dns(host, effective_config).port or built_in.dns_port
    name = f"consul.service.{domains.domain(host, effective_config)}"
    return dns_client.ask(built_in.address, port, name, seconds=1) is not None


def find_other_address(host: Host, effective_config: Effective) -> str:
    """Return why a pre-existing Consul would serve nothing at our address after a restart; empty if it would, or might.

    A flag of its command overrides every file: https://developer.hashicorp.com/consul/docs/reference/agent/cli
    """
    if not state.EXISTING_CONSUL.exists(host):
        return ""
    served = [endpoints.http(host, effective_config), endpoints.dns(host, effective_config)]
    if any(each.serves(host.built_in.address, each.port) for each in served):
        return ""
    # The address must not be added to a private API, and cannot be added to a listener that is off.
    served = [each for each in served if each.has_tcp]
    if not served or not all(each.is_certain and each.reasons for each in served):
        return ""
    reasons = ", ".join(dict.fromkeys(reason for each in served for reason in each.reasons))
    return (
        f"it would not listen at {host.built_in.address}: {reasons}; add {endpoints.addition(host)} there, then:"
        f" systemctl restart {host.built_in.consul_unit}"
    )


def _find_fault(host: Host, theirs: AgentConfig, config: AgentConfig) -> str:
    if fault := advertise.find_fault(host, config.text("bind_addr")):
        return "; ".join(fault)
    absence = offline_too_long(host, config)
    return f"{absence}, {SLEPT}; in an hour: {APPLY}" if absence else find_mistake(host, theirs)


def offline_too_long(host: Host, config: AgentConfig) -> str:
    """Return why a server refuses to start: by its own file it was away for too long."""
    if not config.get("server"):
        return ""
    path = f"{config.text('data_dir')}/{data.LAST_SEEN}"
    try:
        last_seen = int(json.loads(read_text(host.path(path)))["last_seen_unix"])
    except (ValueError, TypeError, KeyError, RecursionError):
        return ""
    allowed = re.findall(r"([0-9.]+)([hms])", config.text("server_rejoin_age_max") or AGE)
    if time.time() - last_seen < sum(float(number) * UNITS[unit] for number, unit in allowed):
        return ""
    return f"by {path} it was away for longer than server_rejoin_age_max allows"


def find_mistake(host: Host, theirs: AgentConfig) -> str:
    """Return why Consul could not start with its files and ours, as Consul itself reports it; empty if it could."""
    command = theirs.command
    # An agent in a container is validated by its own start.
    if command is None or command.problem or command.unit != PACKAGED_UNIT:
        return ""
    paths = (agent_config.BELOW, *agent_config.paths(theirs), agent_config.ABOVE)
    validation = validate(host, command.argv[0], map(host.path, paths), flags=command.flags, seconds=VALIDATION_SECONDS)
    if validation.is_ok:
        return ""
    if validation.code == TIMED_OUT:
        return f"consul validate did not end within {VALIDATION_SECONDS:g} s"
    return shorten((validation.out + validation.err).replace("Config validation failed: ", ""))


def find_lost_servers(host: Host, config: AgentConfig) -> list[str]:
    """Return the servers of the cluster that Consul would not find again after a restart with a configuration.

    Somebody joined it by hand, or a script did, with `consul join`. An agent that leaves its cluster when it stops
    forgets the other members: https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general
    An unusable answer raises Failure.
    """
    if any(config.get(key) for key in FINDING):
        return []
    agent = api.ask(host, "agent/self")
    is_server = bool(agent.pick("Config", "Server")) if agent.is_ok else may_be_server(host, config)
    if is_server and not _leaves_at_stop(config):
        return []
    peers = api.require(api.ask(host, "status/peers")).entries
    # The addresses of the servers' RPC, such as 10.0.0.1:8300 and [2001:db8::1]:8300.
    # They become part of a command for people, and while Consul is away, anybody may answer in its place.
    hosts = [str(peer).rpartition(":")[0].strip("[]") for peer in peers]
    servers = [each for each in hosts if is_address(each)]
    if is_server and len(servers) == 1:
        return []
    return [server for server in servers if server != agent.text("Member", "Addr")]


def api_unreachable_reason(host: Host, effective_config: Effective, agent: api.Answer) -> str:
    """Return why it is unknown what a pre-existing Consul would lose in a restart; empty if its API answers.

    An API without an HTTP port may be off, or require a certificate; then the configuration must name the cluster.
    """
    if agent.status or not state.EXISTING_CONSUL.exists(host):
        return ""
    if endpoints.http(host, effective_config).places:
        return "its API does not answer"
    is_known = any(effective_config.config.get(key) for key in FINDING)
    return "" if is_known else "its API has no HTTP port, and its configuration does not name its cluster"


def _loss(servers: list[str]) -> str:
    return f"{JOINED_BY_HAND}; set RETRY_JOIN='{' '.join(servers)}' in {FILE}, then: {APPLY}"


def _leaves_at_stop(config: AgentConfig) -> bool:
    """Return whether a server that is stopped leaves its cluster, which servers do only if something demands it."""
    unit = config.unit.file
    if config.get("leave_on_terminate") or (unit is not None and any("leave" in e.value for e in unit.all("ExecStop"))):
        return True
    return config.get("skip_leave_on_interrupt") is False and unit is not None and unit.last("KillSignal") == "SIGINT"


def may_be_server(host: Host, theirs: AgentConfig) -> bool:
    """Return whether an agent that does not answer may be a server."""
    return bool(theirs.get("server") or theirs.faults or host.values["ROLE"] == "server")
