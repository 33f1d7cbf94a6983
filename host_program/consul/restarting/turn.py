"""Decide when an agent may be restarted: servers take turns under the cluster's lock, and the leader hands over first.

Autopilot goes on reporting a server as healthy for seconds after its stop. So a server counts only if its log has the
entry that acquired the lock, which no outdated report can show.
"""

from __future__ import annotations

import contextlib
import os
import time
from typing import Any

from host_program.consul import access, admin_agent, api, quorum, releases
from host_program.consul.api import Client
from host_program.consul.config.agent_config import AgentConfig
from host_program.consul.lock import Lock, RefusedError
from host_program.consul.restarting import outdated, restart_checks
from host_program.consul.secret_files import MANAGEMENT
from host_program.settings import Host
from host_program.system.output import Failure, shorten
from host_program.system.process import timeout_factor
from host_program.system.sockets import is_local

KEY = "consul-docker-host/restart"
# Consul ends the session of a process that was killed after twice this time.
SESSION_SECONDS = 30
ASK_SECONDS = 10.0
# An election with Consul's default timing ends within this time.
ELECTION_SECONDS = 20.0
# Without the lock, the servers take turns by the clock. Each stops in the first third of its slot.
SLOT_SECONDS = 9
# The smallest cluster that keeps its quorum without one server.
FEWEST = 3

ANOTHER = "another server of the cluster is being restarted"
CATCHING_UP = "the other servers are not all voters with the latest writes"
NO_LEADER = "the cluster has no leader"
BY_CLOCK = f"without the cluster's lock, servers take turns by the clock; under ACLs, the lock needs {MANAGEMENT}"


class NoRightsError(Failure):
    """The cluster refuses the lock or its health report to this host's token; the message has the remedy."""


class Turn:
    """One restart with the next ``config``. With ``is_attended`` an administrator has asked for it.

    An administrator's restart waits only while there is a quorum to keep, and needs no more servers than the quorum.
    """

    def __init__(self, host: Host, config: AgentConfig, *, is_attended: bool) -> None:
        self.host = host
        self.is_attended = is_attended
        self.lock = Lock(host, KEY, token=api.read_token(host, MANAGEMENT) or None)
        self._ask = Client(host, token=self.lock.token, seconds=ASK_SECONDS).ask
        self.agent = agent = self._ask("agent/self")
        is_server = agent.pick("Config", "Server") if agent.is_ok else restart_checks.may_be_server(host, config)
        self.is_server = bool(is_server)
        if self.is_server and not agent.status and not is_attended:
            raise Failure("its API does not answer, and it may be a server")
        is_judged = self.is_server and is_attended
        self._is_cut_off = is_judged and (cuts_off(agent, config) or outdated.other_address(host, agent))
        self._has_lock = not (is_attended and changes_acls(agent, config))
        self._needs_certificate = agent.pick("DebugConfig", "AutoEncryptTLS") or config.get("auto_encrypt.tls")
        self._peers: list[str] = []
        # Autopilot removes a server that is down, so the present peers may be fewer than the cluster is meant to have.
        self._fewest = min(config.number("bootstrap_expect", 0), FEWEST)
        self._leaderless_since: float | None = None
        self._has_handed_over = False

    def why_wait(self) -> str:
        """Return why the agent cannot be restarted now; empty if it can. Call it repeatedly: it renews the lock."""
        if self._is_cut_off or (self.is_attended and not self.is_server):
            return ""
        if not self.is_server:
            needs_server = self._needs_certificate and not self._leader()
            return f"{NO_LEADER}, which this client needs for its certificate" if needs_server else ""
        peers = self._ask("status/peers").value
        if isinstance(peers, list):
            self._peers = [str(each) for each in peers]
        elif not self.is_attended:
            return "its API does not answer"
        self._fewest = max(self._fewest, min(len(self._peers), FEWEST))
        own = self._own_address(self.agent)
        if own not in self._peers or len(self._peers) == 1:
            return ""
        if self.is_attended and self._fewest < FEWEST and not self._is_taken():
            return ""
        return self._why_peer_waits(own)

    def _why_peer_waits(self, own: str) -> str:
        size, others = max(len(self._peers), self._fewest), [each for each in self._peers if each != own]
        majority = size // 2 + 1
        needed = majority if self.is_attended else max(majority, size - 1)
        up, leader = [each for each in others if quorum.is_listening(each)], self._leader()
        if not leader:
            # Only the time that was observed counts: on a busy machine, one round of requests outlasts an election.
            if self._leaderless_since is None:
                self._leaderless_since = time.monotonic()
            is_recent = time.monotonic() - self._leaderless_since < ELECTION_SECONDS * timeout_factor()
            may_elect = is_recent and len(up) + 1 > len(self._peers) // 2
            return NO_LEADER if may_elect or not self.is_attended else ""
        self._leaderless_since = None
        if len(up) < needed:
            # The server that is down may need the lock to come back.
            self.release()
            down = shorten(", ".join(each for each in others if each not in up))
            lacking = f"the server {down} is down" if down else f"it has only {len(self._peers)} servers"
            return ANOTHER if self._is_taken() else f"the cluster cannot do without this server, because {lacking}"
        if self._has_lock and self.is_attended and self._is_outside_gossip(leader):
            self._has_lock = False
        if self._has_lock:
            try:
                return self._why_lock_waits(own, up, needed, is_leader=leader == own)
            except NoRightsError:
                if not self.is_attended:
                    raise
                self._has_lock = False
                self.release()
        slot, seconds = divmod(time.time(), SLOT_SECONDS)
        return (
            "" if sorted(self._peers)[int(slot) % len(self._peers)] == own and seconds < SLOT_SECONDS / 3 else BY_CLOCK
        )

    def _is_outside_gossip(self, leader: str) -> bool:
        """Return whether only Raft reaches this server, as with a former gossip key; it then cannot ask the leader."""
        alive = (each for each in self._ask("agent/members").entries if each.get("Status") == api.ALIVE)
        # ACLs may hide the leader from the list.
        return leader not in map(quorum.raft_address, alive) and self._ask("operator/autopilot/health").value is None

    def _why_lock_waits(self, own: str, up: list[str], needed: int, *, is_leader: bool) -> str:
        voters = [each for each in self._voters() if each["Address"] in up]
        if len(voters) < needed:
            self.release()
            return ANOTHER if self._is_taken() else CATCHING_UP
        # A session ends with its node, and autopilot removes the node of a server whose restart takes long.
        if reason := self._why_not_locked(node=str(voters[0]["Name"])):
            return reason
        if len(self._caught_up(voters)) < needed:
            return CATCHING_UP
        if is_leader and not self._has_handed_over:
            self._has_handed_over = True
            hand_over(self.host, self.agent, self.lock.token)
            return self._why_peer_waits(own)
        return ""

    def _why_not_locked(self, *, node: str) -> str:
        try:
            if self._acquire("restarts", node=node):
                return ""
        except RefusedError as error:
            if error.status in api.REFUSED:
                raise NoRightsError(restart_checks.NO_RIGHTS) from None
            return f"the cluster does not grant the lock {KEY} (HTTP {error.status})"
        holder = self.lock.holder()
        if holder is None or holder.name == KEY:
            return ANOTHER
        return f'the key {KEY} is held by the session "{shorten(holder.name)}", which does not restart a server'

    def is_back(self) -> bool:
        """Return whether the restarted agent answers; if it holds the lock, as a voter with the latest writes."""
        agent = self._ask("agent/self")
        # With ACLs, an agent refuses every token until it reaches a leader, and could not release the lock either.
        if self.lock.session and not agent.is_ok:
            return False
        if not (self.lock.session and agent.pick("Config", "Server")):
            return bool(agent.status)
        with contextlib.suppress(RefusedError, NoRightsError):
            self._acquire("is back")
            return self._own_address(agent) in self._caught_up(self._voters())
        return False

    def release(self) -> None:
        """Give the lock back."""
        if self.lock.release() == api.OK:
            self.lock.session = ""

    def _acquire(self, step: str, *, node: str = "") -> bool:
        return self.lock.acquire(KEY, SESSION_SECONDS, f"{os.uname().nodename} {step}", node=node)

    def _is_taken(self) -> bool:
        holder = self.lock.holder() if self._leader() else None
        return holder is not None and holder.name == KEY

    def _voters(self) -> list[Any]:
        health = self._ask("operator/autopilot/health")
        if health.is_refused:
            raise NoRightsError(restart_checks.NO_RIGHTS)
        return [each for each in health.pick("Servers") or () if each["Voter"] and each["SerfStatus"] == "alive"]

    def _caught_up(self, voters: list[Any]) -> list[str]:
        """Return the addresses of the voters whose log has the last write of the lock's key."""
        entries = self._ask(f"kv/{KEY}").entries
        return [each["Address"] for each in voters if entries and each["LastIndex"] >= entries[0]["ModifyIndex"]]

    def _own_address(self, agent: api.Answer) -> str:
        if agent.pick("Member"):
            return quorum.raft_address(agent.pick("Member"))
        return next((each for each in self._peers if is_local(each.rpartition(":")[0].strip("[]"))), "")

    def _leader(self) -> str:
        return self._ask("status/leader").text()


