"""Make the gossip key of a new cluster, so that no host joins it merely because it reaches Consul's port 8301.

The key is a file beside the inventory, in a directory that git ignores; later deploys use it without a setting. A host
that runs Consul, or has its data, never gets a new key: it would lose its cluster.
"""

import base64
import os
import secrets
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

from pyinfra_deploy.inventory.data import OPEN_GOSSIP, Hosts, has_membership
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.outcome import DeployStoppedError
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.ssh.session import Tell, ask, names_of
from pyinfra_deploy.steps.cluster_kind import find_sign, read_settings

FOLDER = "gossip-keys"
# As many bytes as `consul keygen` takes: https://developer.hashicorp.com/consul/commands/keygen
KEY_BYTES = 32
NEEDS_KEY = (
    'a new host joins no cluster without a gossip key; add "cdh_gossip_key": "FILE" to the inventory, or if the '
    f'cluster has no key, "{OPEN_GOSSIP}": True, which lets anybody join who reaches a host'
)


def key_file(inventory: Path, datacenter: str) -> Path:
    """Return the file of a cluster's key; the hosts of an inventory without datacenters are one cluster."""
    return inventory.parent / FOLDER / f"{'-'.join(filter(None, (inventory.stem, datacenter)))}.key"


def use_made_keys(hosts: Hosts, inventory: Path) -> None:
    """Add the key that an earlier deploy made to the data of hosts that name none."""
    for datacenter, ours in by_datacenter(hosts).items():
        path = key_file(inventory, datacenter)
        if not path.exists() and not all(data.get("cdh_datacenter") for data in ours.values()):
            # The key of a deploy that did not know the package's datacenter, because there was no cdh.toml.
            path = key_file(inventory, "")
        if path.exists() and lacks_key(ours.values()):
            add_key(hosts, ours, path)


def lacks_key(data: Iterable[Mapping[str, Any]]) -> bool:
    """Return whether a cluster's hosts name no key, and do not say that it needs none."""
    return not any(host.get("cdh_gossip_key") or host.get(OPEN_GOSSIP) or has_membership(host) for host in data)


def add_key(hosts: Hosts, names: Iterable[str], path: Path) -> None:
    """Add the key to the data of these hosts."""
    for name in names:
        hosts[name]["cdh_gossip_key"] = str(path)


def make_keys(
    hosts: Hosts, everyone: Hosts, inventory: Path, *, dry: bool, tell: Tell, say: Callable[[str], None]
) -> None:
    """Make the key of each cluster that this deploy founds; raise DeployStoppedError if no host may be changed.

    ``everyone``: all hosts of the inventory, because a server that ``--limit`` leaves out may have a cluster.
    """
    for datacenter, ours in by_datacenter(hosts).items():
        founders = [name for name in names_of(ours, "server") if ours[name].get("cdh_bootstrap_expect")]
        prefix, reason = f"{datacenter}: " if datacenter else "", ""
        is_due = founders and lacks_key(ours.values())
        if is_due and (reason := why_none(ours, names_of(by_datacenter(everyone)[datacenter], "server"), tell)):
            say(f"{prefix}gossip is not encrypted; no key is made, because {reason}")
        if reason or not is_due:
            if names := new_without_key(ours, tell):
                raise DeployStoppedError(f"{prefix}{', '.join(names)}: {NEEDS_KEY}")
            continue
        path = key_file(inventory, datacenter)
        if dry:
            say(f"{prefix}a gossip key would be made for the new cluster: {path}")
            continue
        try:
            write_key(path)
        except OSError as error:
            remedy = "set cdh_gossip_key to a file with a key of yours (consul keygen)"
            raise DeployStoppedError(f"{path}: {error.strerror}; {remedy}") from None
        add_key(hosts, ours, path)
        say(f"{prefix}made the gossip key of the new cluster: {path}")
        say("  keep a copy where you keep secrets: whoever deploys to this cluster next needs it")


def new_without_key(hosts: Hosts, tell: Tell) -> list[str]:
    """Return the hosts that are to enter a cluster for the first time, and would stay closed for lack of a key."""

    def is_undecided(data: Mapping[str, Any]) -> bool:
        project = instructions_in(data).project
        has_cluster = data.get("cdh_join") or data.get("cdh_role") == "server"
        return bool(has_cluster) and lacks_key([data]) and not (project and project.decides_gossip)

    chosen = {name: data for name, data in hosts.items() if is_undecided(data)}
    answers, _ = ask(chosen, _is_new, tell)
    return [name for name, is_new in answers.items() if is_new]


def _is_new() -> bool:
    """Return whether a host has no cluster, and no settings by which it has one or may get one."""
    settings = read_settings()
    is_decided = settings.get("GOSSIP_KEY_FILE") or settings.get("OPEN_GOSSIP") == "yes"
    return not (is_decided or settings.get("RETRY_JOIN") or find_sign())


def why_none(hosts: Hosts, servers: Iterable[str], tell: Tell) -> str:
    """Return why these hosts may have a cluster already; empty if they certainly have none."""
    if left_out := [name for name in servers if name not in hosts]:
        return f"--limit leaves out server {left_out[0]}, which may have a cluster"
    # In a running cluster the servers' answers suffice, and a large fleet is not asked at each deploy.
    for role in ("server", "client"):
        chosen = {name: hosts[name] for name in names_of(hosts, role)}
        answers, faults = ask(chosen, find_sign, tell)
        if role == "server" and faults:
            return f"server {faults[0].host} does not answer, and may have a cluster"
        for name, sign in answers.items():
            if sign:
                return f"{name} {sign}"
    return ""


def write_key(path: Path) -> None:
    """Write a new key for its owner alone; raise OSError if it cannot be written, also if there is one."""
    path.parent.mkdir(mode=0o700, exist_ok=True)
    (path.parent / ".gitignore").write_text("*\n")
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="ascii") as file:
        file.write(base64.b64encode(secrets.token_bytes(KEY_BYTES)).decode() + "\n")
        file.flush()
        os.fsync(file.fileno())
