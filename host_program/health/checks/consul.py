"""Check the item "consul": the Consul agent runs, and could be restarted."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator

from host_program.consul import access, admission, advertise, api, private_api, releases, running, version
from host_program.consul.admin import subcommands
from host_program.consul.config import endpoints
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.restarting import outdated
from host_program.consul.stored import data, identity
from host_program.health import codes
from host_program.health.checks import reasons
from host_program.health.facts import Facts
from host_program.health.finding import BROKEN, OK, STARTING, WARN, Finding, broken, ok, starting, stopping, warn
from host_program.health.probes import join
from host_program.health.probes.consul import Agent, is_process_running
from host_program.health.probes.join import JoinError
from host_program.settings import APPLY, SET, Host, membership
from host_program.system import docker
from host_program.system.output import PROGRAM, shorten
from host_program.system.process import run
from host_program.system.process_table import Process
from host_program.system.systemd import Unit

INSTALL = "install consul from HashiCorp's repository"
UPGRADE = f"upgrade {PROGRAM}, or report this line with the output of: consul version"
FIX = "fix that file"
SET_ADDRESS = f"{SET} HOST_IP=ADDRESS"
# Consul's words if it has to choose among the addresses of several network cards, or finds none that is private.
NO_ADDRESS = re.compile(r"No default interface|(?:Multiple|No) private IPv4 address")
REFUSED_TOKEN = re.compile("ACL not found|Permission denied")
# Consul itself only proposes to delete all data, which a single server has alone.
AWAY = (
    "if only the clock was set, or this machine slept: delete server_metadata.json in Consul's data directory; if this "
    "server was away, and others have its data: delete the whole directory"
)


def check(facts: Facts) -> Iterator[Finding]:
    """Check that the agent answers, and report the first reason if it does not."""
    name = facts.host.built_in.consul_unit
    # After each try to start without its address, the unit is stopping for a moment.
    if _is_address_missing(facts):
        reason, remedy = advertise.describe_absence(facts.host)
        yield broken(
            f"reaches no other host: {reason}" if facts.consul.agent.advertised else f"waits: {reason}", remedy
        )
    elif facts.consul.agent.is_leaving or facts.consul_unit.is_stopping:
        yield stopping("is leaving its cluster", f"if it does not start again by itself: systemctl start {name}")
    elif facts.consul.agent.advertised:
        yield _moved(facts) or _running(facts)
        yield from _blocked_commands(facts)
        yield from _unknown_forms(facts)
        # A deploy accepts no warning of the item "joined".
        if facts.consul.agent.is_gossip_open and admission.is_kept_open(facts.host, facts.consul.effective.theirs):
            yield warn(
                "has kept its unencrypted gossip, so anybody who reaches this host can join its cluster",
                'give all hosts a key, as "Use your own secrets" in the manual says; '
                f"or accept that: {SET} OPEN_GOSSIP=yes",
            )
        if access.are_acls_ignored(facts.host, facts.consul.agent.itself):
            yield warn(
                "ACLs deny by default here, but the servers have none, so every request is allowed",
                f"on the servers: {SET} ACL=deny; or here: {SET} ACL=off",
            )
    else:
        yield _moved(facts) or _silent(facts)


def _is_address_missing(facts: Facts) -> bool:
    is_cut_off = bool(facts.consul.lost_address) or not facts.consul.agent.advertised
    return is_cut_off and advertise.is_awaited(facts.host, facts.consul.effective.config.text("bind_addr"))


def _find_address_fault(facts: Facts) -> tuple[str, str] | None:
    return advertise.find_fault(facts.host, facts.consul.effective.config.text("bind_addr"))


def _blocked_commands(facts: Facts) -> Iterator[Finding]:
    """Yield a finding for each line of a unit with a command that the agent refuses."""
    host, config = facts.host, facts.consul.effective
    blocked = access.blocked_by(facts.consul.agent.itself, config)
    for entry, command in subcommands.find_in_units(host, config, blocked):
        remedy = f"{_instead(facts, command)}, then: systemctl daemon-reload"
        if command == "leave":
            remedy += f" && systemctl restart {host.built_in.consul_unit}"
        elif command in {"join", "acl set-agent-token"}:
            remedy += f" && {APPLY}"
        if not subcommands.is_blocked(command.split(), config.theirs.texts(access.LIST)):
            remedy += f"; or {private_api.unblocking(host, config.theirs)}, then: {APPLY}"
        yield warn(f"{entry.key}= in {entry.place} runs consul {command}, which the agent blocks", remedy)


def _unknown_forms(facts: Facts) -> Iterator[Finding]:
    """Yield what the agent does not describe, or stores, in a form that this package knows."""
    host, fields = facts.host, list(running.unknown(facts.consul.agent.itself.value))
    if fields and running.is_edited(host):
        yield warn(
            "its configuration files have changed since its start, so other items may miss a fault",
            f"{APPLY}; if that restarts nothing: systemctl restart {facts.host.built_in.consul_unit}",
        )
    elif fields:
        yield warn(f"unknown what it runs with, so other items may miss a fault: {shorten(' '.join(fields))}", UPGRADE)
    directory = data.directory(host, facts.consul.effective)
    if directory and (paths := list(data.find_unknown_formats(host, directory))):
        yield warn(
            f"has stored data in an unknown format, which a rotation or a boot may need: {shorten(' '.join(paths))}",
            f"if a crash has damaged the file, remove it; otherwise {UPGRADE}",
        )


def _instead(facts: Facts, command: str) -> str:
    if command == "leave":
        is_interrupt = subcommands.is_stopped_by_interrupt(facts.host)
        setting = "skip_leave_on_interrupt = false" if is_interrupt else "leave_on_terminate = true"
        return f"remove that line, and set {setting} in Consul's configuration, which makes it leave at each stop"
    if command == "join":
        return f"remove that line, and run {SET} RETRY_JOIN=ADDRESSES, or set retry_join_wan in Consul's configuration"
    if command == "acl set-agent-token":
        return f"remove that line, and run {SET} AGENT_TOKEN_FILE=FILE"
    if command == "connect proxy":
        return "use ACLs that deny by default"
    return f"run it as root, as consul-docker-host consul {command}"


def _moved(facts: Facts) -> Finding | None:
    address = facts.consul.lost_address
    remedy = SET_ADDRESS if facts.host.values["HOST_IP"] == address else APPLY
    return broken(f"advertises {address}, which this host no longer has", remedy) if address else None


def _running(facts: Facts) -> Finding:
    if facts.consul.foreign:
        return _foreign(facts, facts.consul.foreign[0])
    if not facts.consul.has_command:
        return warn("is running, but would fail to restart: there is no consul command", INSTALL)
    invalid = facts.consul.invalid
    reason, remedy = _find_address_fault(facts) or (invalid, SET_ADDRESS if _lacks_address(invalid) else FIX)
    if reason:
        return warn(f"is running, but would fail to restart: {reason}", remedy)
    if facts.consul.waiting:
        return _waits_for_restart(facts.consul.waiting)
    release = facts.consul.agent.version
    if outdated.is_replaced(facts.host):
        return warn(f"still runs version {release}, although its program was replaced", APPLY)
    untested = version.untested(release)
    return (
        _lost_writes(facts)
        or _lost_by_version(facts)
        or _unlisted(facts)
        or ok(f"runs; {untested}" if untested else "runs", codes.CONSUL_CURRENT)
    )


def _lost_writes(facts: Facts) -> Finding | None:
    agent = facts.consul.agent
    timeout = agent.itself.text("DebugConfig", "RPCHandshakeTimeout")
    if not agent.is_server or not version.loses_writes(agent.version, timeout):
        return None
    return warn(
        f"a server with Consul {agent.version} closes idle connections, so clients lose writes",
        f"""echo 'limits {{ rpc_handshake_timeout = "0s" }}' >/etc/consul.d/rpc-timeout.hcl && {APPLY}""",
    )


def _unlisted(facts: Facts) -> Finding | None:
    """Return the finding that the servers refuse checks or services of Consul's files."""
    unlisted = facts.node.unlisted
    if not any(unlisted):
        return None
    kind, names, right, policy = ("check", unlisted.checks, "node:write", "agent")
    if not names:
        kind, names, right, policy = ("service", unlisted.services, "service:write", "services")
    token = f"create a token with {right}"
    if facts.host.member:
        token = f"on a server: {PROGRAM} consul acl token create -policy-name={PROGRAM}-{policy}"
    return warn(
        f"ACLs keep the {kind} {shorten(' '.join(names))} out of the catalog, so DNS ignores it",
        f'{token}; add token = "SECRET_ID" to the {kind} in its file, then: {APPLY}',
    )


