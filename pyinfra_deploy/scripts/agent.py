"""agent.py COMMAND [ARGUMENT]...: asks the host's own agent with the operator's rights; python.sh runs it.

The token is the first line of standard input, and a gossip key the second, so no list of processes shows either.
Without a token the agent's own is used.

    api PATH                    print the agent's answer as JSON; nothing without an answer
    lock KEY NAME SECONDS WHO   acquire the key with a session of that name and life;
                                print "held SESSION", "taken HOLDER" (a deploy), "foreign SESSION" (another program) or
                                "refused ANSWER", nothing without a cluster
    renew KEY NAME SECONDS WHO SESSION
                                renew the session, or acquire the key with a new one if it has ended; print as "lock"
    forget KEY NAME VALUE       end the session that holds the key, if a deploy wrote this value; print "forgotten"
    extend SESSION              renew only the session; print the HTTP status of the answer
    destroy SESSION             print the HTTP status of the answer
    membership                  print "alone" if the agent knows neither a leader nor another member, else "member"
    itself                      print node, address, datacenter, role and Consul's version as JSON, and whether the
                                agent knows a leader; nothing without an answer
    seen SECONDS NODE@ADDRESS...
                                wait at most so long until all these members are alive as this agent sees them, and stay
                                so; print "NODE alive" or "NODE REASON" for each, nothing without a cluster
    gossip-look TARGET          print how the agent's gossip compares with the key (see look_at_gossip)
    gossip-change               make every member use the key; print "changed" or "refused ANSWER"
"""

from __future__ import annotations

import base64
import json
import os
import re
import socket
import sys
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import quote

ROOT = os.environ.get("CONSUL_DOCKER_HOST_ROOT", "")
sys.path.insert(0, f"{ROOT}/usr/lib/consul-docker-host")
try:
    from host_program.agent_api import OK, Secret, ask, fetch
    from host_program.files import read_text
    from host_program.output import Failure, say, shorten
    from host_program.settings import RUN, Host, load_host
except Exception as error:  # also a truncated module, or one that this Python cannot parse
    print("unusable the modules of the package cannot be imported:", " ".join(str(error).split()))
    sys.exit(0)

SECONDS = 10.0
# The agent answers only after every member has answered.
KEYRING_SECONDS = 60.0
# A member that is busy answers some seconds too late, and Consul then counts it as missing.
KEYRING_TRIES = 4
INCOMPLETE = "nodes reported success"
# Consul's answer for an endpoint that the package blocks.
FORBIDDEN = 403
NOT_FOUND = 404
BLOCKED = "blocked by agent configuration"
TOKEN = re.compile("[!-~]*")
# https://pkg.go.dev/github.com/hashicorp/serf/serf#MemberStatus
STATES = {1: "alive", 2: "is leaving the cluster", 3: "has left the cluster"}
FAILED = 4
# A member that leaves, or that no other can reach, counts as alive for a moment.
STAYING_SECONDS = 3.0
SESSION = re.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Agent:
    """The host's own agent, asked with the operator's token, or with its own if there is none."""

    def __init__(self, host: Host, token: str) -> None:
        self.host = host
        self.token = token or None

    def send(
        self, method: str, path: str, content: str | Secret = "", *, seconds: float = SECONDS, at: str | None = None
    ) -> tuple[int, str]:
        """Return the HTTP status and the text of the answer."""
        sent = content if isinstance(content, Secret) else content.encode()
        status, body = fetch(self.host, path, method=method, token=self.token, content=sent, seconds=seconds, at=at)
        return status, body.decode(errors="replace")

    def read(self, path: str) -> Any:
        """Return an answer that the agent's own token may read; None if it may not, or if the agent does not answer."""
        answer = ask(self.host, path)
        return answer.value if answer.is_ok else None


def refuse(answer: tuple[int, str]) -> None:
    """Print a refusal on one line."""
    status, text = answer
    say(f"refused {shorten(text)} {status}" if status else "refused the agent does not answer")


def print_answer(agent: Agent, path: str) -> None:
    """Print an answer as JSON."""
    value = agent.read(path)
    if value is not None:
        say(json.dumps(value))


def acquire_lock(agent: Agent, key: str, name: str, seconds: str, who: str) -> None:
    """Acquire the key with a session on the leader's node, so that no restart of an agent ends it."""
    leader = agent.read("status/leader")
    if not isinstance(leader, str) or not leader:
        return
    session = {"Name": name, "TTL": f"{seconds}s", "LockDelay": "0s", "Behavior": "delete", "NodeChecks": []}
    answer = agent.send("PUT", "session/create", json.dumps({**session, **node_of(agent, leader)}))
    if answer[0] != OK:
        refuse(answer)
        return
    identity = session_id(answer[1])
    if not identity:
        say("refused the ID of the session is not a UUID")
        return
    hold_key(agent, key, name, who, identity)


