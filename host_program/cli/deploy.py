"""Answer one request of the deploy, which asks the host's own agent with the operator's rights.

The request is a JSON object on standard input, so that no list of processes shows its secrets: the "action", its
"arguments", the operator's "token" (empty: the host's management token, or else the agent's own), and a "key": a gossip
key or a join token. The answer is an object with a "state" and a "text", or with a "value"; it is empty if there is no
agent or no cluster.
"""

from __future__ import annotations

import json
import re
import socket
import sys
import time
from collections.abc import Callable
from typing import Any

from host_program import state
from host_program.consul import api
from host_program.consul.lock import Lock, RefusedError
from host_program.settings import Host
from host_program.system.files import read_text
from host_program.system.http import Address
from host_program.system.output import Failure, say, shorten

# The agent answers only after every member has answered.
KEYRING_SECONDS = 60.0
# A member that is busy answers some seconds too late, and Consul then counts it as missing.
KEYRING_TRIES = 4
INCOMPLETE = "nodes reported success"
# Consul's answer for an endpoint that the package blocks.
FORBIDDEN = 403
BLOCKED = "blocked by agent configuration"
# Consul sends its report on unhealthy servers with this status. Its rate limits use the same one, without JSON.
UNHEALTHY = 429
TOKEN = re.compile("[!-~]*")
# https://pkg.go.dev/github.com/hashicorp/serf/serf#MemberStatus
STATES = {1: "alive", 2: "is leaving the cluster", 3: "has left the cluster"}
FAILED = 4
# A member that leaves, or that no other can reach, counts as alive for a moment.
STAYING_SECONDS = 3.0
Reply = dict[str, Any]


class Agent:
    """The host's own agent, and the operator's secrets."""

    def __init__(self, host: Host, token: str, key: str) -> None:
        self.host = host
        self.own = api.read_token(host, "MANAGEMENT_TOKEN_FILE") or None
        self.token = token or self.own
        self.key = key

    def read(self, path: str) -> Any:
        """Return an answer that the host's own token may read; None if it may not, or if the agent does not answer."""
        answer = api.ask(self.host, path, token=self.own)
        return answer.value if answer.is_ok or answer.status == UNHEALTHY else None

    def lock(self, key: str = "", session: str = "") -> Lock:
        """Return a lock with the operator's rights."""
        return Lock(self.host, key, token=self.token, session=session)


def main(host: Host, arguments: list[str]) -> int:
    """Read the request, and print the answer."""
    del arguments
    try:
        request = json.load(sys.stdin)
        action, given = ACTIONS[request["action"]], request.get("arguments", [])
    except (ValueError, KeyError, TypeError):
        raise Failure(
            f"deploy takes JSON on standard input, with one of these actions: {', '.join(ACTIONS)}", 3
        ) from None
    say(json.dumps(answer(Agent(host, request.get("token", ""), request.get("key", "")), action, given)))
    return 0


def answer(agent: Agent, action: Callable[..., Reply], arguments: list[str]) -> Reply:
    """Return the answer of an action, or its refusal."""
    if not TOKEN.fullmatch(agent.token or ""):
        return _reply("refused", "CONSUL_HTTP_TOKEN contains a character that a token cannot have")
    try:
        return action(agent, *arguments)
    except RefusedError as error:
        status = "" if error.status == api.OK else f" {error.status}"
        return _reply("refused", shorten(error.text) + status if error.status else "the agent does not answer")


def _reply(word: str, text: str = "") -> Reply:
    return {"state": word, "text": text}


def read_api(agent: Agent, path: str) -> Reply:
    """Return an answer of the API."""
    value = agent.read(path)
    return {} if value is None else {"value": value}


def acquire(agent: Agent, key: str, name: str, seconds: str, who: str, session: str = "") -> Reply:
    """Acquire the key, or renew the session that holds it; else leave no session.

    The state is "held" with the session, "taken" with the deploy that holds it, or "foreign" for another program.
    """
    leader = agent.read("status/leader")
    if not leader and not session:
        return {}
    lock = agent.lock(key, session)
    try:
        # No restart of another agent ends a session on the leader's node.
        if lock.acquire(name, int(seconds), who, node=_node_of(agent, str(leader or ""))):
            return _reply("held", lock.session)
    except RefusedError:
        # A session that was renewed in vain may still hold the key.
        if lock.session != session:
            lock.release()
        raise
    holder = lock.holder()
    lock.release()
    if holder is None:
        return _reply("foreign", "session")
    # Containers may write keys, so this recognizes a mistake. A program that means to deceive can use a deploy's name.
    if holder.name == name and _is_of_deploy(holder.value):
        return _reply("taken", shorten(holder.value))
    return _reply("foreign", f'session "{shorten(holder.name)}" of node {shorten(holder.node)}')


