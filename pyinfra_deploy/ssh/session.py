"""Run pyinfra on a set of hosts in parallel: connect to them, and ask each one independently.

A fault of one host never affects another, whereas pyinfra's own runner waits for all hosts at every operation. This
module is imported in the deploy's own process, after gevent's patches.
"""

import logging
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import gevent
from gevent.pool import Pool
from pyinfra.api.arguments import CONNECTOR_ARGUMENT_KEYS, pop_global_arguments
from pyinfra.api.command import StringCommand
from pyinfra.api.config import Config
from pyinfra.api.exceptions import ConnectError, DeployError
from pyinfra.api.host import Host
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import State as PyinfraState
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state
from pyinfra.context import host as current

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.facts import (
    observe,
)
from pyinfra_deploy.inventory.data import Hosts, package_name
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.waves import LARGEST
from pyinfra_deploy.remote.agent import UnusableHostError
from pyinfra_deploy.remote.questions import UnknownAnswerError
from pyinfra_deploy.remote.script import printable
from pyinfra_deploy.ssh import connections, paramiko_connections
from pyinfra_deploy.ssh.connector import Connector
from pyinfra_deploy.ssh.openssh import CONNECT_SECONDS

# The limit for all steps of one host, so that no deploy waits forever.
HOST_SECONDS = 1800.0
PARALLEL = LARGEST
# How many hosts are asked a question before it counts as unanswered.
TRIES = 3
Tell = Callable[[str, str], None]  # host, step

for _name in ("pyinfra", "paramiko"):
    logging.getLogger(_name).addHandler(logging.NullHandler())
    logging.getLogger(_name).propagate = False


def silent(_host: str, _step: str) -> None:
    """Report no step."""


class StrictState(PyinfraState):
    """pyinfra's state, in which a fact whose command has failed is unknown, and not empty."""

    def fail_hosts(self, hosts_to_fail: Any, activated_count: int | None = None) -> None:
        """Raise UnknownAnswerError; pyinfra calls this for such a fact, and would then return the fact's default."""
        del activated_count
        for host in hosts_to_fail:
            raise UnknownAnswerError(complaint_of(host) or "a command has failed")


class Session:
    """One set of hosts, connected."""

    def __init__(self, hosts: Hosts, tell: Tell) -> None:
        names = [(name, dict(data)) for name, data in hosts.items()]
        self.inventory = Inventory((names, {}))
        for host in self.inventory:
            if host.connector_cls is SSHConnector:
                host.connector_cls = Connector
        self.state = StrictState(self.inventory, Config(CONNECT_TIMEOUT=CONNECT_SECONDS, PARALLEL=PARALLEL))
        self.tell = tell
        self.begin = {name: time.monotonic() for name in hosts}
        self.faults: dict[str, Outcome] = {}
        self.pool = Pool(PARALLEL)

    @property
    def alive(self) -> list[Host]:
        """The hosts without a fault so far."""
        return [host for host in self.inventory if host.name not in self.faults]

    def each(self, work: Callable[[Host], None], *, step: str) -> None:
        """Run ``work`` on every host without a fault, in parallel, and record which hosts failed."""

        def guarded(host: Host) -> None:
            with ctx_host.use(host), ctx_config.use(self.state.config.copy()):
                try:
                    late = TimeoutError(f"no answer within {HOST_SECONDS:g} s")
                    with gevent.Timeout(HOST_SECONDS, late), still_connected(host):
                        work(host)
                except ConnectError as error:
                    self.fail(host, State.UNREACHABLE, "connect", str(error))
                except Exception as error:
                    self.fail(host, State.FAILED, step, str(error) or type(error).__name__)

        try:
            for host in self.alive:
                self.pool.spawn(guarded, host)
            self.pool.join()
        finally:
            # After Ctrl-C, no host takes another step.
            self.pool.kill()

    def fail(self, host: Host, state: State, step: str, reason: str) -> None:
        """Record a host's fault; only the first one counts. The reason may be what the host has printed."""
        if host.name not in self.faults:
            lines = [line for line in dict.fromkeys(map(printable, reason.splitlines())) if line.strip()]
            seconds = time.monotonic() - self.begin[host.name]
            self.faults[host.name] = Outcome(
                host=host.name, state=state, step=step, reason="\n".join(lines), seconds=seconds
            )
            self.tell(host.name, f"{state.value}: {lines[-1] if lines else step}")

    def connect(self, host: Host) -> None:
        """Connect to a host, or resume its connection, and make sure that commands run as root."""
        self.tell(host.name, "connect")
        if not connections.resume(host):
            host.connect(show_errors=False, raise_exceptions=True)
        self.state.activate_host(host)
        shell = host.connector.shell if isinstance(host.connector, Connector) else None
        if shell and shell.has_root:
            return
        with still_connected(host):
            reason = no_root(host)
        if reason:
            self.fail(host, State.FAILED, "connect", f"no root access: {reason}")
        elif shell:
            shell.has_root = True


