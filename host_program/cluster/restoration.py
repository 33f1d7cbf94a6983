"""Restore a backup: into the running cluster, or on a host that is in none and becomes the only server."""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable
from functools import partial

from host_program.cluster import (
    acl,
    activate,
    archive,
    backups,
    invitations,
    manage,
    new_server,
    peers,
    pki,
    preconditions,
    snapshot,
    store,
)
from host_program.cluster.archive import Backup
from host_program.consul import access, admission, api, quorum, releases
from host_program.consul.admin import subcommands
from host_program.consul.api import ALIVE
from host_program.consul.config import effective
from host_program.consul.secret_files import MANAGEMENT
from host_program.settings import SET, Host, membership
from host_program.settings.membership import Member
from host_program.system.certificates import read_public_key
from host_program.system.files import sync, write_private
from host_program.system.output import PROGRAM, Failure, say, shorten, warn
from host_program.system.process import wait_until
from host_program.system.threads import start_thread

LEADER_SECONDS = 60
CLIENT_SECONDS = 30
UNCHANGED = "nothing is changed"


def restore(host: Host, backup: Backup, confirm: Callable[[str], None]) -> None:
    """Do what this host needs; after a kill it can be repeated."""
    preconditions.require_running(host)
    saved = backup.manifest
    if store.is_forming(host):
        _require_same(host, backup)
        # An interrupted restore may have left a cluster to which clients have written since.
        if snapshot.has_leader(host) and snapshot.own_api(host).ask("kv/?keys&separator=/").entries:
            _back_up(host)
        _rebuild(host, backup)
    elif host.member or preconditions.other_data(host, effective.read(host)):
        _require_same(host, backup)
        if host.member and _is_half_restored(host, backup):
            _keep_secrets(host, backup)
        snapshot.describe(snapshot.own_api(host))
        if not snapshot.has_leader(host):
            raise Failure(
                f"this server knows no leader, and {UNCHANGED}; restore on a server that has one, as {PROGRAM} check"
                f" shows there; if none has, first run {PROGRAM} recover, or to start again from the backup alone:"
                f" {PROGRAM} leave"
            )
        if host.member and acl.read_rotation(host):
            raise Failure(f"a rotation is under way, and {UNCHANGED}; first run: {PROGRAM} rotate --finish")
        confirm(f"This replaces all keys, services and ACLs by those that {saved.node} saved at {saved.created}.")
        _back_up(host)
        _load(host, backup)
        say(f"The cluster has the data of {saved.created}.")
    else:
        _require_gone(host, backup)
        _rebuild(_install_membership(host, backup) if saved.cluster else _install_settings(host, backup), backup)


def _back_up(host: Host) -> None:
    """Save the data that is about to be replaced, under a name that the timer never removes."""
    directory = backups.own_directory(host)
    try:
        path = backups.new_path(directory, "-before-restore")
        backups.save(host, path, is_stale=False)
        sync(directory)
    except (Failure, OSError) as error:
        raise Failure(
            f"the present data cannot be backed up first, so {UNCHANGED}: {error}; if {directory} is full or cannot be"
            f" written, choose another directory: {SET} BACKUP_DIR=DIRECTORY"
        ) from None
    say(f"The present data is saved. To return to it, run: {PROGRAM} restore {shlex.quote(path)}")


def _require_same(host: Host, backup: Backup) -> None:
    if not snapshot.is_server(host):
        raise Failure(f"this host is a client, and {UNCHANGED}; run this on a server, or first: {PROGRAM} leave")
    saved = backup.manifest
    # The manifest's ID is that of the CA's certificate, which changes when the CA is extended.
    own_ca = store.read(host, membership.CA) if host.member else ""
    has_same_ca = read_public_key(own_ca) == read_public_key(backup.of_membership(membership.CA))
    if not has_same_ca or effective.read(host).get("datacenter") != saved.datacenter:
        raise Failure(
            f"{backup.path} is of another cluster than this host's, and {UNCHANGED}; {saved.node} in"
            f" {saved.datacenter} made it at {saved.created}, so check the file and the host; only to give up this"
            f" host's cluster and its data: {PROGRAM} leave"
        )


def _require_gone(host: Host, backup: Backup) -> None:
    """Raise Failure unless this host can be the only server; the clients would mix two clusters with the same keys."""
    saved, built_in = backup.manifest, host.built_in
    if (saved.domain, saved.ports) != (built_in.domain, built_in.cluster_ports):
        raise Failure(
            f"the cluster has the domain {saved.domain} and the ports {saved.ports}, but this package was built with"
            f" {built_in.domain} and {built_in.cluster_ports}; install the package that the servers had"
        )
    probes = {name: start_thread(partial(quorum.is_listening, address)) for name, address in saved.servers.items()}
    if running := [f"{name} at {saved.servers[name]}" for name, probe in probes.items() if probe.result()]:
        raise Failure(
            f"a server of the backup still answers ({shorten(', '.join(running))}), and {UNCHANGED}; restore there, or"
            f" first run there: {PROGRAM} leave"
        )


