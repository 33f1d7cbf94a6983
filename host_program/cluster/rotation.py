"""Begin and finish the replacement of a cluster's gossip key and tokens. Each step can be repeated, on any server.

In between, the cluster accepts the old and the new secrets, and each member takes the new ones by `join` (renewal.py).
Disposable members are replaced instead, and count only while they run.
"""

from __future__ import annotations

import time
import uuid
from collections.abc import Collection, Iterable
from typing import Any, NamedTuple
from urllib.parse import quote

from host_program.cluster import acl, fetch, invitations, manage, pki, renewal
from host_program.cluster.acl import Rotation
from host_program.consul import admin_agent, disposable, quorum
from host_program.consul.api import ALIVE, KEYRING_SECONDS
from host_program.consul.rendering import member
from host_program.settings import Host, membership
from host_program.system.output import PROGRAM, Failure, say, shorten
from host_program.system.process import timeout_factor, wait_until

# Gossip takes about ten seconds to notice that a member is gone.
NOTICE_SECONDS = 30
UNCHANGED = "nothing is changed"
CUT_OFF = "switch that host off, or cut it off the network"
GIVE = f"{PROGRAM} token | ssh root@HOST {PROGRAM} join -"
REPLACE = f"store a new join token ({PROGRAM} token --ttl never) where new hosts read it, then replace these hosts"
# A member that is busy answers some seconds too late, and Consul then counts it as missing.
TRIES = 4
# One that has just died counts as missing until gossip notices, which takes longer in a large cluster.
MISSING, MISSING_SECONDS = "nodes reported success", 90


class Node(NamedTuple):
    """A member; ``secrets`` is the ID of those that it uses, and empty if its package does not tell."""

    name: str
    is_alive: bool
    is_server: bool
    secrets: str = ""
    is_disposable: bool = False


def begin(host: Host, expel: Collection[str], *, is_forced: bool) -> None:
    """Make the cluster accept new secrets, and use them on this server."""
    rotation = acl.read_rotation(host)
    new_names = _require_cut_off(host, expel, rotation.expelled if rotation else ())
    _require_no_stranger(host)
    if rotation is None or new_names or not rotation.is_open:
        expelled = [*(rotation.expelled if rotation else ()), *new_names]
        absent = _require_members(host, {*expelled, *(rotation.absent if rotation else ())}, is_forced=is_forced)
        # The secrets of a rotation that began before an expulsion may have reached that host.
        if rotation is None or new_names:
            # Before the new secrets exist, because a join token can read them.
            if count := invitations.retire(host):
                say(f"Join tokens that no longer work: {count}. Print new ones for hosts that join by themselves.")
            former = [*(rotation.former if rotation else ()), *acl.own_accessors(host)]
            is_first, rotation = rotation is None, Rotation(_new_files(host), former, expelled, absent)
            acl.write_rotation(host, rotation, is_first=is_first)
        rotation = rotation._replace(absent=absent)
    for node in _members(host) if rotation.expelled else ():
        if node.name in rotation.expelled:
            manage.call(host, "PUT", f"agent/force-leave/{quote(node.name, safe='')}?prune")
            manage.call(host, "PUT", "catalog/deregister", {"Node": node.name})
    acl.create_tokens(host, rotation.files)
    _use_key(host, rotation.files[membership.GOSSIP_KEY].strip())
    acl.write_rotation(host, rotation._replace(is_open=True))
    renewal.take(host, rotation.files)
    say("The cluster accepts the old and the new secrets.")
    if waiting := _waiting(host, rotation):
        say(*_how_to_give(waiting))
    say(f"Then retire the old secrets, on a server: {PROGRAM} rotate --finish")


def finish(host: Host, *, is_forced: bool) -> None:
    """Retire the old secrets, once every member has the new ones."""
    rotation = acl.read_rotation(host)
    if rotation is None:
        say("No rotation is under way.")
        return
    if not rotation.is_open:
        raise Failure(f"the rotation was interrupted, and {UNCHANGED}; run again: {PROGRAM} rotate")
    renewal.take(host, rotation.files)
    if any(each.is_disposable for each in _waiting(host, rotation)):
        # Every member that is listed as alive has to answer, so that none is listed which has just died.
        count_receivers(host)
    waiting = _waiting(host, rotation)
    if waiting and not is_forced:
        say(*_how_to_give(waiting))
        if all(each.is_disposable for each in waiting):
            raise Failure(
                f"the old secrets stay valid, because these disposable hosts still run with them: {_names(waiting)};"
                f" {REPLACE}, and repeat this command"
            )
        raise Failure(
            f"the old secrets stay valid, because these members need them: {_names(waiting)}; if one is gone for good:"
            f" {PROGRAM} consul force-leave -prune NODE; to shut them out until they get a token, add --force"
        )
    _keep_only_key(host, rotation.files[membership.GOSSIP_KEY].strip())
    acl.retire_others(host, rotation.former, kept=invitations.DESCRIPTIONS)
    acl.remove_rotation(host)
    say("The old gossip key and tokens are retired.")
    # They were issued during the rotation, and have all rights.
    for each in invitations.valid(host):
        if each.role == "server":
            say(f"A join token for servers is still valid. To revoke it: {PROGRAM} token --revoke {each.id}")
    if without := _waiting(host, rotation._replace(absent=[])):
        say(*_how_to_give(without))


def _new_files(host: Host) -> dict[str, str]:
    tokens = {name: f"{uuid.uuid4()}\n" for name in acl.TOKEN_FILES}
    return {**tokens, membership.GOSSIP_KEY: pki.gossip_key(host)}


