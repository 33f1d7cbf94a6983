"""Make a backup of this server's cluster; and the command of consul-docker-host-backup.timer, which rotates them."""

from __future__ import annotations

import calendar
import itertools
import os
import re
import tempfile
import time
from collections.abc import Iterable

from host_program import settings
from host_program.cluster import archive, snapshot, store
from host_program.consul import quorum, secret_files
from host_program.consul.api import ALIVE
from host_program.consul.config import effective
from host_program.consul.rendering.member import cluster_id
from host_program.settings import Host, membership
from host_program.system.files import read_bytes, sync
from host_program.system.http import with_port
from host_program.system.output import PROGRAM, Failure, say, warn
from host_program.system.process import pass_through, wait_until

STAMP = "%Y%m%dT%H%M%SZ"
# The timer's interval.
PERIOD = 12 * 3600
LEADER_SECONDS = 60
# What every server of a cluster of `init` has. A new server gets a new certificate.
SHARED_FILES = (
    *(membership.GOSSIP_KEY, membership.CA, membership.CA_KEY, membership.MANAGEMENT_TOKEN),
    *(f"{name}.token" for name in membership.POLICIES),
)
SHARED_KEYS = ("ACL", "CONSUL_ACCESS")
PROTECTING = re.compile(r"encrypt|acl\..*|tls\..*|(ca|cert|key)_(file|path)")


def main(host: Host, arguments: list[str]) -> int:
    """Make a backup, remove old ones, and run the administrator's command."""
    del arguments
    if problems := [each for each in host.problems if each.key.startswith("BACKUP_")]:
        raise Failure(str(problems[0]))
    if not host.values["BACKUP_DIR"] or not snapshot.is_server(host) or store.is_forming(host):
        return 0
    if not wait_until(lambda: snapshot.has_leader(host), LEADER_SECONDS):
        raise Failure(f"no backup is made, because the cluster has no leader; see {PROGRAM} check", os.EX_TEMPFAIL)
    directory = host.path(host.values["BACKUP_DIR"])
    with store.exclusive(host, "backup") as current:
        path = new_path(directory)
        for name in os.listdir(directory):
            if name.startswith(_prefix()) and name.endswith(archive.PARTIAL):
                os.unlink(f"{directory}/{name}")
        save(current, path, is_stale=False)
        # The new file's name is on the disk before an old file is removed.
        sync(directory)
        for name in outdated(os.listdir(directory), os.path.basename(path), int(host.values["BACKUP_KEEP"])):
            os.unlink(f"{directory}/{name}")
    say(f"saved and verified {path}")
    command = host.values["BACKUP_COMMAND"]
    if command and (code := pass_through("/bin/sh", "-c", command, environment={**os.environ, "BACKUP_FILE": path})):
        raise Failure(str(host.problem("BACKUP_COMMAND", f"exited with {code}; the backup is only in {path}")))
    return 0


def _prefix() -> str:
    # Several servers may share a directory or a bucket.
    return f"{PROGRAM}-{os.uname().nodename}-"


def new_path(directory: str, suffix: str = "") -> str:
    """Create the directory if it is missing, and return a path for a backup of this moment that no file has."""
    os.makedirs(directory, mode=0o700, exist_ok=True)
    stamps = (time.strftime(STAMP, time.gmtime(second)) for second in itertools.count(int(time.time())))
    paths = (os.path.join(directory, f"{_prefix()}{stamp}{suffix}.tar.gz") for stamp in stamps)
    return next(path for path in paths if not os.path.lexists(path))


def own_directory(host: Host) -> str:
    """Return the directory of a backup for which nobody has named one; BACKUP_DIR may be empty."""
    return host.path(host.values["BACKUP_DIR"] or membership.BACKUP_DIR)


def outdated(names: Iterable[str], new: str, keep: int) -> list[str]:
    """Return which of the timer's files to remove, so that ``keep`` remain with the ``new`` one; 0 keeps all.

    Only the first backup of each period is kept, so that those after frequent boots do not replace the history.
    """
    first: dict[int, str] = {}
    own = []
    for name in sorted(set(names) - {new}):
        try:
            made = calendar.timegm(time.strptime(name, f"{_prefix()}{STAMP}.tar.gz"))
        except ValueError:
            continue
        own.append(name)
        first.setdefault(made // PERIOD, name)
    kept = sorted(first.values(), reverse=True)[: keep - 1]
    return [name for name in own if name not in kept] if keep else []


def save(host: Host, path: str, *, is_stale: bool) -> None:
    """Write a verified backup to a path; a failure leaves what was there."""
    if os.path.islink(path) or (os.path.exists(path) and not os.path.isfile(path)):
        raise Failure(f"{path} is not a regular file; name another one")
    manifest, files = _manifest(host), _files(host)
    try:
        with tempfile.TemporaryFile(dir=os.path.dirname(path) or ".") as data:
            with snapshot.unblocked(host, "snapshot") as agent:
                snapshot.download(agent, data, is_stale=is_stale)
            archive.write(path, manifest, files, data)
    except OSError as error:
        raise Failure(f"{path} is not written: {error.strerror or error}; earlier backups are unchanged") from None
    if manifest.lacks:
        warn(f"a new server also needs {manifest.lacks}, which is not in the backup; keep a copy")


def identity(host: Host) -> str:
    """Return the ID of a cluster of `init`; empty for another one."""
    return cluster_id(store.read(host, membership.CA)) if host.member else ""


def _manifest(host: Host) -> archive.Manifest:
    agent = snapshot.own_api(host)
    itself = snapshot.describe(agent)
    members = agent.items("agent/members")
    clients = [each for each in members if each["Status"] == ALIVE and not quorum.raft_address(each)]
    theirs = effective.read(host).theirs
    sources = {theirs.source(key) for key, each in theirs.values.items() if PROTECTING.fullmatch(key) and each.value}
    return archive.Manifest(
        created=time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime()),
        node=itself.text("Config", "NodeName"),
        cluster=identity(host),
        datacenter=itself.text("Config", "Datacenter"),
        domain=host.built_in.domain,
        ports=host.built_in.cluster_ports,
        servers={each["Name"]: address for each in members if (address := quorum.raft_address(each))},
        clients={each["Name"]: with_port(each["Addr"], each["Port"]) for each in clients},
        settings={key: host.values[key] for key in SHARED_KEYS},
        lacks="" if host.member else ", ".join(sorted({re.sub(r":\d+$", "", each) for each in sources})),
    )


def _files(host: Host) -> dict[str, bytes]:
    files = {archive.SETTINGS: read_bytes(host.path(settings.FILE)) or b""}
    if host.member:
        return files | {f"{archive.MEMBERSHIP}/{name}": store.read(host, name).encode() for name in SHARED_FILES}
    for key in filter(host.values.get, host.built_in.secrets):
        if fault := secret_files.file_fault(host, key):
            raise Failure(str(host.problem(key, f"{fault}, so no backup is made; correct that first")))
        files[f"{archive.SECRETS}/{key}"] = secret_files.read_secret(host, key)
    return files
