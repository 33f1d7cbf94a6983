"""Make an EC2 instance a member of a cluster of `init` and `join`, whose join tokens are in Parameter Store.

The server that creates the parameter PATH/founder starts the cluster. Every other instance joins it, also one that
replaces that server.
"""

from __future__ import annotations

import argparse
import json
import shlex
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from join import FAILURES, STEP_SECONDS, call, check, complete, metadata, retry  # type: ignore[import-not-found]

PROGRAM = "consul-docker-host"
MEMBERSHIP = Path("/etc/consul-docker-host/cluster")
# A token has the addresses of the first server alone.
SERVERS = "provider=aws tag_key=consul tag_value=server"


def ssm(action: str, **fields: object) -> Any:
    """Call Parameter Store."""
    headers = {"content-type": "application/x-amz-json-1.1", "x-amz-target": f"AmazonSSM.{action}"}
    return json.loads(call("ssm", headers, json.dumps(fields)))


def read(name: str) -> str:
    """Return a parameter."""
    return str(ssm("GetParameter", Name=name, WithDecryption=True)["Parameter"]["Value"])


def host(*arguments: str) -> str:
    """Run the host's command, and return its output."""
    return subprocess.run([PROGRAM, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout


def unless(code: str, step: Callable[[], object]) -> bool:
    """Return whether a call succeeds; only an error with another code than this one is raised."""
    try:
        step()
    except OSError as error:
        if code not in str(error):
            raise
        return False
    return True


def found(path: str) -> None:
    """Start the cluster and store its tokens, unless it exists or another instance was first. This can be repeated."""
    own = metadata("instance-id")
    # Without Overwrite, this succeeds for only one of the servers.
    unless("ParameterAlreadyExists", lambda: ssm("PutParameter", Name=f"{path}/founder", Value=own, Type="String"))
    if read(f"{path}/founder") != own or unless("ParameterNotFound", lambda: read(f"{path}/client")):
        return
    host("init")
    for role, options in (("server", ["--server"]), ("client", [])):
        token = host("token", *options, "--ttl", "never").strip()
        ssm("PutParameter", Name=f"{path}/{role}", Value=token, Type="SecureString", Overwrite=True)


def require_member() -> None:
    """Raise ValueError with the log of the host's attempts, unless it has joined."""
    if not MEMBERSHIP.exists():
        command = ["journalctl", "--output=cat", "--lines=5", f"--unit={PROGRAM}-join"]
        log = subprocess.run(command, check=False, stdout=subprocess.PIPE, text=True).stdout
        raise ValueError(f"it has not joined:\n{log}")


def set_up(path: str, role: str, hook: str) -> int:
    """Return 0 if the host is a healthy member. Otherwise it goes on trying to join."""
    result = "ABANDON"
    try:
        command = shlex.join(["python3", str(Path(__file__).resolve()), path, role, "--print-token"])
        # The check decides whether the settings work.
        settings = [f"JOIN_TOKEN_COMMAND={command}", f"RETRY_JOIN={SERVERS}"]
        subprocess.run([PROGRAM, "set", *settings], check=False, timeout=STEP_SECONDS)
        if role == "server":
            retry(lambda: found(path))
        retry(require_member)
        retry(check)
        result = "CONTINUE"
    except FAILURES as error:
        print(f"this host is not healthy: {error}", file=sys.stderr, flush=True)
    finally:
        if hook:
            retry(lambda: complete(hook, result))
    return 0 if result == "CONTINUE" else 1


def main(arguments: list[str]) -> int:
    """Set the host up, or print its token."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("path", help="the path of the parameters in Parameter Store")
    parser.add_argument("role", choices=("server", "client"))
    parser.add_argument("--hook", default="", help="the lifecycle hook that waits for this instance")
    parser.add_argument("--print-token", action="store_true", help="be the host's JOIN_TOKEN_COMMAND")
    options = parser.parse_args(arguments)
    if not options.print_token:
        return set_up(options.path, options.role, options.hook)
    try:
        print(read(f"{options.path}/{options.role}"))
    except FAILURES as error:
        print(f"{options.path}/{options.role}: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