def _lost_by_version(facts: Facts) -> Finding | None:
    """Return what does not work because the agent's series lacks a key, or needs a right that its token lacks."""
    host, config = facts.host, facts.consul.effective
    if facts.is_root and _lacks_gates_right(host, facts.consul.agent):
        policy = f"the policy {PROGRAM}-agent" if host.member else "the policy of the agent's token"
        return warn(
            f"{releases.DIFFERENCES[releases.GATES_RIGHT].without}: its token lacks {releases.GATES_RIGHT}",
            f"on a server, give {policy} the rules of /usr/share/{PROGRAM}/policies/agent.hcl",
        )
    if releases.has(facts.consul.agent.version, releases.SERVICES_TOKEN) or not config.get(access.ENABLED):
        return None
    # What an administrator's default token may do is unknown.
    may_register = access.level(host) in access.REGISTERING if host.member else config.get("acl.tokens.default")
    services = [each for each in config.get("services") or () if isinstance(each, dict) and not each.get("token")]
    if may_register or not services or config.get(access.POLICY) != "deny":
        return None
    names = shorten(" ".join(str(each.get("name")) for each in services))
    return warn(
        f"cannot register {names}: {releases.DIFFERENCES[releases.SERVICES_TOKEN].without}",
        f"{releases.upgrade_for(releases.SERVICES_TOKEN)}; or give each service a token in its file, then: {APPLY}",
    )