def hand_over(host: Host, agent: api.Answer, token: str | None) -> None:
    """Let another server lead; if that fails, the others elect one after this one's stop."""
    if not releases.has(agent.text("Config", "Version"), releases.TRANSFER_LEADER):
        return
    client = Client(host, token=token, seconds=ASK_SECONDS)
    if not releases.TRANSFER_LEADER.startswith(tuple(access.running_list(agent) or ())):
        client.transfer_leader()
        return
    with contextlib.suppress(Failure, OSError), admin_agent.running(host) as second:
        client._replace(place=second.place).transfer_leader()


def cuts_off(agent: api.Answer, config: AgentConfig) -> bool:
    """Return whether the restart switches gossip encryption or TLS on or off, so that the others must follow first."""
    if not agent.is_ok or config.faults:
        return False
    # A keyring file keeps gossip encrypted without the setting.
    starts_gossip = bool(config.get("encrypt")) and agent.text("Stats", "serf_lan", "encrypted") == "false"
    has_tls = agent.pick("DebugConfig", "TLS", "InternalRPC", "VerifyIncoming")
    wants_tls = bool(config.get("tls.internal_rpc.verify_incoming", config.get("tls.defaults.verify_incoming")))
    return starts_gossip or (has_tls is not None and has_tls != wants_tls)


def changes_acls(agent: api.Answer, config: AgentConfig) -> bool:
    """Return whether ACLs begin, or begin to deny, with the restart; the server could not release the lock then."""
    if not agent.is_ok or not config.get(access.ENABLED):
        return False
    # What is unknown may change.
    may_allow = agent.text("DebugConfig", "ACLResolverSettings", "ACLDefaultPolicy") != "deny"
    return agent.pick("DebugConfig", "ACLsEnabled") is not True or (may_allow and config.get(access.POLICY) == "deny")
