"""Restart Consul after a step of the package manager, if Consul gains something by it and its cluster allows it.

A step of the package manager must not take a server from its cluster. So the configuration is validated first,
and servers take turns: each waits until the cluster stands the loss of one server, and holds a lock in Consul's own
store while it restarts. What cannot be known, for example because the cluster requires a token, is left to the
administrator, whose own `consul-docker-host apply` restarts Consul at once.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import socket
import time
from collections.abc import Iterator
from typing import NamedTuple
from urllib.parse import quote

from host_program.consul import advertise, api, domains, private_api
from host_program.consul.config import agent_config, effective, endpoints
from host_program.consul.config import flags as agent_flags
from host_program.consul.config.agent_config import AgentConfig
from host_program.consul.config.effective import Effective
from host_program.consul.validation import validate
from host_program.settings import APPLY, FILE, RUN, WAITING_RESTART, Host, is_address
from host_program.system import dns_client, unit_files
from host_program.system.files import read_text
from host_program.system.output import Failure, say, shorten
from host_program.system.process import TIMED_OUT, run

# The lock of the servers that restart, in Consul's own store.
LOCK = "consul-docker-host/restart"
LOCK_SECONDS = 300
TURN_SECONDS = 900.0
START_SECONDS = 90.0
# A restart depends on it, and an emulated machine needs ten times as long as a real one.
VALIDATION_SECONDS = 60.0
SERVED, LEFT_ALONE = 10, 11
REMOVAL_SECONDS = 20.0
JOINED_BY_HAND = "it joined its cluster by hand (consul join), and would not find it again"
# https://developer.hashicorp.com/consul/docs/reference/cli/agent: -dev persists no state.
IN_MEMORY = "with -dev it keeps all data in memory, and a restart would delete them"
# A server writes the time into this file every hour. At its start it refuses to go on if that was too long ago:
# https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general#server_rejoin_age_max
LAST_SEEN = "server_metadata.json"
AGE = "168h"
# A server that runs has not been away.
SLEPT = "because the clock was set, or this machine slept, since it wrote the time there"
UNITS = {"h": 3600.0, "m": 60.0, "s": 1.0}
# With any of these an agent finds its cluster again after it has left.
FINDING = ("retry_join", "rejoin_after_leave", "auto_config.server_addresses")


class Decision(NamedTuple):
    """Whether Consul is restarted (0) or why not, as an exit code, and the line that reports it."""

    code: int
    text: str


class _RestartedError(Exception):
    """Somebody else has restarted Consul while it waited for its turn."""


def main(host: Host, arguments: list[str]) -> int:
    """--decide: print what happens to a running Consul; exit with 0 if it is restarted, 10 if it need not, 11 if left.

    --take-turn: wait until the cluster allows it, then restart it. --give-back: the same for a removal, which does not
    wait long. --validate: exit with 1 if it could not start, and with 11 if it does not read our directories.
    """
    if arguments == ["--validate"]:
        return validate_restart(host)
    if arguments == ["--take-turn"]:
        return take_turn(host)
    if arguments == ["--give-back"]:
        return give_back(host)
    decision = decide(host)
    say(f"consul-docker-host: {decision.text}")
    _note(host, decision.text if decision.code == LEFT_ALONE else "")
    return decision.code


def validate_restart(host: Host) -> int:
    """Raise Failure if Consul could not start again, or would lose its cluster."""
    theirs = agent_config.read(host)
    if not reads_ours(host):
        say(f"consul-docker-host: {left_alone(host, theirs)}")
        return LEFT_ALONE
    if keeps_data_in_memory(theirs):
        say(f"consul-docker-host: consul is not restarted, because {IN_MEMORY}; {_restart_by_hand(host)}")
        return LEFT_ALONE
    config = effective.read(host).config
    mistake = _find_fault(host, theirs, config)
    if mistake:
        raise Failure(f"consul is not restarted, because it could not start: {mistake}")
    servers = find_lost_servers(host, config)
    if servers:
        raise Failure(f"consul is not restarted: {_loss(servers)}")
    return 0


def decide(host: Host) -> Decision:
    """Decide whether a running Consul is restarted, by what it gains."""
    theirs = agent_config.read(host)
    if advertise.is_living(host) and not _last_start(host) and is_served(host):
        return Decision(SERVED, "consul already listens at our address and is not restarted")
    if theirs.command is None or not reads_ours(host):
        return Decision(LEFT_ALONE, left_alone(host, theirs))
    effective_config = effective.read(host)
    reason = f"{IN_MEMORY}; {_restart_by_hand(host)}" if keeps_data_in_memory(theirs) else ""
    reason = reason or find_other_place(host, effective_config)
    if not reason:
        mistake = _find_fault(host, theirs, effective_config.config)
        reason = f"it could not start: {mistake}" if mistake else ""
    if reason:
        return Decision(LEFT_ALONE, f"consul is not restarted and runs as before, because {reason}")
    agent = _ask(host, "agent/self")
    servers, silence = find_lost_servers(host, effective_config.config), find_silence(host, effective_config, agent)
    if servers or silence:
        loss = _loss(servers) if servers else f"{silence}; {APPLY} restarts it at once"
        return Decision(LEFT_ALONE, f"consul is not restarted and runs as before: {loss}")
    if agent.pick("Config", "Server") if agent.is_ok else _may_be_server(host):
        return Decision(0, "consul is restarted as soon as its cluster can do without this server")
    return Decision(0, "consul is restarted; this client stays in its cluster, and does not answer for a moment")


def left_alone(host: Host, theirs: AgentConfig) -> str:
    """Return the line about a unit whose command cannot be extended."""
    command = theirs.command
    if command is None:
        return "consul is not changed: there is no consul.service"
    reason = command.limit or "does not read our directories"
    remedy = endpoints.invitation(host)
    return f"consul is not changed: {command.place} {reason}" + (f"; {remedy}" if remedy else "")


def reads_ours(host: Host) -> bool:
    """Return whether the unit's next start reads our directories."""
    if host.built_in.consul_unit != agent_config.PACKAGED_UNIT:
        return True
    command = agent_config.command_line(host, with_ours=True)
    return command is not None and any(agent_config.ABOVE in word for word in command.argv)


