"""Run pyinfra on a set of hosts in parallel: connect, prepare, execute, each host independently.

Only this module drives pyinfra. A fault of one host never affects another, whereas pyinfra's own runner waits for all
hosts at every operation. It is imported in the deploy's own process, after gevent's patches.
"""

import logging
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

import gevent
from gevent.pool import Pool
from pyinfra.api.arguments import CONNECTOR_ARGUMENT_KEYS, pop_global_arguments
from pyinfra.api.command import StringCommand
from pyinfra.api.config import Config
from pyinfra.api.exceptions import ConnectError, DeployError
from pyinfra.api.host import Host
from pyinfra.api.inventory import Inventory
from pyinfra.api.operations import run_host_op
from pyinfra.api.state import State as PyinfraState
from pyinfra.api.state import StateStage
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state
from pyinfra.context import host as current

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.facts import (
    assume_check,
    check_in,
    observe,
)
from pyinfra_deploy.inventory.data import Hosts, package_name, with_defaults
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.operations import (
    differences_of_host,
)
from pyinfra_deploy.outcome import KEY_REMEDY, HostWarning, Outcome, State, warnings_of
from pyinfra_deploy.planning.waves import LARGEST
from pyinfra_deploy.remote.agent import UnusableHostError
from pyinfra_deploy.remote.questions import UnknownAnswerError
from pyinfra_deploy.remote.script import one_line, printable
from pyinfra_deploy.ssh import connections, paramiko_connections
from pyinfra_deploy.ssh.advice import as_root_on
from pyinfra_deploy.ssh.connector import Connector
from pyinfra_deploy.ssh.openssh import CONNECT_SECONDS
from pyinfra_deploy.ssh.shell import TAIL
from pyinfra_deploy.steps import consul_key
from pyinfra_deploy.steps.applications import STATES
from pyinfra_deploy.steps.health import LAST_CHECK, is_health_check

# The limit for all steps of one host, so that no deploy waits forever.
HOST_SECONDS = 1800.0
PARALLEL = LARGEST
KEPT = "cdh_kept"
# How scripts/healthy.py begins a line about what it waits for.
AWAITING = "awaiting "
_OTHER_KEY = (
    "renew the key of that repository on the host; for Consul's, verify its new key, "
    "set cloud_init.consul_key_fingerprint in cdh.toml, and rerun the deploy"
)
# How scripts/failing.sh begins the reason why an application fails. Such a line is told as a step.
FAILING = "failing "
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


def note_package(host: Host) -> str:
    """Note the host's kept files; return the version of its package, or of the one that it is to replace."""
    have = observe().package
    host.connector_data[KEPT] = have.kept
    return have.any_version


@contextmanager
def package_noted(host: Host, versions: dict[str, str]) -> Iterator[None]:
    """Add the host's version to ``versions`` at the end, also after a fault; after Ctrl-C, nothing more is asked."""
    try:
        yield
    except Exception:
        with suppress(Exception):
            versions[host.name] = note_package(host)
        raise
    versions[host.name] = note_package(host)


