"""Copy the secrets of applications from Parameter Store, and then run the command that joins the cluster."""

from __future__ import annotations

import argparse
import subprocess
import sys
from functools import partial
from pathlib import Path

import join  # type: ignore[import-not-found]

SECRETS = Path("/etc/consul-docker-host/applications")
# The user data ends the settings with these lines.
POSTPONED = "# Until the secrets are there.\nAPPLICATIONS=none\n"


def fetch(application: str, parameter: str) -> None:
    """Write an application's secrets file, which only root can read."""
    path = SECRETS / f"{application}.env"
    try:
        text = join.read(parameter)
    except join.FAILURES as error:
        remedy = "create that parameter, and allow the hosts' role kms:Decrypt if it has your own key"
        raise OSError(f"cannot read the secrets of {application} from {parameter}: {error}; {remedy}") from None
    SECRETS.mkdir(mode=0o700, exist_ok=True)
    path.unlink(missing_ok=True)
    path.touch(mode=0o600)
    path.write_text(text.removesuffix("\n") + "\n", encoding="utf-8")


def main(arguments: list[str]) -> int:
    """Return the command's exit code; without all secrets, tell the hook to give this host up."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--secret", action="append", default=[], metavar="APPLICATION=PARAMETER")
    parser.add_argument("hook", help="the lifecycle hook that waits for this instance")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args(arguments)
    try:
        for each in options.secret:
            join.retry(partial(fetch, *each.split("=")))
        join.SETTINGS.write_bytes(join.SETTINGS.read_bytes().replace(POSTPONED.encode(), b""))
    except join.FAILURES as error:
        print(f"this host is not healthy: {error}", file=sys.stderr, flush=True)
        join.retry(lambda: join.tell_hook("CompleteLifecycleAction", options.hook, LifecycleActionResult="ABANDON"))
        return 1
    return subprocess.run(options.command, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