def keeps_data_in_memory(theirs: AgentConfig) -> bool:
    """Return whether a restart deletes the agent's keys, services and tokens, as in many tutorials' units."""
    flags = theirs.command.flags if theirs.command else ()
    return any(flag.name == "dev" and flag.value not in agent_flags.FALSE for flag in flags)


def _restart_by_hand(host: Host) -> str:
    unit = host.built_in.consul_unit
    return f"to let it listen at {host.built_in.address} nevertheless: systemctl restart {unit}"


def is_served(host: Host) -> bool:
    """Return whether Consul's DNS, and its API unless that is private, answer at our address already."""
    built_in = host.built_in
    effective_config = effective.read(host)
    if not private_api.is_kept(host, effective_config.theirs):
        try:
            port = endpoints.http(host, effective_config).port or built_in.http_port
            socket.create_connection((built_in.address, port), timeout=1).close()
        except OSError:
            return False
    port = endpoints.dns(host, effective_config).port or built_in.dns_port
    return (
        dns_client.ask(built_in.address, port, f"consul.service.{domains.domain(host, effective_config)}", seconds=1)
        is not None
    )


def find_other_place(host: Host, effective_config: Effective) -> str:
    """Return why a living Consul would serve nothing at our address after a restart; empty if it would, or might.

    A flag of its command outranks every file: https://developer.hashicorp.com/consul/docs/reference/agent/cli
    """
    if not advertise.is_living(host):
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
    absence = find_absence(host, config)
    return f"{absence}, {SLEPT}; in an hour: {APPLY}" if absence else find_mistake(host, theirs)


def find_absence(host: Host, config: AgentConfig) -> str:
    """Return why a server refuses to start: by its own file it was away for too long."""
    if not config.get("server"):
        return ""
    place = f"{config.text('data_dir')}/{LAST_SEEN}"
    try:
        last_seen = int(json.loads(read_text(host.path(place)))["last_seen_unix"])
    except (ValueError, TypeError, KeyError, RecursionError):
        return ""
    allowed = re.findall(r"([0-9.]+)([hms])", config.text("server_rejoin_age_max") or AGE)
    if time.time() - last_seen < sum(float(number) * UNITS[unit] for number, unit in allowed):
        return ""
    return f"by {place} it was away for longer than server_rejoin_age_max allows"