def run_steps(
    hosts: Hosts,
    steps: Callable[[], object],
    *,
    dry: bool,
    tell: Tell,
    checks: dict[str, Any] | None = None,
) -> tuple[Outcome, ...]:
    """Run the steps on the hosts and return their results, in the given order.

    A dry run adds each host's check to ``checks``, and a real one plans with it; a step that runs always asks again.
    """
    checks = {} if checks is None else checks
    before: dict[str, str] = {}
    after: dict[str, str] = {}
    nodes: dict[str, str] = {}
    steady: set[str] = set()
    with session(hosts, tell) as opened:
        state = opened.state

        def prepare(host: Host) -> None:
            tell(host.name, "compare")
            if not dry and host.name in checks:
                assume_check(checks.pop(host.name))
            with package_noted(host, before):
                steps()
            if dry:
                checks[host.name] = host.connector_data.get(LAST_CHECK)

        def execute(host: Host) -> None:
            agent = observe("agent_start").agent_start if before[host.name] else ""
            for op_hash in list(host.op_hash_order):
                if not run_shown(opened, host, op_hash):
                    note_failure(opened, host, op_hash, step_of(state, host, op_hash))
                    # The host may have the new package by now; one that does not answer is shown with the former.
                    with suppress(Exception), gevent.Timeout(CONNECT_SECONDS, False), still_connected(host):
                        after[host.name] = note_package(host)
                    return
            with still_connected(host):
                is_steady = agent == observe("agent_start").agent_start != ""
                after[host.name] = note_package(host)
            if after[host.name] and steps_with_commands(opened, host, dry=False):
                host.connector_data[LAST_CHECK] = awaited_check(opened, host) or observe("check").check
                if is_steady:
                    steady.add(host.name)
                known = instructions_in(host.data.dict()).node if host.name in steady else ""
                nodes[host.name] = known or node_of(observe("agent").agent)
            tell(host.name, "")

        state.set_stage(StateStage.Prepare)
        opened.each(prepare, step="compare")
        if not dry:
            state.set_stage(StateStage.Execute)
            state.is_executing = True
            opened.each(execute, step="run")
        return tuple(
            replace(
                conclude(opened, host, before, after, dry=dry),
                node=nodes.get(host.name, ""),
                has_same_agent=host.name in steady,
            )
            for host in opened.inventory
        )


def run_shown(opened: Session, host: Host, op_hash: str) -> bool:
    """Run a step, and return whether it has succeeded. One that was found to have nothing to do is not shown."""
    meta = opened.state.ops[host][op_hash].operation_meta
    step = step_of(opened.state, host, op_hash)
    showing = [gevent.spawn(_show_failures, opened, host)]
    if is_health_check(meta):
        seconds = with_defaults(host.data.dict())["cdh_patience"]
        showing.append(gevent.spawn(show_awaited, opened, host, f"{step}, for up to {seconds} s"))
    elif meta.will_change:
        opened.tell(host.name, step)
    try:
        return run_host_op(opened.state, host, op_hash)
    finally:
        for each in showing:
            each.kill()


def _show_failures(opened: Session, host: Host) -> None:
    """Pass on why applications fail, until this is killed."""
    while isinstance(host.connector, Connector):
        gevent.sleep(0.5)
        for line in host.connector.printed_so_far():
            if line.startswith(FAILING):
                opened.tell(host.name, one_line(line))


def show_awaited(opened: Session, host: Host, step: str) -> None:
    """Show what scripts/healthy.py awaits, until this is killed."""
    while True:
        printed = host.connector.printed_so_far() if isinstance(host.connector, Connector) else []
        awaited = [line.removeprefix(AWAITING) for line in printed if line.startswith(AWAITING)]
        opened.tell(host.name, ": ".join(filter(None, (step, *map(one_line, awaited[-1:])))))
        gevent.sleep(1)


def awaited_check(opened: Session, host: Host) -> dict[str, Any] | None:
    """Return the check by which the steps have found a host healthy; None if they did not wait for one."""
    metas = (opened.state.ops[host][step].operation_meta for step in steps_with_commands(opened, host, dry=False))
    lines = next((meta.stdout_lines for meta in metas if is_health_check(meta)), [])
    return check_in("\n".join(line for line in lines if not line.startswith((AWAITING, FAILING))))


def step_of(state: PyinfraState, host: Host, op_hash: str) -> str:
    """Return the name of a host's step; pyinfra's own record has those of all hosts' steps at that position."""
    name = state.get_op_data_for_host(host, op_hash).global_arguments.get("name")
    return name or " ".join(sorted(each.rpartition("| ")[2] for each in state.get_op_meta(op_hash).names))


def node_of(itself: Mapping[str, Any]) -> str:
    """Return NODE@ADDRESS of an agent that has joined a cluster; empty for another one."""
    return f"{itself['node']}@{itself['address']}" if itself.get("joined") else ""


