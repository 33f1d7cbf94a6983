"""Bring a client back once a leader is reachable, sooner than Consul's back-offs do; the watch has noted the outage.

An agent that has not found its servers by itself is asked to join one. Either way it then bypasses its cache for a
while. If the endpoint for joining is blocked or does not help, the agent is restarted: it waits up to 12 minutes
between requests for a certificate, and never resolves RETRY_JOIN again after it has joined.
"""

from __future__ import annotations

import json
import random
import secrets
import time

from host_program import restarts, state
from host_program.cluster import peers, store
from host_program.consul import access, account, api
from host_program.consul.config import effective
from host_program.consul.config.effective import Effective
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.outage import cache, lookout, servers
from host_program.consul.rendering import autojoin
from host_program.consul.restarting import restart_checks
from host_program.settings import APPLY, Host, load_host, membership
from host_program.system import changes, process, systemd
from host_program.system.files import write_private
from host_program.system.output import Failure, say, warn
from host_program.system.process import timeout_factor

PAUSE = 2.0
# Once a leader is reachable, the agent is asked this often until it has a server, because its cache is stale till then.
_POLL_SECONDS = 0.25
# The pause before a step that is due at once.
_MOMENT = 0.01
# While no server has a leader, the agent is asked only after so many probes, because it logs each request that fails.
PROBES = 4
# After a restart that has not helped, the cause is one that an administrator has to remove.
LONG_PAUSE = 8.0
# The agent gets a random time within these seconds to find the leader itself, which also spreads a fleet's restarts.
GRACE = (3.0, 8.0)
# An agent this young is still starting, and has nothing stale in its cache. If the servers were not seen to be gone,
# the host may just be slow.
START_SECONDS, SLOW_START_SECONDS = 10.0, 60.0
# Before the signal, the unit's own steps take up to 15 s.
STOP_POLLS = 30
# As often as Consul's own retry_join.
CLOUD_SECONDS = 30.0
# The watch starts the unit again while the outage is noted, after an upgrade with the new program.
RUN_SECONDS = 600.0
# The content of state.CONSUL_OUTAGE after the one restart that each return of a leader gets.
ATTEMPTED = "attempted\n"
# Servers whose answers are unknown for this long may have a leader. They get one restart, which is noted differently,
# so that a leader that is recognised later still gets its own.
UNKNOWN_SECONDS = 60.0
GUESSED = "guessed\n"
JOIN_ENDPOINT = "agent/join"
RECOVERY_KEY = "acl.tokens.agent_recovery"
# An agent that needs longer still has a server, and waits for that connection.
JOIN_SECONDS = 1.0
# Nothing reports the end of a reload, so the request is repeated until the agent knows the token.
RELOAD_POLLS, RELOAD_POLL_SECONDS = 30, 0.1


def run(host: Host) -> None:
    """Stay until the client has a leader, if an outage is noted; end a bypass of the cache that is over."""
    if not (state.CONSUL_OUTAGE.exists(host) or cache.has_caught_up(host)):
        return
    store.require_root(host, "upkeep")
    search, end = Search(), time.monotonic() + RUN_SECONDS
    while (pause := search.step(load_host(host.root))) and (search.due or time.monotonic() < end):
        systemd.report_ready()
        time.sleep(pause)