def hold_key(agent: Agent, key: str, name: str, who: str, identity: str) -> None:
    """Acquire the key with a session, which changes nothing if the session holds it; else destroy the session."""
    status, text = answer = agent.send("PUT", f"kv/{quote(key)}?acquire={identity}", who)
    if (status, text.strip()) == (OK, "true"):
        say(f"held {identity}")
        return
    if (status, text.strip()) == (OK, "false"):
        say(holder_of(agent, key, name))
    else:
        refuse(answer)
    agent.send("PUT", f"session/destroy/{identity}")


def renew_lock(agent: Agent, key: str, name: str, seconds: str, who: str, session: str) -> None:
    """Renew the session that holds the key, or acquire the key with a new one.

    A session ends with its node, and autopilot removes the node of a server whose restart takes longer than some ten
    seconds: https://developer.hashicorp.com/consul/docs/manage/scale/autopilot#dead-server-cleanup
    """
    answer = agent.send("PUT", f"session/renew/{quote(session, safe='')}")
    if answer[0] == NOT_FOUND:
        acquire_lock(agent, key, name, seconds, who)
    elif answer[0] == OK:
        hold_key(agent, key, name, who, session)
    else:
        refuse(answer)


def forget_lock(agent: Agent, key: str, name: str, value: str) -> None:
    """End the lock of a deploy that has died, as long as nobody else has taken it since."""
    entry, session = entry_of(agent, key)
    if (entry, session.get("Name")) == (value, name):
        agent.send("PUT", f"session/destroy/{quote(str(session['ID']), safe='')}")
        say("forgotten")


def entry_of(agent: Agent, key: str) -> tuple[str, dict[str, Any]]:
    """Return the value of the key and the session that holds it; an empty text and no session if that is unknown."""
    try:
        (entry,) = json.loads(agent.send("GET", f"kv/{quote(key)}")[1])
        value = base64.b64decode(entry["Value"] or "").decode(errors="replace")
        (session,) = json.loads(agent.send("GET", f"session/info/{quote(str(entry['Session']), safe='')}")[1])
    except (ValueError, KeyError, TypeError):
        return "", {}
    return value, session if isinstance(session, dict) else {}


def holder_of(agent: Agent, key: str, name: str) -> str:
    """Return "taken HOLDER" if a deploy holds the key, or "foreign SESSION" if another program does.

    Containers may write keys, so this recognizes a mistake. A program that means to deceive can use a deploy's name.
    """
    value, session = entry_of(agent, key)
    if not session:
        return "foreign session"
    title, node = str(session.get("Name")), str(session.get("Node"))
    if title == name and is_of_deploy(value):
        return f"taken {shorten(value)}"
    return f'foreign session "{shorten(title)}" of node {shorten(node)}'


def is_of_deploy(value: str) -> bool:
    """Return whether a deploy wrote the value of the key."""
    try:
        holder = json.loads(value)
    except ValueError:
        return False
    return isinstance(holder, dict) and all(isinstance(holder.get(each), str) for each in ("who", "since", "action"))


def session_id(answer: str) -> str:
    """Return the ID of a new session; empty if it is not a UUID."""
    try:
        identity = json.loads(answer)["ID"]
    except (ValueError, KeyError, TypeError):
        return ""
    return identity if isinstance(identity, str) and SESSION.fullmatch(identity) else ""


def node_of(agent: Agent, leader: str) -> dict[str, str]:
    """Return the leader's node as a part of a session; empty if the catalogue does not list it."""
    address = leader.rpartition(":")[0].strip("[]")
    for service in agent.read("catalog/service/consul") or ():
        if service.get("Address") == address and service.get("Node"):
            return {"Node": service["Node"]}
    return {}


def extend_session(agent: Agent, session: str) -> None:
    """Renew a session, and print the HTTP status of the answer."""
    say(str(agent.send("PUT", f"session/renew/{quote(session, safe='')}")[0]))


def destroy_session(agent: Agent, session: str) -> None:
    """Destroy a session, and print the HTTP status of the answer."""
    say(str(agent.send("PUT", f"session/destroy/{quote(session, safe='')}")[0]))


def look_at_members(agent: Agent) -> None:
    """Print whether the agent is alone; nothing if it does not answer."""
    leader, members = agent.read("status/leader"), agent.read("agent/members")
    if isinstance(members, list):
        say("alone" if leader == "" and len(members) == 1 else "member")


def describe(agent: Agent) -> None:
    """Print who the agent is."""
    itself = ask(agent.host, "agent/self")
    if itself.is_ok:
        say(
            json.dumps(
                {
                    "node": itself.text("Member", "Name"),
                    "address": itself.text("Member", "Addr"),
                    "datacenter": itself.text("Config", "Datacenter"),
                    "role": "server" if itself.pick("Config", "Server") else "client",
                    "consul": itself.text("Config", "Version"),
                    "joined": bool(agent.read("status/leader")),
                }
            )
        )


def look_for_members(agent: Agent, seconds: str, *nodes: str) -> None:
    """Print how this agent sees other members, once all of them are alive and stay so, or the time is over."""
    end = time.monotonic() + float(seconds)
    since = 0.0
    while True:
        members = agent.read("agent/members")
        if not members or not agent.read("status/leader"):
            return
        states = {node: state_of(members, *node.rsplit("@", 1)) for node in nodes}
        now = time.monotonic()
        is_alive = set(states.values()) == {"alive"}
        since = (since or now) if is_alive else 0.0
        if now >= end or (is_alive and now - since >= STAYING_SECONDS):
            break
        time.sleep(1)
    for node, state in states.items():
        say(f"{node.rsplit('@', 1)[0]} {state}")