def find_mistake(host: Host, theirs: AgentConfig) -> str:
    """Return why Consul could not start with its files and ours, as Consul itself reports it; empty if it could."""
    command = theirs.command
    # An agent in a container is validated by its own start.
    if command is None or command.problem or command.unit != agent_config.PACKAGED_UNIT:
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
    """
    if any(config.get(key) for key in FINDING):
        return []
    agent = _ask(host, "agent/self")
    is_server = bool(agent.pick("Config", "Server")) if agent.is_ok else _may_be_server(host)
    if is_server and not _leaves_at_stop(host, config):
        return []
    peers = _ask(host, "status/peers").value
    # The addresses of the servers' RPC, such as 10.0.0.1:8300 and [2001:db8::1]:8300.
    # They become part of a command for people, and while Consul is away, anybody may answer in its place.
    hosts = [str(peer).rpartition(":")[0].strip("[]") for peer in peers] if isinstance(peers, list) else []
    servers = [each for each in hosts if is_address(each)]
    if is_server and len(servers) == 1:
        return []
    return [server for server in servers if server != agent.text("Member", "Addr")]


def find_silence(host: Host, effective_config: Effective, agent: api.Answer) -> str:
    """Return why it is unknown what a living Consul would lose in a restart; empty if its API answers.

    An API without an HTTP port may be off, or require a certificate; then the configuration must name the cluster.
    """
    if agent.status or not advertise.is_living(host):
        return ""
    if endpoints.http(host, effective_config).places:
        return "its API does not answer"
    is_known = any(effective_config.config.get(key) for key in FINDING)
    return "" if is_known else "its API has no HTTP port, and its configuration does not name its cluster"


def _loss(servers: list[str]) -> str:
    return f"{JOINED_BY_HAND}; set RETRY_JOIN='{' '.join(servers)}' in {FILE}, then: {APPLY}"


def _leaves_at_stop(host: Host, config: AgentConfig) -> bool:
    """Return whether a server that is stopped leaves its cluster, which servers do only if something demands it."""
    unit = unit_files.load(host, host.built_in.consul_unit)
    if config.get("leave_on_terminate") or (unit is not None and any("leave" in e.value for e in unit.all("ExecStop"))):
        return True
    return config.get("skip_leave_on_interrupt") is False and unit is not None and unit.last("KillSignal") == "SIGINT"


def _ask(host: Host, path: str, *, method: str = "GET") -> api.Answer:
    return api.ask(host, path, method=method)


def take_turn(host: Host) -> int:
    """Wait until the cluster allows it, then restart Consul and wait until it is back."""
    try:
        with contextlib.suppress(_RestartedError):
            _restart_in_turn(host, TURN_SECONDS)
    except Failure as failure:
        _note(host, f"consul is not restarted: {failure}; {APPLY} restarts it at once")
        say(f"consul is not restarted: {failure}")
        return 0
    _note(host, "")
    return 0


def give_back(host: Host) -> int:
    """Restart a Consul that ran before the package, which is being removed, without our directories."""
    unit = host.built_in.consul_unit
    process = run("systemctl", "show", "--property=MainPID", "--value", unit).out.strip()
    if agent_config.ABOVE not in read_text(f"/proc/{process}/cmdline"):
        return 0
    again = f"systemctl restart {unit}"
    theirs = agent_config.read(host)
    try:
        if keeps_data_in_memory(theirs):
            raise Failure(IN_MEMORY)
        absence = find_absence(host, theirs)
        if absence:
            raise Failure(f"it could not start before an hour has passed: {absence}, {SLEPT}")
        servers = find_lost_servers(host, theirs)
        if servers:
            again += f" && consul join {' '.join(servers)}"
            raise Failure(JOINED_BY_HAND)
        with contextlib.suppress(_RestartedError):
            _restart_in_turn(host, REMOVAL_SECONDS)
    except Failure as failure:
        remedy = f"to end its use of our address: {again}"
        say(f"consul-docker-host: consul is not restarted: {failure}; {remedy}")
        return 0
    say("consul-docker-host: consul was restarted without our configuration")
    return 0


def _restart_in_turn(host: Host, seconds: float) -> None:
    agent = _ask(host, "agent/self")
    is_server = bool(agent.is_ok and agent.pick("Config", "Server"))
    if not agent.is_ok and _may_be_server(host):
        raise Failure("its API does not answer, and it may be a server")
    with _turn(host, time.monotonic() + seconds, is_alone=not is_server or _is_only_server(host)):
        _restart(host, is_server=is_server)
        _wait_until_back(host, is_server=is_server)


def _may_be_server(host: Host) -> bool:
    theirs = agent_config.read(host)
    return bool(theirs.get("server") or theirs.faults or host.values["ROLE"] == "server")


@contextlib.contextmanager
def _turn(host: Host, end: float, *, is_alone: bool) -> Iterator[None]:
    """Hold the lock of the cluster's servers, and wait until the cluster stands the loss of one."""
    if is_alone:
        yield
        return
    started = _last_start(host)
    session = _open_session(host)
    try:
        while not _is_locked_by(host, session):
            _wait_for(host, _who_restarts(host), end, started)
        while not _stands_a_loss(host):
            _wait_for(host, "the cluster is not healthy enough to lose a server for a moment", end, started)
        yield
    finally:
        # The session releases the lock, whichever agent answers.
        _ask(host, f"session/destroy/{session}", method="PUT")


