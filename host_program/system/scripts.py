"""Call the package's shell scripts, for what must also work without Python, as at a boot or a removal."""

from __future__ import annotations

from host_program.system.files import Prefixed
from host_program.system.output import Failure, report, say
from host_program.system.process import Done, run

LIBRARY = "/usr/lib/consul-docker-host"


def ask(host: Prefixed, script: str, *arguments: str, seconds: float = 5.0) -> Done:
    """Run a script, and return its result without printing it."""
    return run(host.path(f"{LIBRARY}/{script}"), *arguments, seconds=seconds)


def execute(host: Prefixed, script: str, *arguments: str) -> None:
    """Run a script that changes the host, and pass its messages on; raise Failure with the last one if it fails."""
    result = ask(host, script, *arguments, seconds=180)
    say(*result.out.splitlines())
    lines = result.err.splitlines()
    last = "" if result.is_ok else lines.pop() if lines else f"{script} {arguments[0]} exited with {result.code}"
    for line in lines:
        report(line)
    if last:
        raise Failure(last.removeprefix("consul-docker-host: "))
