"""Commands for this package's shell scripts."""

from __future__ import annotations

from host_program import restarts
from host_program.settings import Host
from host_program.settings.shell import as_assignments
from host_program.system.changes import REPORTED
from host_program.system.output import PROGRAM, Failure, say, warn


def print_advertised_address(host: Host, arguments: list[str]) -> int:
    """Print the address that the local agent advertises to other hosts; exit with 1 without an answer."""
    del arguments
    from host_program.consul.api import ask  # noqa: PLC0415 - importing it takes most of the time of a start

    address = ask(host, "agent/self").text("Member", "Addr")
    if not address:
        return 1
    say(address)
    return 0


def print_selected_address(host: Host, arguments: list[str]) -> int:
    """Print the address for an agent in a container, or report that the host does not have it yet."""
    del arguments
    from host_program.consul import advertise  # noqa: PLC0415 - importing it takes most of the time of a start

    try:
        say(advertise.of_container(host))
    except Failure as failure:
        warn(str(failure))
        return REPORTED
    return 0


def print_next_step(host: Host, arguments: list[str]) -> int:
    """Print what follows a first installation."""
    del arguments
    from host_program.consul import admission, missing  # noqa: PLC0415 - they take most of the time of a start
    from host_program.consul.config import effective  # noqa: PLC0415

    step = f"{PROGRAM} check"
    theirs = effective.read(host).theirs
    if admission.is_closed(host, theirs) and not (host.awaits_join or admission.wants_cluster(host, theirs)):
        step = f"to start a cluster: {PROGRAM} init; or to join one with its token: {PROGRAM} join -"
    if missing.consul(host):
        step = f"install Consul; then {step}"
    say(f"{PROGRAM}: next: {step}")
    return 0


def print_settings(host: Host, arguments: list[str]) -> int:
    """Print the host's own settings for shell/python.sh."""
    del arguments
    say(*as_assignments(host))
    return 0


def run_registrar(host: Host, arguments: list[str]) -> int:
    """Run the package's own registrar."""
    from host_program.containers.registrar.main import main  # noqa: PLC0415

    restarts.record(host, restarts.registrar(host))
    return main(host, arguments)
