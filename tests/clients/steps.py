"""How a client's scenario is described, and how it runs on a host or in a container of that host."""

import contextlib
import re
import time
from dataclasses import dataclass, field
from string import Template

from consul_docker_host.core.run import failure_text
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.speed import scaled

WORKS, BLOCKED, DENIED = "works", "blocked", "denied"
REFUSALS = {BLOCKED: "Endpoint is blocked by agent configuration", DENIED: "Permission denied"}
# Ends the daemon of the working directory, and waits until its ports are free.
STOP = 'pid=$(cat daemon.pid); kill "$pid"; while kill -0 "$pid"; do sleep 0.1; done'


@dataclass(frozen=True, kw_only=True)
class Step:
    """A line of shell that works if it exits with 0 and prints a match of ``shows``.

    ``daemon`` is started first, with its output in daemon.log, and runs until the next daemon or the scenario's end.
    For ``wait`` seconds the command is repeated until it works or is refused. ``is_blocked``: the list of endpoints
    refuses it on a host without ACLs. ``needs_token``: the default token of a cluster of `init` may not do it.
    """

    name: str
    command: str
    shows: str
    daemon: str = ""
    wait: float = 0
    is_blocked: bool = False
    needs_token: bool = False


@dataclass(frozen=True, kw_only=True)
class Client:
    """A row of the table in docs/dev/testing.md. ``files`` may contain the variables of a Location."""

    name: str
    version: str
    steps: tuple[Step, ...]
    files: dict[str, str] = field(default_factory=dict)
    reads_token_file: bool = True


@dataclass(frozen=True, kw_only=True)
class Location:
    """Where a client runs: on a host, or behind ``prefix`` in a container of it."""

    host: Host
    prefix: tuple[str, ...]
    variables: dict[str, str] = field(repr=False)

    def run(self, command, folder, *, check=False):
        """Run a line of shell in a directory."""
        argv = [*self.prefix, "sh", "-c", f"cd {folder} || exit\n{command}"]
        return self.host.run(argv, environment=self.variables | {"HOME": folder}, check=check)


def outcomes(client, location):
    """Run all steps in a new directory, and return for each WORKS, BLOCKED, DENIED, or what went wrong."""
    folder = location.host.output("mktemp --directory /var/tmp/client.XXXXXX")
    for name, text in client.files.items():
        location.host.put(f"{folder}/{name}", Template(text).safe_substitute(location.variables))
    found = {}
    with contextlib.ExitStack() as running:
        for step in client.steps:
            if step.daemon:
                running.close()
                location.run(f"setsid {step.daemon} >daemon.log 2>&1 & echo $! >daemon.pid", folder, check=True)
                running.callback(location.run, STOP, folder)
            found[step.name] = outcome(step, location, folder)
    return found


def outcome(step, location, folder):
    deadline = time.monotonic() + scaled(step.wait)
    while True:
        result = location.run(step.command, folder)
        # First, because some commands exit with 0 after a refusal.
        for refusal, words in REFUSALS.items():
            if words in result.output:
                return refusal
        if result.returncode == 0 and re.search(step.shows, result.output, re.MULTILINE):
            return WORKS
        if time.monotonic() > deadline:
            log = location.run("tail -n 15 daemon.log", folder).stdout
            return f"expected {step.shows!r}: {failure_text(result)}\n{log}"
        time.sleep(0.5)