def forget(agent: Agent, key: str, name: str, value: str) -> Reply:
    """End the lock of a deploy that has died, as long as nobody else has taken it since."""
    holder = agent.lock(key).holder()
    if holder is None or (holder.value, holder.name) != (value, name):
        return {}
    agent.lock(key, holder.session).release()
    return _reply("forgotten")


def _is_of_deploy(value: str) -> bool:
    """Return whether a deploy wrote the value of the key."""
    try:
        holder = json.loads(value)
    except ValueError:
        return False
    return isinstance(holder, dict) and all(isinstance(holder.get(each), str) for each in ("who", "since", "action"))


def _node_of(agent: Agent, leader: str) -> str:
    """Return the leader's node; empty if the catalogue does not list it."""
    address = leader.rpartition(":")[0].strip("[]")
    servers = agent.read("catalog/service/consul") if address else None
    return next(
        (str(each["Node"]) for each in servers or () if each.get("Address") == address and each.get("Node")), ""
    )


def membership(agent: Agent) -> Reply:
    """Return "alone" if the agent knows neither a leader nor another member, else "member"."""
    leader, members = agent.read("status/leader"), agent.read("agent/members")
    if not isinstance(members, list):
        return {}
    return _reply("alone" if leader == "" and len(members) == 1 else "member")


def describe(agent: Agent) -> Reply:
    """Return who the agent is, and whether it knows a leader."""
    itself = api.ask(agent.host, "agent/self")
    if not itself.is_ok:
        return {}
    value = {
        "node": itself.text("Member", "Name"),
        "address": itself.text("Member", "Addr"),
        "datacenter": itself.text("Config", "Datacenter"),
        "role": "server" if itself.pick("Config", "Server") else "client",
        "consul": itself.text("Config", "Version"),
        "joined": bool(agent.read("status/leader")),
    }
    return {"value": value}


def wait_for_members(agent: Agent, seconds: str, *nodes: str) -> Reply:
    """Return how this agent sees each NODE@ADDRESS, once all of them are alive and stay so, or the time is over."""
    end = time.monotonic() + float(seconds)
    since = 0.0
    while True:
        members = agent.read("agent/members")
        if not members or not agent.read("status/leader"):
            return {}
        states = {node: state_of(members, *node.rsplit("@", 1)) for node in nodes}
        now = time.monotonic()
        is_alive = set(states.values()) == {"alive"}
        since = (since or now) if is_alive else 0.0
        if now >= end or (is_alive and now - since >= STAYING_SECONDS):
            return {"value": {node.rsplit("@", 1)[0]: seen for node, seen in states.items()}}
        time.sleep(1)


def state_of(members: list[dict[str, Any]], name: str, address: str) -> str:
    """Return "alive" for a member that the others reach, else what is wrong with it."""
    member = next((each for each in members if each.get("Name") == name), None)
    if member is None:
        return "is not a member of the cluster"
    if member.get("Addr") != address:
        moved = f"or the others do not know it at its new address {address}"
        return f"has the same node name as another member, {member.get('Addr')}, {moved}"
    status, where = int(member.get("Status") or 0), f"at {address}:{member.get('Port')}, which it gives to the others"
    seen = STATES.get(status, "is in an unknown state")
    if seen == "alive":
        try:
            # Members speak to each other at this port, by UDP and TCP.
            socket.create_connection((address, int(member.get("Port") or 0)), timeout=3).close()
        except OSError as error:
            return f"cannot be reached {where}: {error}"
    return f"does not answer {where}" if status == FAILED else seen


