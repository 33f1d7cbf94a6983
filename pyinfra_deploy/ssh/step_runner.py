"""Plan or run the steps of a set of hosts, show their progress, and conclude each host's Outcome."""

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

import gevent
from pyinfra.api.host import Host
from pyinfra.api.operations import run_host_op
from pyinfra.api.state import State as PyinfraState
from pyinfra.api.state import StateStage
from pyinfra.context import ctx_host

from pyinfra_deploy.facts import (
    assume_check,
    check_in,
    observe,
)
from pyinfra_deploy.inventory.data import Hosts, with_defaults
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.operations import (
    differences_of_host,
)
from pyinfra_deploy.outcome import KEY_REMEDY, HostWarning, Outcome, State, warnings_of
from pyinfra_deploy.remote.script import one_line, printable
from pyinfra_deploy.ssh.advice import as_root_on
from pyinfra_deploy.ssh.connector import Connector
from pyinfra_deploy.ssh.openssh import CONNECT_SECONDS
from pyinfra_deploy.ssh.session import (
    Session,
    Tell,
    complaint_of,
    is_connected,
    lost_connection,
    session,
    still_connected,
)
from pyinfra_deploy.ssh.shell import TAIL
from pyinfra_deploy.steps import consul_key
from pyinfra_deploy.steps.applications import STATES
from pyinfra_deploy.steps.health import LAST_CHECK, is_health_check

KEPT = "cdh_kept"
# How scripts/healthy.py begins a line about what it waits for.
AWAITING = "awaiting "
_OTHER_KEY = (
    "renew the key of that repository on the host; for Consul's, verify its new key, "
    "set cloud_init.consul_key_fingerprint in cdh.toml, and rerun the deploy"
)
# How scripts/failing.sh begins the reason why an application fails. Such a line is told as a step.
FAILING = "failing "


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