def _install_membership(host: Host, backup: Backup) -> Host:
    member = Member("server", _value(host, backup, "DATACENTER", backup.manifest.datacenter))
    files = {name: backup.of_membership(name) for name in backups.SHARED_FILES}
    if missing := [name for name, text in files.items() if not text]:
        raise Failure(f"{backup.path} lacks {archive.MEMBERSHIP}/{missing[0]}; {UNCHANGED}")
    preconditions.require_free(host, member)
    files[membership.CA] = pki.extend_if_expired(host, files[membership.CA], files[membership.CA_KEY])
    certificate = pki.server_certificate(host, member.datacenter, files[membership.CA], files[membership.CA_KEY])
    own = {membership.RECORD: f"{member.record}\n", membership.FORMING: "", membership.CERTIFICATE: certificate}
    # Without this token the host keeps the level "open", on which the containers of the backup's cluster may rely.
    if backup.manifest.settings.get("CONSUL_ACCESS") not in access.REGISTERING:
        own[membership.KEYS_TOKEN] = f"{acl.keys_secret(files[membership.OPEN_TOKEN])}\n"
    host = new_server.limit_applications(host, backup)
    return store.create(host, files | own)


def _install_settings(host: Host, backup: Backup) -> Host:
    """Make this host the only server of a manually configured cluster."""
    saved = backup.manifest
    if saved.lacks or not effective.read(host).has_ours:
        raise Failure(
            f"a new server needs {saved.lacks or 'its own configuration'}, which is not in the backup; {UNCHANGED};"
            " start a server with it and BOOTSTRAP_EXPECT=1, and then restore"
        )
    secrets = {key: text for key in host.built_in.secrets if (text := backup.files.get(f"{archive.SECRETS}/{key}"))}
    values = {key: saved.settings.get(key, "") for key in backups.SHARED_KEYS} | {"DATACENTER": saved.datacenter}
    values = {key: _value(host, backup, key, value) for key, value in values.items()}
    if values["ACL"] != "off" and MANAGEMENT not in secrets and not subcommands.token(()):
        raise Failure(f"{backup.path} has no management token, and {UNCHANGED}; set CONSUL_HTTP_TOKEN to the cluster's")
    if "GOSSIP_KEY_FILE" not in secrets and host.values[admission.KEY] != "yes":
        _keep_gossip_open(host, backup)
    values.update(dict.fromkeys(host.built_in.secrets, ""), ROLE="server", BOOTSTRAP_EXPECT="1", RETRY_JOIN="")
    host = new_server.limit_applications(host, backup)
    os.makedirs(host.path(store.RESTORED), exist_ok=True)
    for key, content in secrets.items():
        values[key] = f"{store.RESTORED}/{key.lower().removesuffix('_file')}"
        write_private(host.path(values[key]), content, group=-1, mode=0o600, is_synced=True)
    write_private(host.path(store.RESTORING), b"", group=-1, mode=0o600, is_synced=True)
    return store.set_keys(host, {key: value for key, value in values.items() if value != host.values[key]})


def _keep_gossip_open(host: Host, backup: Backup) -> None:
    """Admit the clients of a cluster without a key, as an upgraded member does; `check` warns of that."""
    if admission.KEY in host.lines:
        raise Failure(
            f"the cluster of {backup.path} has no gossip key, so this host would admit none of its clients, and"
            f" {UNCHANGED}; first run: {SET} {admission.KEY}=yes"
        )
    record = host.path(admission.RECORD)
    os.makedirs(os.path.dirname(record), exist_ok=True)
    write_private(record, b"yes\n", group=-1, mode=0o644, is_synced=True)


def _value(host: Host, backup: Backup, key: str, value: str) -> str:
    try:
        return host.normalise(key, value)
    except ValueError as error:
        raise Failure(f"{backup.path}: {key}: {error}; {UNCHANGED}") from None


def _rebuild(host: Host, backup: Backup) -> None:
    """Start an empty cluster, load the data, and restart: the server forgets its caches, and joins the clients."""
    activate.start_consul(host)
    _wait_for_leader(host)
    if host.values["ACL"] != "off":
        _create_token(host)
    _load(host, backup)
    clients = backup.manifest.clients.values()
    activate.control_consul(host, "stop")
    if host.member:
        store.replace(host, membership.SERVERS, peers.as_text(clients))
        host = store.end_forming(host)
    else:
        joined = _value(host, backup, "RETRY_JOIN", ",".join(clients))
        host = store.set_keys(host, {"BOOTSTRAP_EXPECT": "", "RETRY_JOIN": joined})
        os.unlink(host.path(store.RESTORING))
    activate.start_consul(host)
    _wait_for_leader(host)
    if host.member:
        acl.create_keys_token(host)
        acl.update_policies(host)
        quorum.note_server_count(host, len(backup.manifest.servers))
    _report(host, backup)