def _foreign(facts: Facts, process: Process) -> Finding:
    """Return the finding that another unit, or a container, runs an agent in the host's network."""
    name = facts.host.built_in.consul_unit
    if facts.consul_unit.is_live:
        # Two agents that run side by side have ports of their own, for example in two datacenters.
        return ok(f"runs; the agent in {process.shown} keeps its own configuration")
    text = f"runs in {process.shown}, not in {name}"
    if facts.consul.is_served:
        return ok(f"{text}, and keeps its own configuration")
    return warn(f"{text}, which is not changed", endpoints.invitation(facts.host))


def _waits_for_restart(text: str) -> Finding:
    """Return the finding why the package has not restarted Consul, as it noted itself; the remedy is a part of it."""
    for separator in ("; ", ". "):
        reason, _, remedy = text.partition(separator)
        if remedy:
            return warn(reason, remedy)
    return warn(text, "consul-docker-host apply, after the reason is fixed")


def _silent(facts: Facts) -> Finding:
    host, consul = facts.host, facts.consul
    name = host.built_in.consul_unit
    if not consul.has_command:
        return broken("not installed: there is no consul command", f"{INSTALL}; it then starts by itself")
    if (copied := identity.recorded(host)) and copied.refusal:
        return broken(f"is not started: {shorten(copied.refusal)}", identity.remedy())
    for port in (host.built_in.http_port, host.built_in.dns_port):
        if port in facts.holders:
            return reasons.held(facts.holders[port], port, "consul")
    # The file is checked before the others are validated, because they are incomplete without it.
    if facts.consul_unit.is_stopped and (wanted := _wanted_file(host, facts.consul_unit)):
        return broken(
            f"{name} does not start without {wanted}",
            f"echo 'data_dir = \"/opt/consul\"' >{wanted} && systemctl start {name}",
        )
    return _unstartable(facts) or _waiting(facts) or _away(facts) or _unsigned(facts) or _program(facts)


def _unstartable(facts: Facts) -> Finding | None:
    """Return the setting or the file with which Consul cannot start."""
    if fault := _find_address_fault(facts):
        reason, remedy = fault
        return broken(f"cannot start: {reason}", remedy)
    return _invalid(facts.consul.invalid) if facts.consul.invalid else None


def _unsigned(facts: Facts) -> Finding | None:
    """Return why a client of auto_encrypt, which serves nothing until it has a certificate, has none."""
    error, member, unit = facts.consul.unsigned, facts.host.member, facts.consul_unit
    text = "has no API or DNS until a server signs its certificate"
    if error is None:
        is_hidden = member and not member.is_server and not facts.is_root and not facts.consul.agent.is_answering
        if not is_hidden or not unit.is_live or unit.is_starting:
            return None
        return broken(f"does not answer; a client {text}", "sudo consul-docker-host check reports the reason")
    reason, remedy = _why_unsigned(facts, error)
    may_pass = unit.is_starting and not REFUSED_TOKEN.search(error.reason)
    return Finding(STARTING if may_pass else BROKEN, f"{text}{reason}", remedy)