def note_failure(opened: Session, host: Host, op_hash: str, step: str) -> None:
    """Record why an operation failed: its last lines, or the lost connection."""
    meta = opened.state.get_op_data_for_host(host, op_hash).operation_meta
    lines = [line for line in (meta.stderr_lines or meta.stdout_lines) if line.strip()][-TAIL:]
    if not is_connected(host):
        opened.fail(host, State.FAILED, step, lost_connection(host))
    elif is_health_check(meta):
        opened.fail(host, State.UNHEALTHY, step, "\n".join(lines) or "gave no answer in time")
    else:
        opened.fail(host, State.FAILED, step, "\n".join(lines) or complaint_of(host) or "no answer within its time")


def changes_of(opened: Session, host: Host, *, dry: bool) -> tuple[str, ...]:
    """Return the names of the steps that changed the host, or would.

    A host that was only waited for has not changed. A plan names the wait, or the rollout would skip that host.
    """
    steps = steps_with_commands(opened, host, dry=dry)
    if not dry and all(is_health_check(opened.state.ops[host][step].operation_meta) for step in steps):
        return ()
    return tuple(step_of(opened.state, host, step) for step in steps)


def steps_with_commands(opened: Session, host: Host, *, dry: bool) -> tuple[str, ...]:
    """Return the hashes of the steps that ran a command on the host, or would."""
    steps: list[str] = []
    # An operation that raised an error while it was prepared has an entry in the order alone.
    for op_hash in (each for each in host.op_hash_order if each in opened.state.ops[host]):
        meta = opened.state.get_op_data_for_host(host, op_hash).operation_meta
        if meta.will_change if dry else (meta.is_complete() and meta.did_change()):
            steps.append(op_hash)
    return tuple(steps)


def differences_of(host: Host) -> tuple[str, ...]:
    """Return how the host differed from the inventory, one line for each."""
    with ctx_host.use(host):
        noted = differences_of_host()
    return tuple(printable(f"{subject}: {line}") for subject, lines in noted.items() for line in lines)


def _key_warnings(host: Host) -> tuple[HostWarning, ...]:
    found = consul_key.warning_of(host.connector_data)
    return (HostWarning(name="repository", text=found[0], remedy=found[1]),) if found else ()


def _key_advice(host: Host, reason: str) -> str:
    """Return the remedy for a failed signature that is not that of cdh_repository_url; else nothing."""
    own = host.data.get("cdh_repository_url")
    is_other = not own or "hashicorp" in reason.replace(str(own), "").lower()
    is_signature = Outcome(host=host.name, state=State.FAILED, reason=reason).remedy == KEY_REMEDY
    return _OTHER_KEY if is_other and is_signature else ""


def conclude(opened: Session, host: Host, before: Mapping[str, str], after: Mapping[str, str], *, dry: bool) -> Outcome:
    """Return the result of a host."""
    fault = opened.faults.get(host.name)
    state = fault.state if fault else State.PLANNED if dry else State.OK
    was = before.get(host.name, "")
    outcome = Outcome(
        host=host.name,
        state=state,
        before=was,
        after=after.get(host.name, was),
        changed=changes_of(opened, host, dry=dry),
        differences=differences_of(host),
        kept=host.connector_data.get(KEPT, ()),
        seconds=fault.seconds if fault else time.monotonic() - opened.begin[host.name],
        step=fault.step if fault else "",
        reason=fault.reason if fault else "",
        applications_before=host.connector_data.get(STATES, {}),
        login=as_root_on(host.name, host.data.dict()),
        # After a fault, the last check is the one from before the steps.
        warnings=(*(() if fault else warnings_of(host.connector_data.get(LAST_CHECK))), *_key_warnings(host)),
        advice=_key_advice(host, fault.reason) if fault else "",
    )
    if not fault:
        opened.tell(host.name, "planned" if dry and outcome.changed else "ok")
    return outcome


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
