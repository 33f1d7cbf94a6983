"""Install a new gossip key in a running cluster before the first host gets it; refuse a change that would divide it.

A restarted agent has only the key of its file, and agents with different keys cannot communicate. A keyring with both
keys that sends with the new one can communicate with all agents.
"""

import os
from collections.abc import Callable
from functools import partial
from pathlib import Path

from pyinfra_deploy.clusters.lock import TOKEN, request_as_operator
from pyinfra_deploy.inventory.data import Hosts, has_membership, secret_target, secret_text
from pyinfra_deploy.outcome import DeployStoppedError
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.remote.agent import Reply
from pyinfra_deploy.ssh.session import Tell, first_answer

# To turn encryption on or off, Consul's own procedure has phases in which all members accept both kinds of messages:
# https://developer.hashicorp.com/consul/docs/secure/encryption/gossip/existing
DIVIDING = {
    "open": "gossip is not encrypted there; hosts with cdh_gossip_key could not talk to those without it. To turn "
    "encryption on, write encrypt_verify_incoming = false and encrypt_verify_outgoing = false into a file of "
    "/etc/consul.d on every host, restart Consul there one by one, and deploy. Then remove the line for outgoing in "
    "the same way, and at last the file",
    "closed": "gossip is encrypted there; hosts without the key could not talk to those with it. Set "
    "cdh_gossip_key (consul-docker-host consul keyring -list on a member prints the key), or copy gossip-keys/ from "
    "the project whose deploy made it. To turn encryption off, write encrypt_verify_incoming = false into a file of "
    "/etc/consul.d on every host, and restart Consul there one by one. Add encrypt_verify_outgoing = false in the same "
    "way, deploy, and then remove the file",
}


def key_of(hosts: Hosts) -> str:
    """Return the key of one cluster's hosts, empty if they have none."""
    path = next((str(data["cdh_gossip_key"]) for data in hosts.values() if data.get("cdh_gossip_key")), "")
    return secret_text(Path(path)).strip() if path else ""


def keyed_clusters(hosts: Hosts) -> dict[str, Hosts]:
    """Return the hosts of each datacenter whose gossip key the deploy looks after; `init` makes that of the others."""
    return {name: ours for name, ours in by_datacenter(hosts).items() if not all(map(has_membership, ours.values()))}


def names_all_keys(hosts: Hosts) -> bool:
    """Return whether the inventory has the key of each cluster, so that a comparison of the hosts includes it."""
    return all(key_of(ours) for ours in keyed_clusters(hosts).values())


def key_mistakes(hosts: Hosts) -> list[str]:
    """Return a line for each cluster whose hosts have different keys in the inventory; never show the keys."""
    mistakes = []
    for ours in by_datacenter(hosts).values():
        keys: dict[bytes, str] = {}
        for name, data in ours.items():
            path = Path(str(data.get("cdh_gossip_key") or ""))
            if path.is_file() and os.access(path, os.R_OK):
                keys.setdefault(path.read_bytes().strip(), name)
        if len(keys) > 1:
            names = " and ".join(list(keys.values())[:2])
            mistakes.append(f"{names}: cdh_gossip_key: the keys differ; all hosts of a datacenter need the same one")
    return mistakes


def _send(key: str, action: str, *arguments: str) -> Reply | None:
    reply = request_as_operator(action, *arguments, key=key).require_usable()
    return reply if reply.state else None


def change_keys(hosts: Hosts, *, dry: bool, tell: Tell, say: Callable[[str], None]) -> None:
    """Change the key of each cluster that uses another one; raise DeployStoppedError if no host may be changed."""
    for datacenter, ours in keyed_clusters(hosts).items():
        prefix = f"{datacenter}: " if datacenter else ""
        compared = first_answer(
            ours, partial(_send, key_of(ours), "gossip-look", secret_target("cdh_gossip_key")), tell
        )
        state = compared.state if compared else ""
        if state in DIVIDING:
            raise DeployStoppedError(f"{prefix}{DIVIDING[state]}")
        if state != "other":
            continue
        if dry:
            say(f"{prefix}the cluster's gossip key would be changed first, on all members")
            continue
        changed = first_answer(ours, partial(_send, key_of(ours), "gossip-change"), tell)
        if changed is None or changed.state != "changed":
            reason = changed.text if changed else "no host answered"
            remedy = f'{TOKEN} in the environment may name a token with keyring = "write"'
            if "nodes reported success" in reason:
                remedy = "repeat the deploy when every member answers; consul members lists them"
            raise DeployStoppedError(f"{prefix}the cluster did not accept the new gossip key: {reason}: {remedy}")
        say(f"{prefix}the cluster uses the new gossip key, on all members")