def compare_gossip(agent: Agent, target: str) -> Reply:
    """Return how the agent's gossip compares with the inventory's key, which may be empty.

    The result is ``same``, ``other``, ``open`` or ``closed``, and nothing without a cluster. ``target`` is the file to
    which a deploy writes a key. With encrypt_verify_incoming off, an agent also accepts unencrypted messages, which is
    Consul's way to change: https://developer.hashicorp.com/consul/docs/secure/encryption/gossip/existing
    """
    if not agent.read("status/leader"):
        return {}
    itself = api.ask(agent.host, "agent/self")
    hears_all = itself.pick("DebugConfig", "StaticRuntimeConfig", "EncryptVerifyIncoming") is False
    own = own_key(agent.host)
    if agent.key == own:
        return _reply("same")
    if not agent.key:
        is_foreign = agent.host.values["GOSSIP_KEY_FILE"] != target
        return _reply("same" if is_foreign or hears_all else "closed")
    if own or str(itself.pick("Stats", "serf_lan", "encrypted")).lower() == "true":
        return _reply("other")
    return _reply("same" if hears_all else "open")


def own_key(host: Host) -> str:
    """Return the key that was rendered for the agent; empty if there is none."""
    for layer in (state.CONSUL_ABOVE, state.CONSUL_BELOW):
        try:
            own = json.loads(read_text(host.path(f"{layer}/encrypt.json")))["encrypt"]
        except (ValueError, KeyError, TypeError):
            continue
        if isinstance(own, str):
            return own
    return ""


def change_gossip(agent: Agent) -> Reply:
    """Install the key on every member of the cluster, and then make all members send with it.

    Repeating this is harmless, because a keyring accepts a key that it already has.
    """
    try:
        _send_key(agent)
    except RefusedError as error:
        if error.status != FORBIDDEN or BLOCKED not in error.text:
            raise
        # The agent for root is a member itself, so the same one must receive the key and then use it.
        try:
            from host_program.consul import admin_agent  # noqa: PLC0415 - it would slow down every other action

            with admin_agent.running(agent.host) as second:
                _send_key(agent, at=second.place)
        except Failure as failure:
            raise RefusedError(FORBIDDEN, str(failure)) from None
    return _reply("changed")


def _send_key(agent: Agent, *, at: Address | None = None) -> None:
    """Install the gossip key on every member (POST), and make all of them send with it (PUT)."""
    content = api.Secret(json.dumps({"Key": agent.key}).encode())
    options: dict[str, Any] = {"token": agent.token, "content": content, "seconds": KEYRING_SECONDS, "at": at}
    for method in ("POST", "PUT"):
        for _ in range(KEYRING_TRIES):
            status, body = api.fetch(agent.host, "operator/keyring", method=method, **options)
            if INCOMPLETE.encode() not in body:
                break
        if status != api.OK:
            raise RefusedError(status, body.decode(errors="replace"))


def hand_over(agent: Agent) -> Reply:
    """Let another server lead if this one does; where that is refused, the others elect one when this one stops."""
    if api.ask(agent.host, "agent/self").text("Stats", "consul", "leader") != "true":
        return {}
    status, _ = api.fetch(agent.host, "operator/raft/transfer-leader", method="POST", token=agent.token, seconds=10.0)
    return {"value": status}


def revoke(agent: Agent) -> Reply:
    """Revoke the join token that is the request's key; a token does not contain its ID."""
    from host_program.cluster import invitations, join_token  # noqa: PLC0415 - it would slow down every other action

    secret = join_token.parse(agent.key.encode()).secret
    invitations.revoke(agent.host, api.ask(agent.host, "acl/token/self", token=secret).text("AccessorID"))
    return _reply("revoked")


def why_outdated(agent: Agent) -> Reply:
    """Return why `apply` would restart the agent although no setting has changed."""
    from host_program.consul.restarting import outdated  # noqa: PLC0415 - it would slow down every other action

    return {"value": outdated.reasons(agent.host)}


ACTIONS: dict[str, Callable[..., Reply]] = {
    "api": read_api,
    "lock": acquire,
    "renew": acquire,
    "forget": forget,
    # This one answers with the HTTP status.
    "destroy": lambda agent, session: {"value": agent.lock(session=session).release()},
    "membership": membership,
    "itself": describe,
    "seen": wait_for_members,
    "gossip-look": compare_gossip,
    "gossip-change": change_gossip,
    "hand-over": hand_over,
    "revoke": revoke,
    "outdated": why_outdated,
}