class Search:
    """The search for a leader. ``due`` is the time of the restart, while the agent lacks one that is reachable."""

    def __init__(self) -> None:
        self.due = 0.0
        self._was_gone = False
        self._unknown_since = 0.0
        # The checksum of files with which Consul could not start.
        self._refused = ""
        self._cloud: list[str] = []
        self._cloud_due = 0.0
        self._probe_pause = PAUSE
        self._has_tried_join = False

    def step(self, host: Host) -> float:
        """Do what is due, and return the seconds until the next step; 0 after the last one."""
        name = host.built_in.consul_unit
        unit = systemd.show(name).get(name, systemd.Unit(name))
        if not unit.is_live:
            self.due = 0.0
            return 0 if unit.active in {"inactive", "failed"} else PAUSE
        config = effective.read(host)
        if not state.CONSUL_OUTAGE.exists(host) or not lookout.is_watched(host) or config.get("server"):
            cache.resume(host)
            state.CONSUL_OUTAGE.remove(host)
            return 0
        leader = lookout.leader(host)
        age = time.monotonic() - (unit.since if unit.is_running else unit.changed) / 1_000_000
        if leader:
            if cache.is_bypassed(host) or (config.get(cache.KEY) and age > START_SECONDS):
                cache.bypass(host, account.reading_group(config.theirs.unit.file))
            state.CONSUL_OUTAGE.remove(host)
            return 0
        cache.resume(host)
        systemd.report_ready()
        if leader is not None:
            self._unknown_since = 0.0
        found = self._find(host, config) if leader is None else None
        if not found or age < (START_SECONDS if self._was_gone else SLOW_START_SECONDS):
            self.due = 0.0
            return self._probe_pause if leader is None and not found else PAUSE
        if found.leading and not self._has_tried_join:
            self._has_tried_join = True
            _join(host, config, found.leading)
        pause = self._restart_when_due(host, config, found)
        return _wait_for_server(host, pause) if self.due else pause

    def _find(self, host: Host, config: Effective) -> servers.Survey | None:
        """Return the servers that have a leader, or may have one; None if there is none for some seconds."""
        for number in range(PROBES):
            time.sleep(self._probe_pause if number else 0)
            begin = time.monotonic()
            found, now = servers.survey(host, config, self._cloud), time.monotonic()
            self._probe_pause = _pause_after_probe(now - begin)
            self._unknown_since = (self._unknown_since or now) if found.unknown else 0.0
            if found.leading or (found.unknown and now - self._unknown_since >= UNKNOWN_SECONDS):
                return found
            self._was_gone, self._has_tried_join, self.due = True, False, 0.0
        if not self._unknown_since:
            _note(host, "")
        if time.monotonic() >= self._cloud_due:
            self._cloud = autojoin.ask_again(host, servers.entries(host, config))
            self._cloud_due = time.monotonic() + CLOUD_SECONDS
        return None

    def _restart_when_due(self, host: Host, config: Effective, found: servers.Survey) -> float:
        files, now = restarts.fingerprint(host, restarts.consul(host)), time.monotonic()
        spent = {ATTEMPTED} if found.leading else {ATTEMPTED, GUESSED}
        if state.CONSUL_OUTAGE.read(host) in spent or files == self._refused:
            return LONG_PAUSE
        self.due = self.due or now + random.uniform(*GRACE)  # noqa: S311 - it is no secret
        if now < self.due:
            return min(PAUSE, self.due - now)
        self.due = 0.0
        if not any(servers.accepts_gossip(host, config, each) for each in found.leading or found.unknown):
            return LONG_PAUSE
        try:
            _restart(host, config, found)
        except Failure as failure:
            self._refused = files
            warn(str(failure))
        return PAUSE


def _pause_after_probe(seconds: float) -> float:
    """Return the pause after a probe that took so long.

    One that could not connect is followed at once, so that the network's return is seen within the second after which
    the kernel repeats a SYN. A server that has held the request for want of a leader gets the complete pause.
    """
    return PAUSE if seconds > 2 * servers.CONNECT_SECONDS else max(PAUSE - seconds, _MOMENT)


def _join(host: Host, config: Effective, addresses: list[str]) -> None:
    """Let the agent join one of these servers, unless it has found one meanwhile."""
    address = random.choice(addresses)  # noqa: S311 - it spreads a fleet's joins
    if lookout.leader(host) is None and join_server(host, config, address):
        say(f"consul reached no server, and has joined {address} again")