def _why_unsigned(facts: Facts, error: JoinError) -> tuple[str, str]:
    """Go by what the servers answer now, and by the log only for what a request without a token cannot show."""
    outage, on_servers = facts.outage, "consul-docker-host check on a server"
    is_reachable = outage.is_listening if outage else error.cause != join.DOWN
    if not is_reachable:
        silent = shorten(" ".join(outage.asked)) if outage else f"{error.target}: {error.reason}"
        return (
            f", and no server is reachable: {silent}",
            f"start the servers, or open their TCP port 8300; if they have new addresses: {SET} RETRY_JOIN=ADDRESSES",
        )
    is_refused = REFUSED_TOKEN.search(error.reason) is not None
    if is_refused and facts.host.values["AGENT_TOKEN_FILE"].startswith(f"{membership.DIRECTORY}/"):
        return ", and the servers refuse its token: it was expelled, or has missed a rotation", reasons.new_token(
            facts.host
        )
    if is_refused:
        return ", and the servers refuse its token", f"{SET} AGENT_TOKEN_FILE=FILE (a token with node:write)"
    if outage and (outage.leading or outage.unknown):
        return (
            (f"; {outage.leading} answers now, and has a leader", reasons.returning(facts, outage))
            if outage.leading
            else (f"; {outage.unknown}", reasons.after_unknown_answer(facts, outage))
        )
    if error.cause == join.OTHER:
        return f": {error.target}: {error.reason}", f"compare the clocks, and run {on_servers}"
    return ", and the servers have no leader", f"{on_servers} reports why"


def _away(facts: Facts) -> Finding | None:
    """Return whether a server refuses to go on, while its program runs and tries again."""
    if not facts.consul_unit.is_live and not facts.consul_unit.is_failing:
        return None
    # Only a silent agent needs this.
    from host_program.consul.restarting import restart_checks  # noqa: PLC0415

    absence = restart_checks.offline_too_long(facts.host, facts.consul.effective.config)
    return broken(f"refuses to start: {absence}", f"{AWAY}; it then starts by itself") if absence else None


def _program(facts: Facts) -> Finding:
    """Return the state of the program, of which nothing else is known."""
    if facts.consul_unit.is_starting and not facts.consul.agent.itself.is_refused:
        return starting("is starting")
    return ok("runs") if is_process_running(facts.consul_unit) else reasons.stopped(facts, facts.consul_unit.name)


def _invalid(reason: str) -> Finding:
    if "No default interface" in reason:
        return broken("the host has no default route from which to derive its address", SET_ADDRESS)
    if _lacks_address(reason):
        return broken(f"cannot start: {reason}", SET_ADDRESS)
    return broken(f"cannot start: {reason}", f"{FIX}; Consul then starts by itself")


def _lacks_address(reason: str) -> bool:
    """Return whether Consul does not know at which address other hosts reach it; no file has the mistake then."""
    return NO_ADDRESS.search(reason) is not None


def _waiting(facts: Facts) -> Finding | None:
    """Return what an agent in a container is waiting for, because its unit is active meanwhile."""
    name, image = facts.host.built_in.consul_unit, facts.host.values["CONSUL_IMAGE"]
    if name == PACKAGED_UNIT or not facts.consul_unit.is_running:
        return None
    if not facts.docker.is_answering:
        return broken("waits for Docker", 'fix "docker" first')
    if docker.has_image(image, seconds=4) is False:
        text = f"its image is not on this host: {image}, which CONSUL_IMAGE= names"
        return broken(text, f"docker pull {image} && systemctl restart {name}")
    return None


def is_running(facts: Facts) -> bool:
    """Return whether the agent runs, even if it does not answer."""
    return next(check(facts)).state in {OK, WARN}


def _wanted_file(host: Host, unit: Unit) -> str:
    """Return the file without which systemd silently skips the unit; empty if it exists."""
    condition = re.search(r"^ConditionFileNotEmpty=(/\S+)$", run("systemctl", "cat", unit.name).out, re.MULTILINE)
    if not condition:
        return ""
    try:
        return "" if os.path.getsize(host.path(condition[1])) else condition[1]
    except OSError:
        return condition[1]


def _lacks_gates_right(host: Host, agent: Agent) -> bool:
    """Return whether the agent's token may not read the feature gates, which its series watches."""
    is_watching = agent.is_server is False and agent.version and releases.has(agent.version, releases.GATES_RIGHT)
    if not (is_watching and agent.leader and host.values["AGENT_TOKEN_FILE"]):
        return False
    # This endpoint needs the same right, and every series has it.
    return api.ask(host, "operator/raft/configuration?stale", at=agent.place).is_refused