@contextmanager
def session(hosts: Hosts, tell: Tell) -> Iterator[Session]:
    """Yield a session in which all reachable hosts are connected."""
    opened = Session(hosts, tell)
    with ctx_state.use(opened.state), ctx_inventory.use(opened.inventory):
        try:
            opened.each(opened.connect, step="connect")
            yield opened
        finally:
            for host in opened.inventory:
                if host.connected:
                    with gevent.Timeout(CONNECT_SECONDS, False):
                        host.disconnect()
                    connections.keep(host)
    ctx_state.reset()


def begin_logins(hosts: Hosts) -> None:
    """Log in to the first hosts in the background, because the first questions go to a few of them."""
    for host in Session(dict(list(hosts.items())[:PARALLEL]), silent).inventory:
        connections.begin_login(host)


def connector_arguments(host: Host) -> dict[str, Any]:
    """Return the arguments, such as _sudo, with which the steps would run a command on the host."""
    arguments, _ = pop_global_arguments(host.state, host, {})
    return {key: value for key, value in arguments.items() if key in CONNECTOR_ARGUMENT_KEYS}


def run_on_host(command: StringCommand, fault: str) -> None:
    """Run a command on the current host outside of its steps; raise DeployError with its complaint, or ``fault``."""
    host = ctx_host.get()
    is_done, _ = host.run_shell_command(command, **connector_arguments(host) | command.connector_arguments)
    if not is_done:
        raise DeployError(complaint_of(host) or fault)


def no_root(host: Host) -> str:
    """Return why commands on the host do not run as root; empty if they do.

    Without root a fact looks as empty as on a host without the package.
    """
    is_ok, output = host.run_shell_command(StringCommand("id -u"), **connector_arguments(host))
    lines = [line for line in output.stdout_lines if line.strip()]
    if not is_ok:
        return next(iter(output.stderr_lines[-1:]), "no answer")
    return "" if lines[-1:] in ([], ["0"]) else f"commands run as user {lines[-1]}"


def is_connected(host: Host) -> bool:
    """Return whether the connection to the host is still open."""
    if client := getattr(host.connector, "client", None):
        return paramiko_connections.is_active(client)
    return not (isinstance(host.connector, Connector) and host.connector.is_lost)


def complaint_of(host: Host) -> str:
    """Return why the host's last command has failed, or its connection was lost; empty if that is not known."""
    return host.connector.complaint if isinstance(host.connector, Connector) else ""


def lost_connection(host: Host) -> str:
    """Return the message about a lost connection, with ssh's reason."""
    return f"connection lost: {complaint_of(host) or 'the host no longer answers'}"


@contextmanager
def still_connected(host: Host) -> Iterator[None]:
    """Fail by a lost connection, and not by what follows from it: pyinfra would continue with empty facts."""
    try:
        yield
    except Exception:
        if is_connected(host):
            raise
    if not is_connected(host):
        raise ConnectError(lost_connection(host))


def ask[T](hosts: Hosts, question: Callable[[], T], tell: Tell = silent) -> tuple[dict[str, T], tuple[Outcome, ...]]:
    """Ask a question with each host as the current one; return the answers, and the faults of hosts that gave none."""
    answers: dict[str, T] = {}
    if not hosts:
        return answers, ()
    with session(hosts, tell) as opened:

        def note(host: Host) -> None:
            with still_connected(host):
                answer = question()
            answers[host.name] = answer
            tell(host.name, "")

        opened.each(note, step="ask")
        return answers, tuple(opened.faults.values())


def first_answer[T](hosts: Hosts, question: Callable[[], T | None], tell: Tell = silent) -> T | None:
    """Return the answer of the first host that gives one, servers first; None if there is no cluster to ask.

    Raise BuildError if no host answers and one has the package but cannot use it, because the cluster's state would
    remain unknown.
    """
    unusable: list[str] = []

    def asked() -> T | None:
        try:
            return question()
        except UnusableHostError as error:
            unusable.append(f"{current.name}: {error}")
            return None

    names = [*names_of(hosts, "server"), *names_of(hosts, "client")]
    # Only one host at a time is asked, because two would get two locks. New hosts may come first in the inventory.
    candidates: Callable[[], Sequence[str]]
    for candidates in (lambda: names[:TRIES], lambda: joined_hosts(hosts, names[TRIES:][:PARALLEL])[:TRIES]):
        for name in candidates():
            answers, _ = ask({name: hosts[name]}, asked, tell)
            if answers.get(name) is not None:
                return answers[name]
    if unusable:
        package = package_name(hosts[names[0]])
        raise BuildError(unusable[0], hint=f"reinstall python3 and {package} on that host, then repeat the command")
    return None


def joined_hosts(hosts: Hosts, names: Sequence[str]) -> list[str]:
    """Return those of the hosts whose agents have joined a cluster."""
    chosen = {name: hosts[name] for name in names}
    answers, _ = ask(chosen, lambda: observe("agent").agent)
    return [name for name in names if (answers.get(name) or {}).get("joined")]


def names_of(hosts: Hosts, role: str) -> Sequence[str]:
    """Return the hosts of a role, in the inventory's order."""
    return [name for name, data in hosts.items() if (data.get("cdh_role") or "client") == role]
