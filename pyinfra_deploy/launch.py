"""Start a fleet's deploy in a process of its own, because pyinfra needs the standard library patched before imports."""

import json
import os
import sys
from pathlib import Path

from consul_docker_host.core.errors import BuildError, Mistakes, ReportedError, ReportedInterrupt
from consul_docker_host.core.invocation import IS_INSTALLED, command
from consul_docker_host.core.report import is_terminal
from consul_docker_host.core.run import TERMINAL, follow, has_terminal
from consul_docker_host.core.workspace import Workspace
from pyinfra_deploy.planning.waves import parse_sizes

DEPLOY_SECONDS = 24 * 3600.0


def start(
    work: Workspace, action: str, *, inventory: str, limit: str, waves: str, dry: bool, as_json: bool, **more: object
) -> None:
    """Run the action, with ``more`` options of its own, on the inventory's hosts; raise BuildError if it fails."""
    if not Path(inventory).is_file():
        # The process reads an existing inventory, and reports its mistakes together with those in the other options.
        mistakes = Mistakes()
        with mistakes.collected():
            refuse_inventory(inventory)
        with mistakes.collected():
            parse_sizes(waves)
        mistakes.refuse()
    asked = {"action": action, "inventory": inventory, "limit": limit, "waves": waves, "dry": dry, "json": as_json}
    way = {"command": command(), "project": str(work.own.absolute()) if work.own else ""}
    paths = {} if IS_INSTALLED else {"PYTHONPATH": f"{work.packaging}:{work.root}"}
    if is_terminal() and os.isatty(0) and has_terminal():
        paths[TERMINAL] = "/dev/tty"
    # With -P, no file in the working directory can take the place of a module that the deploy imports.
    argv = [sys.executable, "-P", "-m", "pyinfra_deploy", json.dumps(asked | more | way)]
    # Relative paths in the inventory start at the user's working directory, which may not be the project.
    try:
        code = follow(argv, cwd=Path.cwd(), env={**paths, **work.bytecode}, timeout=DEPLOY_SECONDS)
    except KeyboardInterrupt:
        code = 130
    if code == 130:
        raise ReportedInterrupt
    # These end with their counts and the next step.
    if code == 1 and action in {"deploy", "remove", "rollback", "status"}:
        raise ReportedError(f"{action} failed", hint="see the messages above")
    if code:
        raise BuildError(f"{action} failed", hint="see the messages above")


def refuse_inventory(inventory: str) -> None:
    """Raise BuildError with the reason why there is no inventory: it is not given, or the file does not exist."""
    example = f"{command()} deploy.init writes one"
    if not inventory:
        raise BuildError("--inventory: is missing", hint=f"give a file with the hosts and their data; {example}")
    raise BuildError(f"--inventory {inventory}: no such file", hint=example)
