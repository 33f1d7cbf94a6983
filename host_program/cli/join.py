"""The commands "init" and "join": make this host a member, and wait until `check` finds it working."""

from __future__ import annotations

import getpass
import re
import sys
import time
from collections.abc import Sequence

from host_program.cli.check import as_text
from host_program.cli.commands import USAGE
from host_program.cluster import activate, enrol, join_token, peers, preconditions, renewal, store
from host_program.cluster.join_token import PREFIX, SIZE_LIMIT, JoinToken
from host_program.health.checks import Line, walk
from host_program.health.facts import gather
from host_program.health.finding import OK, WARN
from host_program.settings import Host, load_host, membership
from host_program.settings.values import shown
from host_program.system.output import PROGRAM, Failure, say, shorten, warn
from host_program.system.process import run, wait_until

CHECK_SECONDS = 90
COMMAND_SECONDS = 120
# The items of `check` that have warnings for a moment after Consul's start.
SETTLING = {"consul", "api", "joined", "dns", "registrator"}
SETTLE_SECONDS = 20
# No cluster can fix these items, so they are only reported.
UNRELATED = {"upstreams", "environment", "docker", "application", "units"}
FIRST_PAUSE, LONGEST_PAUSE = 2, 30


def init(host: Host) -> int:
    """Start a cluster, or complete what an earlier run has begun."""
    with store.exclusive(host, "init") as found:
        if found.member and not found.member.is_server:
            raise Failure(f"this host is a client of a cluster, and is unchanged; to leave first: {PROGRAM} leave")
        member = enrol.complete_cluster(_resume(found) if found.member else enrol.create_cluster(found))
    _wait_for_check(member)
    say(
        "",
        "To add a host, print a token here and give it to that host:",
        f"  {PROGRAM} token | ssh root@HOST {PROGRAM} join -",
        "With token --server the host becomes a server; three servers survive the loss of one.",
        f'For consul commands in this shell: eval "$({PROGRAM} env)"',
    )
    return 0


def join(host: Host, *, sources: Sequence[str] = (), rereads: bool = False) -> int:
    """Join the token's cluster, or complete what an earlier run has begun; with ``rereads``, a member reads a token."""
    source = _token_source(sources)
    store.require_root(host, "join")
    # A member needs no token, and a secret store may have forgotten it.
    needs_none = host.member and host.has_join_token and not (source or rereads)
    token = None if needs_none else _read_token(host, source or ("" if host.has_join_token else "-"))
    with store.exclusive(host, "join") as found:
        if found.member and token:
            enrol.require_same(found, token)
        if found.member and not found.member.is_forming:
            preconditions.require_running(found)
            renewal.follow(found, token)
        member = enrol.enrol(found, token) if token and not found.member else _resume(found)
        wait_until(lambda: peers.addresses(member), CHECK_SECONDS)
        if peers.refresh(member):
            activate.reload_consul(member)
    _wait_for_check(member)
    return 0


def _resume(host: Host) -> Host:
    preconditions.require_running(host)
    activate.apply(host)
    return host


def _token_source(arguments: Sequence[str]) -> str:
    source = "".join(arguments[:1])
    if any(PREFIX in each for each in arguments):
        reason = "every user can read a command's arguments, so the token is not taken from there"
        raise Failure(f"{reason}; run {PROGRAM} join - and paste it", USAGE)
    if len(arguments) > 1:
        raise Failure(f"join takes - or a file with the token; see {PROGRAM} join --help", USAGE)
    return source


def _read_token(host: Host, source: str) -> JoinToken:
    """Read the token from standard input ("-"), a file, or where the settings say (empty)."""
    key = "" if source else "JOIN_TOKEN_FILE" if host.values["JOIN_TOKEN_FILE"] else "JOIN_TOKEN_COMMAND"
    try:
        if source == "-":
            name = "the input"
            is_typed = sys.stdin.isatty()
            content = getpass.getpass("Join token: ").encode() if is_typed else sys.stdin.buffer.read(SIZE_LIMIT + 1)
        elif key == "JOIN_TOKEN_COMMAND":
            name = f"{host.source(key)}: the output of {key}"
            content = _run_token_command(host)
        else:
            name = f"{host.source(key)}: {key}: {host.values[key]}" if key else shown(source, "the file")
            with open(host.path(host.values[key]) if key else source, "rb") as file:
                content = file.read(SIZE_LIMIT + 1)
        return join_token.parse(content)
    except EOFError:
        raise Failure("no token was given", USAGE) from None
    except OSError as error:
        raise Failure(f"{name} cannot be read: {error.strerror}") from None
    except ValueError as error:
        raise Failure(f"{name} {error}") from None


def _run_token_command(host: Host) -> bytes:
    done = run("/bin/sh", "-c", host.values["JOIN_TOKEN_COMMAND"], seconds=COMMAND_SECONDS)
    if not done.is_ok:
        reason = shorten(done.err.partition(PREFIX)[0])
        raise Failure(str(host.problem("JOIN_TOKEN_COMMAND", f"exited with {done.code}: {reason}")))
    return done.out.encode()


def _wait_for_check(host: Host) -> None:
    """Wait until the check passes, and print what it still finds; raise Failure if Consul or its names do not work."""
    open_lines: list[Line] = []
    notes: list[Line] = []

    def check_again() -> list[Line]:
        facts = gather(host)
        lines = walk(facts)
        open_lines[:] = (line for line in lines if line.finding.state != OK)
        # A client that is newer only by fixes is named, although that is no warning.
        notes[:] = (line for line in lines if facts.servers.newer and line.item == "servers" and line not in open_lines)
        return open_lines

    def works() -> bool:
        return all(item in UNRELATED or (found.state == WARN and item != "joined") for item, found in open_lines)

    def is_settled() -> bool:
        return SETTLING.isdisjoint(line.item for line in open_lines)

    if wait_until(lambda: not check_again() or works(), CHECK_SECONDS) and not is_settled():
        wait_until(lambda: not check_again() or is_settled(), SETTLE_SECONDS)
    say(*as_text((*notes, *open_lines)))
    role = f"a {host.values['ROLE']} of the cluster in {host.values['DATACENTER']}"
    if not works():
        raise Failure(f"this host is {role}, but does not work yet; correct the above, then: {PROGRAM} check")
    say(f"This host is {role}. Its secrets are in {membership.DIRECTORY}.")


def join_unattended(host: Host, arguments: list[str]) -> int:
    """Repeat `join` until the host is a member, or its settings name no token; log a reason once while it lasts."""
    del arguments
    pause, last = FIRST_PAUSE, ""
    while host.awaits_join or (last and _is_shut_out(host)):
        try:
            return join(host, rereads=True)
        except Failure as failure:
            # Times and the IDs of requests differ in each attempt.
            reason = re.sub(r"\S*[0-9]\S*", "", str(failure))
            if reason != last:
                warn(str(failure))
        # What a member still lacks is for `check` to report.
        host = load_host(host.root)
        if host.member and not _is_shut_out(host):
            break
        if not last:
            say(f"trying again until this host has joined, with pauses of up to {LONGEST_PAUSE} s")
        time.sleep(pause)
        host, pause, last = load_host(host.root), min(2 * pause, LONGEST_PAUSE), reason
    return 0


def _is_shut_out(host: Host) -> bool:
    """Return whether a new client reaches no server, as when a rotation began just after it had fetched the secrets."""
    return host.has_join_token and host.member is not None and not host.member.is_server and not peers.addresses(host)