def _open_session(host: Host) -> str:
    """Create a session without checks, because this server's own check fails during its restart."""
    wish = {"Name": LOCK, "TTL": f"{LOCK_SECONDS}s", "LockDelay": "0s", "Behavior": "delete", "NodeChecks": []}
    status, body = api.fetch(host, "session/create", method="PUT", content=json.dumps(wish).encode())
    with contextlib.suppress(ValueError, TypeError, KeyError):
        return str(json.loads(body)["ID"])
    raise Failure(f"the cluster does not lock its servers' restarts (HTTP {status})")


def _is_locked_by(host: Host, session: str) -> bool:
    path = f"kv/{LOCK}?acquire={session}"
    status, body = api.fetch(host, path, method="PUT", content=socket.gethostname().encode())
    if status in api.REFUSED:
        raise Failure("the cluster requires a token to lock its servers' restarts")
    return body.strip() == b"true"


def _who_restarts(host: Host) -> str:
    """Return why the lock is not free; any program that may write keys can hold it."""
    held = _ask(host, f"kv/{LOCK}").value
    session = held[0].get("Session") if isinstance(held, list) and held and isinstance(held[0], dict) else ""
    info = _ask(host, f"session/info/{quote(str(session), safe='')}").value if session else None
    name = info[0].get("Name") if isinstance(info, list) and info and isinstance(info[0], dict) else LOCK
    if name == LOCK:
        return "another server of the cluster is being restarted"
    return f'the key {LOCK} is held by the session "{shorten(str(name))}", which does not restart a server'


def _is_only_server(host: Host) -> bool:
    peers = _ask(host, "status/peers").value
    return isinstance(peers, list) and len(peers) == 1


def _stands_a_loss(host: Host) -> bool:
    health = _ask(host, "operator/autopilot/health")
    if health.is_refused:
        raise Failure("the cluster requires a token to report its health")
    tolerance = health.pick("FailureTolerance")
    return health.is_ok and health.pick("Healthy") is True and isinstance(tolerance, int) and tolerance > 0


def _wait_for(host: Host, reason: str, end: float, started: int) -> None:
    if time.monotonic() > end:
        raise Failure(reason)
    _note(host, f"consul waits to be restarted: {reason}; {APPLY} restarts it at once")
    time.sleep(1)
    if _last_start(host) != started:
        raise _RestartedError


def _restart(host: Host, *, is_server: bool) -> None:
    """Request the restart.

    A client that is asked to stop leaves its cluster, which ends the sessions and locks of its programs and takes its
    services out of DNS. One that is killed is back before the others count it as failed, and joins by its own record.
    """
    unit = host.built_in.consul_unit
    if is_server or unit != agent_config.PACKAGED_UNIT:
        done = run("systemctl", "--no-block", "try-restart", unit)
    else:
        run("systemctl", "kill", "--kill-who=main", "--signal=KILL", unit)
        done = run("systemctl", "--no-block", "restart", unit)
    if not done.is_ok:
        raise Failure(shorten(done.err))


def _wait_until_back(host: Host, *, is_server: bool) -> None:
    """Wait until the restarted agent is the one that answers; a server also until its cluster is healthy."""
    end = time.monotonic() + START_SECONDS
    while time.monotonic() < end:
        time.sleep(0.5)
        job = run("systemctl", "show", "--property=Job", "--value", host.built_in.consul_unit).out.strip()
        if job not in {"", "0"} or not _ask(host, "agent/self").is_ok:
            continue
        if not is_server or _ask(host, "operator/autopilot/health").is_ok:
            return


def _last_start(host: Host) -> int:
    """Return when Consul was last started with our files; 0 if it never was."""
    try:
        return os.stat(host.path(f"{RUN}/consul.started")).st_ctime_ns
    except OSError:
        return 0


def _note(host: Host, text: str) -> None:
    path = host.path(WAITING_RESTART)
    if not text:
        with contextlib.suppress(OSError):
            os.unlink(path)
        return
    with contextlib.suppress(OSError), open(path, "w", encoding="utf-8") as file:
        file.write(text + "\n")
