"""Make an EC2 instance a member of a cluster of `init` and `join`, whose join tokens are in Parameter Store.

The server that creates the parameter PATH/founder starts the cluster. Every other instance joins it, also one that
replaces that server.
"""

from __future__ import annotations

import argparse
import contextlib
import shlex
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

import join  # type: ignore[import-not-found]
from join import FAILURES, PROGRAM, host, read, retry, ssm

MEMBERSHIP = Path("/etc/consul-docker-host/cluster")


def unless(code: str, step: Callable[[], object]) -> bool:
    """Return whether a call succeeds; only an error with another code than this one is raised."""
    try:
        step()
    except OSError as error:
        if code not in str(error):
            raise
        return False
    return True


def store_tokens(path: str) -> None:
    """Store new join tokens for both roles. The client's is last, so that it shows that both exist."""
    for role, options in (("server", ["--server"]), ("client", [])):
        token = host("token", *options, "--ttl", "never").strip()
        retry(partial(ssm, "PutParameter", Name=f"{path}/{role}", Value=token, Type="SecureString", Overwrite=True))


def found(path: str) -> None:
    """Start the cluster and store its tokens, unless it exists or another instance was first. This can be repeated."""
    own = join.metadata("instance-id")
    # Without Overwrite, this succeeds for only one of the servers.
    unless("ParameterAlreadyExists", lambda: ssm("PutParameter", Name=f"{path}/founder", Value=own, Type="String"))
    if read(f"{path}/founder") != own or unless("ParameterNotFound", lambda: read(f"{path}/client")):
        return
    host("init")
    store_tokens(path)


def require_member() -> None:
    """Raise ValueError with the log of the host's attempts, unless it has joined."""
    if not MEMBERSHIP.exists():
        command = ["journalctl", "--output=cat", "--lines=5", f"--unit={PROGRAM}-join"]
        log = subprocess.run(command, check=False, stdout=subprocess.PIPE, text=True).stdout
        raise ValueError(f"it has not joined:\n{log}")


def set_up(options: argparse.Namespace) -> None:
    """Return when the host is a healthy member. After an error it goes on trying to join, with the token of then."""
    parameter, token = f"{options.path}/{options.role}", ""
    with contextlib.suppress(*FAILURES):
        token = read(parameter)

    def check() -> None:
        nonlocal token
        # A rotation that began during the join has left this host with secrets that would block `rotate --finish`.
        if token and (present := read(parameter)) != token:
            host("join", "-", given=present)
            token = present
        join.check(options.application)

    command = shlex.join(["python3", str(Path(__file__).resolve()), options.path, options.role, "--print-token"])
    # A token has the addresses of the servers at its creation. The check decides whether the settings work.
    host("set", f"JOIN_TOKEN_COMMAND={command}", f"RETRY_JOIN={join.auto_join(options.tag)}", check=False)
    if options.role == "server":
        retry(lambda: found(options.path), join.WAIT_SECONDS)
    retry(require_member, join.WAIT_SECONDS)
    retry(check, join.WAIT_SECONDS)


def main(arguments: list[str]) -> int:
    """Set the host up, or print its token."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("path", help="the path of the parameters in Parameter Store")
    parser.add_argument("role", choices=("server", "client"))
    parser.add_argument("--print-token", action="store_true", help="be the host's JOIN_TOKEN_COMMAND")
    join.add_options(parser)
    options = parser.parse_args(arguments)
    if not options.print_token:
        return int(join.admit(lambda: set_up(options), options.hook))
    try:
        print(read(f"{options.path}/{options.role}"))
    except FAILURES as error:
        print(f"{options.path}/{options.role}: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