def _wait_for_server(host: Host, seconds: float) -> float:
    """Wait at most so long until the agent has a server, and return the pause before the next step."""
    end = time.monotonic() + seconds
    while lookout.leader(host) is None and (left := end - time.monotonic()) > 0:
        time.sleep(min(_POLL_SECONDS, left))
    return _MOMENT


def _restart(host: Host, config: Effective, found: servers.Survey) -> None:
    """Restart the agent, unless it could not start again or has found a server meanwhile."""
    inputs = restarts.consul(host)
    # Only its own start validates the files of an agent in a container.
    if inputs.unit != PACKAGED_UNIT and restarts.is_stale(host, inputs):
        raise Failure(f"consul is not restarted, because its files have changed since its start; run: {APPLY}")
    restart_checks.require_safe(host, config.theirs)
    with store.exclusive(host, "upkeep") as current:
        if lookout.leader(current) is not None:
            return
        # The agent asks one server after the other for its certificate, and waits 10 s for each that is gone.
        if current.member:
            ordered = dict.fromkeys((*found.leading, *current.member.servers))
            store.replace(current, membership.SERVERS, peers.as_text(ordered))
        reason = f"although {found.leading[0]} answers and has a leader" if found.leading else f"and {found.doubt}"
        say(f"consul reaches no server, {reason}")
        _note(host, ATTEMPTED if found.leading else GUESSED)
        restarts.restart(current, inputs, is_forced=True).execute()
    _cut_stop_short(inputs.unit)


def _cut_stop_short(name: str) -> None:
    """Kill an agent that has shut down, but waits for DNS queries that hang in its cache for up to two minutes."""
    signalled = 0
    for _ in range(STOP_POLLS):
        time.sleep(0.5)
        unit = systemd.show(name).get(name, systemd.Unit(name))
        signalled += unit.sub == "stop-sigterm"
        if signalled > 1:
            process.run("systemctl", "kill", "--kill-who=main", "--signal=KILL", name)
        if signalled > 1 or not (unit.is_stopping or systemd.has_job(name)):
            return


def _note(host: Host, text: str) -> None:
    changes.execute(changes.write(host, "consul", state.CONSUL_OUTAGE, text.encode()))


def join_server(host: Host, config: Effective, address: str) -> bool:
    """Ask the agent to join the server at an address, and return whether it has.

    By itself it tries one lost member every 30 to 40 s. With ACLs the request needs a token which the agent verifies
    without a server, so it gets a random `agent_recovery` token for that:
    https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/acl
    """
    if f"/v1/{JOIN_ENDPOINT}/".startswith(tuple(config.config.texts(access.LIST))):
        return False
    their_token = config.theirs.text(RECOVERY_KEY)
    answer = _request_join(host, address, their_token)
    if their_token or not answer.is_refused:
        return answer.is_ok
    try:
        return _join_with_new_token(host, config, address)
    except OSError as error:
        warn(f"{state.RECOVERY_TOKEN} cannot be written: {error.strerror}")
        return False
    finally:
        # The agent keeps the token until its next reload, but no other program has it.
        state.RECOVERY_TOKEN.remove(host)


def _join_with_new_token(host: Host, config: Effective, address: str) -> bool:
    token = secrets.token_hex()
    content = json.dumps({"acl": {"tokens": {"agent_recovery": token}}}).encode()
    group = account.reading_group(config.theirs.unit.file)
    write_private(host.path(state.RECOVERY_TOKEN), content, group=group, folder=host.path(state.RUN))
    cache.reload(host)
    for _ in range(RELOAD_POLLS):
        time.sleep(RELOAD_POLL_SECONDS)
        answer = _request_join(host, address, token)
        if not answer.is_refused:
            return answer.is_ok
    return False


def _request_join(host: Host, address: str, token: str) -> api.Answer:
    seconds = JOIN_SECONDS * timeout_factor()
    return api.ask(host, f"{JOIN_ENDPOINT}/{address}", method="PUT", token=token, seconds=seconds)