def _members(host: Host) -> list[Node]:
    """Return the members, also those that have failed or left, but no temporary agent of a command."""
    return [
        Node(
            each["Name"],
            is_alive=each["Status"] == ALIVE,
            is_server=bool(quorum.raft_address(each)),
            is_disposable=disposable.is_marked(each),
        )
        for each in manage.call(host, "GET", "agent/members")
        if not each["Name"].startswith(fetch.NODE_PREFIX) and not admin_agent.is_own_name(each["Name"])
    ]


def _nodes(host: Host) -> list[Node]:
    """Return the members with the IDs of their secrets, which only the catalogue has."""
    catalogue = {each["Node"]: each.get("Meta") or {} for each in manage.call(host, "GET", "catalog/nodes")}
    return [each._replace(secrets=catalogue.get(each.name, {}).get(member.SECRETS_META, "")) for each in _members(host)]


def _names(nodes: Iterable[Node]) -> str:
    return " ".join(sorted(shorten(each.name) for each in nodes))


def _require_cut_off(host: Host, expel: Collection[str], expelled: Collection[str]) -> list[str]:
    """Return the nodes that are to be expelled and were not before; raise Failure unless all are silent clients."""
    nodes = {each.name: each for each in _members(host)}
    names = [name for name in dict.fromkeys(expel) if name not in expelled]
    for name in names:
        if name not in nodes:
            remedy = "consul members lists them; if you have removed it already, leave out --expel"
            raise Failure(f"the cluster has no member {shorten(name)}, and {UNCHANGED}; {remedy}")
        if nodes[name].is_server:
            remedy = "start a new cluster, as the documentation's page on security describes"
            raise Failure(f"{name} is a server and has the CA's key, which no rotation replaces; {remedy}")

    def running() -> list[Node]:
        return [each for each in _members(host) if each.is_alive and each.name in {*expel, *expelled}]

    if running():
        say(f"Waiting until the cluster has lost {_names(running())}.")
        if not wait_until(lambda: not running(), NOTICE_SECONDS):
            raise Failure(f"{_names(running())} would receive the new gossip key, and {UNCHANGED}; {CUT_OFF}")
    return names


def _require_members(host: Host, excused: Collection[str], *, is_forced: bool) -> list[str]:
    """Return the permanent members that do not run; unless forced, raise Failure if one would miss the new secrets."""
    nodes = [each for each in _nodes(host) if not each.is_disposable]
    absent = [each for each in nodes if not each.is_alive]
    if not is_forced and (down := [each for each in absent if each.name not in excused]):
        raise Failure(
            f"these members would miss the new gossip key, and {UNCHANGED}: {_names(down)}; start them; if one is gone"
            f" for good: {PROGRAM} consul force-leave -prune NODE; to go on without them, add --force"
        )
    if not is_forced and (old := [each for each in nodes if each.is_alive and not each.secrets]):
        raise Failure(
            f"these members cannot take new secrets, and {UNCHANGED}: {_names(old)}; upgrade {PROGRAM} there; for an"
            " agent that has not joined by a token, add --force, and give it the new secrets yourself"
        )
    return [each.name for each in absent]


def _require_no_stranger(host: Host) -> None:
    """Raise Failure if an agent that is not listed as alive would receive the new gossip key."""

    def are_all_listed() -> bool:
        count = count_receivers(host)
        return count <= sum(each["Status"] == ALIVE for each in manage.call(host, "GET", "agent/members"))

    if not are_all_listed():
        say("Waiting until an agent that has left no longer takes part in gossip.")
        if not wait_until(are_all_listed, NOTICE_SECONDS):
            raise Failure(
                f"an agent that was removed by force-leave still runs and would receive the new gossip key, so"
                f" {UNCHANGED}; {CUT_OFF}"
            )


def _waiting(host: Host, rotation: Rotation) -> list[Node]:
    """Return the members that still use other secrets."""
    new = member.secrets_id(rotation.files["agent.token"])
    behind = (each for each in _nodes(host) if each.secrets != new and each.name not in rotation.expelled)
    return [each for each in behind if each.is_alive or not (each.is_disposable or each.name in rotation.absent)]


def _how_to_give(nodes: list[Node]) -> list[str]:
    lines = []
    permanent = [each for each in nodes if not each.is_disposable]
    for role, command in (("server", GIVE.replace(" token ", " token --server ")), ("client", GIVE)):
        if names := _names(each for each in permanent if each.is_server == (role == "server")):
            lines += [f"Give the new secrets to each of these {role}s: {names}", f"  {command}"]
    if names := _names(each for each in nodes if each.is_disposable):
        lines += [f"These disposable hosts have the old secrets: {names}", f"  {REPLACE}"]
    return lines


def _use_key(host: Host, key: str) -> None:
    """Let all members accept a key, and then send with it. The key reaches every agent that takes part in gossip."""
    _call_keyring(host, "POST", {"Key": key})
    _call_keyring(host, "PUT", {"Key": key})


def _keep_only_key(host: Host, key: str) -> None:
    """Let all members refuse every other key."""
    for other in {each for pool in _call_keyring(host, "GET") for each in pool["Keys"]} - {key}:
        _call_keyring(host, "DELETE", {"Key": other})


def count_receivers(host: Host) -> int:
    """Return how many agents take part in gossip; force-leave only removes one from the list of members."""
    return sum(pool["NumNodes"] for pool in _call_keyring(host, "GET", query="?local-only=true") if not pool["WAN"])


def _call_keyring(host: Host, method: str, document: object = None, *, query: str = "") -> Any:
    end, tries = time.monotonic() + MISSING_SECONDS * timeout_factor(), 0
    while True:
        try:
            return manage.call(host, method, f"operator/keyring{query}", document, seconds=KEYRING_SECONDS)
        except Failure as failure:  # noqa: PERF203 - a retry
            tries += 1
            if tries >= TRIES and not (MISSING in str(failure) and time.monotonic() < end):
                raise