def _wait_for_leader(host: Host) -> None:
    if not wait_until(lambda: snapshot.has_leader(host), LEADER_SECONDS):
        raise Failure(f"Consul has not become the leader; see {PROGRAM} check, and then restore again")


def _create_token(host: Host) -> None:
    """Make the empty cluster accept the management token; a member has it in its configuration."""
    own = snapshot.own_api(host)

    def is_accepted() -> bool:
        return api.ask(host, "acl/token/self", token=own.token).is_ok

    if not host.member and not is_accepted():
        with snapshot.unblocked(host, "acl/bootstrap") as agent:
            request = {releases.BOOTSTRAP_SECRET: own.token}
            first = agent._replace(token="").call("PUT", "acl/bootstrap", request)["SecretID"]
            # An older Consul ignores that field. The snapshot replaces both tokens.
            if first != own.token:
                wanted = {"SecretID": own.token, "Policies": [{"Name": "global-management"}]}
                agent._replace(token=first).call("PUT", "acl/token", wanted)
    if not wait_until(is_accepted, LEADER_SECONDS):
        raise Failure(f"Consul does not accept the management token; run {PROGRAM} leave, and restore again")


def _load(host: Host, backup: Backup) -> None:
    is_running = host.member is not None and not host.member.is_forming
    # An older backup would open these prefixes again.
    closing = {name: rules for name in access.CLOSING if is_running and (rules := acl.read_policy(host, name))}
    with snapshot.unblocked(host, "snapshot") as agent:
        snapshot.upload(agent, backup.snapshot, backup.size)
        if is_running:
            _keep_secrets(host, backup)
            for name, rules in closing.items():
                acl.write_policy(host, name, rules)
            acl.update_policies(host)
        try:
            members, nodes = agent.items("agent/members"), agent.items("catalog/nodes")
        except Failure as failure:
            # The snapshot may have replaced the token.
            warn(f"a node of the backup may still reserve the name of a replaced host: {failure}")
            return
        # A node of the snapshot would reserve its name for ever against the host that has replaced it.
        present = {each["Name"]: each["Tags"].get("id") for each in members}
        for node in nodes:
            if present.get(node["Node"], node["ID"]) != node["ID"]:
                agent.call("PUT", "catalog/deregister", {"Node": node["Node"]})


def _manages(host: Host, token: str) -> bool:
    return bool(token and api.ask(host, "acl/token/self", token=token).pick("Policies"))


def _is_half_restored(host: Host, backup: Backup) -> bool:
    """Return whether the cluster accepts the backup's management token although this server has another one."""
    saved = backup.of_membership(membership.MANAGEMENT_TOKEN).strip()
    return saved != manage.token(host) and _manages(host, saved) and not _manages(host, manage.token(host))


def _keep_secrets(host: Host, backup: Backup) -> None:
    """Let the members' present secrets work with the restored data, and no others: it may be from before a rotation."""
    saved = backup.of_membership(membership.MANAGEMENT_TOKEN).strip()
    wait_until(lambda: _manages(host, saved), LEADER_SECONDS)
    acl.create_management(host, manage.token(host), by=saved)
    acl.create_tokens(host)
    if backup.of_membership(membership.GOSSIP_KEY).strip() != store.read(host, membership.GOSSIP_KEY).strip():
        invitations.retire(host)
        say("The backup has an earlier gossip key and earlier tokens. The present ones stay in use.")
    acl.retire_others(host)
    acl.remove_rotation(host)


def _report(host: Host, backup: Backup) -> None:
    agent = snapshot.own_api(host)

    def missing() -> list[str]:
        alive = {each["Name"] for each in agent.read("agent/members").entries if each["Status"] == ALIVE}
        return sorted(backup.manifest.clients.keys() - alive)

    wait_until(lambda: not missing(), CLIENT_SECONDS)
    address = agent.read("agent/self").text("Member", "Addr")
    add = f"{PROGRAM} token --server" if host.member else f"ROLE=server and RETRY_JOIN={address}"
    say(f"This host is the only server, with the data of {backup.manifest.created}. Add others with {add}.")
    new_server.report_applications(host, backup)
    if names := missing():
        say(f"These clients are not back: {shorten(', '.join(names))}.")
        if host.member:
            say(
                "After a rotation they have another gossip key than this backup. Give each the backup's secrets:",
                f"  {PROGRAM} token | ssh root@HOST {PROGRAM} join -",
                f"These are the secrets that the rotation had retired, so repeat it afterwards: {PROGRAM} rotate",
            )
    which = "that was restarted without a server" if host.member else "of the cluster"
    say(f"On each client {which}, run: {SET} RETRY_JOIN={address}")