def state_of(members: list[dict[str, Any]], name: str, address: str) -> str:
    """Return "alive" for a member that the others reach, else what is wrong with it."""
    member = next((each for each in members if each.get("Name") == name), None)
    if member is None:
        return "is not a member of the cluster"
    if member.get("Addr") != address:
        return f"has the same node name as another member, {member.get('Addr')}"
    status, place = int(member.get("Status") or 0), f"at {address}:{member.get('Port')}, which it gives to the others"
    state = STATES.get(status, "is in an unknown state")
    if state == "alive":
        try:
            # Members speak to each other at this port, by UDP and TCP.
            socket.create_connection((address, int(member.get("Port") or 0)), timeout=3).close()
        except OSError as error:
            return f"cannot be reached {place}: {error}"
    return f"does not answer {place}" if status == FAILED else state


def look_at_gossip(agent: Agent, key: str, target: str) -> None:
    """Print how the agent's gossip compares with ``key``, the inventory's key, which may be empty.

    The result is ``same``, ``other``, ``open`` or ``closed``, and nothing without a cluster. ``target`` is the file to
    which a deploy writes a key. With encrypt_verify_incoming off, an agent also accepts unencrypted messages, which is
    Consul's way to change: https://developer.hashicorp.com/consul/docs/secure/encryption/gossip/existing
    """
    if not agent.read("status/leader"):
        return
    itself = ask(agent.host, "agent/self")
    hears_all = itself.pick("DebugConfig", "EncryptVerifyIncoming") is False
    own = own_key(agent.host)
    if key == own:
        say("same")
    elif not key:
        is_foreign = agent.host.values["GOSSIP_KEY_FILE"] != target
        say("same" if is_foreign or hears_all else "closed")
    elif own or str(itself.pick("Stats", "serf_lan", "encrypted")).lower() == "true":
        say("other")
    else:
        say("same" if hears_all else "open")


def own_key(host: Host) -> str:
    """Return the key that was rendered for the agent; empty if there is none."""
    for layer in ("consul.d", "base.d"):
        try:
            own = json.loads(read_text(host.path(f"{RUN}/{layer}/encrypt.json")))["encrypt"]
        except (ValueError, KeyError, TypeError):
            continue
        if isinstance(own, str):
            return own
    return ""


def change_gossip(agent: Agent, key: str) -> None:
    """Install the key on every member of the cluster, and then make all members send with it.

    Repeating this is harmless, because a keyring accepts a key that it already has.
    """
    answer = send_key(agent, key)
    if answer[0] == FORBIDDEN and BLOCKED in answer[1]:
        # Containers could ask this agent as well. A package that blocks the endpoint has an agent that answers only
        # root. It is a member itself, so the same one must receive the key and then use it.
        from host_program import root_agent  # noqa: PLC0415

        try:
            with root_agent.running(agent.host) as second:
                answer = send_key(agent, key, at=second.socket)
        except Failure as failure:
            answer = (FORBIDDEN, str(failure))
    if answer[0] == OK:
        say("changed")
    else:
        refuse(answer)


def send_key(agent: Agent, key: str, *, at: str | None = None) -> tuple[int, str]:
    """Install a gossip key on every member (POST), make all of them send with it (PUT), and return the last answer."""
    answer = (0, "")
    for method in ("POST", "PUT"):
        content = Secret(json.dumps({"Key": key}).encode())
        for _ in range(KEYRING_TRIES):
            answer = agent.send(method, "operator/keyring", content, seconds=KEYRING_SECONDS, at=at)
            if INCOMPLETE not in answer[1]:
                break
        if answer[0] != OK:
            break
    return answer


def main(command: str, *arguments: str) -> None:
    """Run one command."""
    # Standard input may stay open, so a line is read only for commands that send one.
    token = "" if command in {"api", "membership", "itself", "seen"} else sys.stdin.readline().strip()
    key = sys.stdin.readline().strip() if command in {"gossip-look", "gossip-change"} else ""
    if not TOKEN.fullmatch(token):
        say("refused CONSUL_HTTP_TOKEN contains a character that a token cannot have")
        return
    try:
        agent = Agent(load_host(ROOT), token)
    except Failure as failure:
        say(f"unusable {failure}")
        return
    if command == "gossip-look":
        look_at_gossip(agent, key, *arguments)
    elif command == "gossip-change":
        change_gossip(agent, key)
    else:
        COMMANDS[command](agent, *arguments)


COMMANDS: dict[str, Callable[..., None]] = {
    "api": print_answer,
    "lock": acquire_lock,
    "renew": renew_lock,
    "forget": forget_lock,
    "extend": extend_session,
    "destroy": destroy_session,
    "membership": look_at_members,
    "itself": describe,
    "seen": look_for_members,
}

if __name__ == "__main__":
    main(*sys.argv[1:])
