"""Take this host out of its cluster for good, and leave an idle client. Data and secrets are moved, not deleted.

Gossip lists it as "left" for a day, just like a client that was shut down, and a rotation waits for those. A client
has no right to prune a member. So a temporary agent takes the name for a moment, and is forgotten as all of them are.
"""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from host_program import settings, state
from host_program.cluster import activate, preconditions, snapshot, store
from host_program.consul import admin_agent, api
from host_program.consul.admin import command
from host_program.consul.config import effective
from host_program.consul.restarting import restart
from host_program.consul.stored import data
from host_program.settings import FILE, Host, membership
from host_program.system.files import write_private
from host_program.system.output import PROGRAM, Failure, say, warn
from host_program.system.process import run

# Gossip drops the news of a member's arrival as soon as it has that of its departure, and only the first has the tags.
SPREAD_SECONDS = 2
# The values with which a host neither joins nor starts a cluster.
IDLE = {"ROLE": "client", "RETRY_JOIN": "", "JOIN_TOKEN_FILE": "", "JOIN_TOKEN_COMMAND": ""}
# The same in Consul's own files, which this program never edits.
JOINING = ("server", "retry_join", "start_join", "auto_config.enabled")
# What Consul keeps in its data directory. The last two mark a cluster's data, so a killed run can be repeated.
DATA = (
    *("acl-tokens.json", "auto-config.json", "checks", "services", "proxy", "server_metadata.json", "node-id"),
    *("serf", "raft"),
)
UNITS = tuple(f"{PROGRAM}-{name}" for name in ("join.service", "upkeep.timer", "backup.timer"))


@contextmanager
def forgetting_member(host: Host, name: str) -> Iterator[None]:
    """Remove this host's node from the list of members, after the block has let its running agent leave."""
    if not host.member:
        yield
        return
    with admin_agent.own_directory(host) as directory:
        # Only the running agent knows the servers.
        document = admin_agent.configuration(host, directory, admin_agent.server_addresses(host))
        yield
        activate.control_consul(host, "stop")
        try:
            with admin_agent.started(host, directory, {**document, "node_name": name}) as agent:
                agent.wait_for_cluster(host)
                time.sleep(SPREAD_SECONDS)
        except Failure as failure:
            warn(str(failure))
            warn_of_listing(host, name)


def warn_of_listing(host: Host, name: str) -> None:
    """Say how to remove a member that could not tell its cluster."""
    if host.member:
        prune = f"{PROGRAM} consul force-leave -prune {name or 'NODE'}"
        warn(f"the cluster may still list this host, and rotate would wait for it; on a server, run: {prune}")


def retire(host: Host, confirm: Callable[[str], None]) -> None:
    """Leave without costing the cluster its quorum, and remove all that would bring this host back."""
    # A damaged membership is moved like any other.
    problems = tuple(each for each in host.problems if not each.place.startswith(membership.DIRECTORY))
    preconditions.require_running(host._replace(problems=problems))
    config = effective.read(host)
    if not config.has_ours or state.OTHER_AGENT.exists(host):
        raise Failure(f"this host's Consul does not read {FILE}; take it out with: {PROGRAM} consul leave")
    for key in JOINING:
        if config.theirs.given.get(key):
            raise Failure(f"{config.theirs.source(key)}: {key} would bring this host back; remove it first")
    secrets = [path for path in (membership.DIRECTORY, store.RESTORED) if os.path.isdir(host.path(path))]
    if not secrets and not preconditions.other_data(host, config) and IDLE.items() <= host.values.items():
        _apply(host)
        say("This host is in no cluster.")
        return
    directory = data.directory(host, config)
    _leave(host, confirm, has_raft=data.was_server(host, directory))
    activate.control_consul(host, "stop")
    for unit in UNITS:
        run("systemctl", "stop", unit, seconds=30)
    run("systemctl", "reset-failed", f"{PROGRAM}-backup.service", seconds=30)

    aside = store.new_directory(host, f"{os.path.dirname(membership.DIRECTORY)}/left")
    write_private(host.path(f"{aside}/settings"), settings.read_file(host), group=-1, mode=0o600, is_synced=True)
    if changes := idle_keys(host):
        store.set_keys(host, changes)
        say(f"Reset in {FILE}: {' '.join(changes)}")
    files = [f"{directory}/{name}" for name in DATA if os.path.lexists(host.path(f"{directory}/{name}"))]
    if directory and files:
        # It stays on its file system, so that no space is needed.
        say(f"Consul's data is moved to {_move(host, files, store.new_directory(host, f'{directory}/left'))}.")
    say(f"The former settings{' and the secrets' if secrets else ''} are in {_move(host, secrets, aside)}.")
    _apply(settings.load_host(host.root))
    say("This host is in no cluster, and can init or join again.")


def idle_keys(host: Host) -> dict[str, str | None]:
    """Return the changes of the settings file after which the host is idle; None removes a key."""
    written = [key for key, line in host.lines.items() if line != membership.NO_LINE]
    of_cluster = {*IDLE, *host.built_in.secrets, "BOOTSTRAP_EXPECT", "ACL"}
    changes: dict[str, str | None] = {key: None for key in written if key in of_cluster}
    return changes | {key: value for key, value in IDLE.items() if host.built_in.keys[key].value != value}


def _leave(host: Host, confirm: Callable[[str], None], *, has_raft: bool) -> None:
    """Let a running agent leave its cluster, or ask if a server cannot do so."""
    agent = snapshot.own_api(host)
    itself = api.require(agent.read("agent/self"))
    name = itself.text("Config", "NodeName")
    if not (itself.pick("Config", "Server") if itself.is_ok else has_raft):
        # Where no API answers, the stop makes a client leave.
        if itself.is_ok and snapshot.has_leader(host):
            with forgetting_member(host, name):
                command.leave(agent, ["leave"], None)
        else:
            warn_of_listing(host, name)
    elif not snapshot.has_leader(host):
        confirm(
            "This server knows no leader, so it cannot hand over, and the cluster may need its data to recover. If"
            f" the other servers work and still list it, run on one of them: {PROGRAM} consul force-leave -prune NODE"
        )
    elif agent.items("status/peers") == [agent.read("status/leader").text()]:
        confirm("This is the last server: the cluster ends, with all its keys and services.")
    else:
        # The variable may name another agent.
        os.environ.pop("CONSUL_HTTP_ADDR", None)
        with forgetting_member(host, name):
            if command.main(host, ["leave"]):
                raise Failure(f"Consul has not left its cluster; see {PROGRAM} check")


def _move(host: Host, paths: list[str], target: str) -> str:
    for path in paths:
        # An overlay file system renames no directory of its lower layer.
        shutil.move(host.path(path), host.path(f"{target}/{os.path.basename(path)}"))
    return target


def _apply(host: Host) -> None:
    activate.apply(host, "has left")
    restart.wait_until_ready(host, 60)
