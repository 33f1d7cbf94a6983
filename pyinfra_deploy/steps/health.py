"""The last steps of a deploy: apply what has changed, and wait until the host is healthy."""

import json
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any
from weakref import WeakSet

from pyinfra.api.operation import OperationMeta
from pyinfra.context import host

from pyinfra_deploy.facts import APPLIED, observe
from pyinfra_deploy.inventory.data import must_be_ok
from pyinfra_deploy.operations import PULL_SECONDS, Change, add_step, host_changed, run_script, scope_options
from pyinfra_deploy.remote.agent import request
from pyinfra_deploy.remote.check_report import Drift, is_consul_current, is_fine, outdated_applications
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.steps.names import WAIT

# A server waits for its turn before it restarts.
APPLY_SECONDS = 900
# The host's latest check, whose warnings about applications and data `cdh deploy` shows.
LAST_CHECK = "consul_docker_host_check"
# The lines of the host's check that may be broken, each as CODE:APPLICATION.
_SPARED = "consul_docker_host_spared"
_health_checks: WeakSet[OperationMeta] = WeakSet()


def plan_apply(paths: Sequence[str], after: Sequence[OperationMeta]) -> Change | None:
    """Apply settings and secrets; the host restarts only the programs whose settings have changed.

    This also runs after a deploy that was interrupted between writing and applying, because the host's files show it,
    for an agent that still runs a program that was replaced, and for an application whose secrets have changed.
    """
    commands = [run_script("apply.sh", APPLIED, *scope_options(), _timeout=APPLY_SECONDS)]
    # A start of Consul that read the former lines may touch its mark after we wrote, so our own changes count first.
    has_written = any(meta.did_change() if host.state.is_executing else meta.will_change for meta in after)
    if not (has_written and host.state.is_executing) and (reasons := _restart_reasons()):
        return Change(commands, {"consul needs a restart": reasons})
    if has_written or not observe("unapplied").has_applied(paths):
        return Change(commands)
    names = outdated_applications(observe("check").check)
    return Change(commands, {"applications with changed files or secrets": names}) if names else None


def _restart_reasons() -> list[str]:
    """Return why the running agent needs a restart although no setting has changed, such as a new version of Consul."""
    # A comparison needs the check anyway.
    if not host.state.is_executing and is_consul_current(observe("check").check):
        return []
    return list(map(one_line, request("outdated").value or ())) if "runs Consul" in observe().signs else []


def wait_until_healthy(data: dict[str, Any]) -> None:
    """Add the last step of a deploy. A host on which it fails counts as unhealthy, and not as failed."""
    may_break = (*data["cdh_may_break"], *host.connector_data.get(_SPARED, ()))
    _health_checks.add(add_step(WAIT, _plan_wait, data["cdh_patience"], may_break, must_be_ok(data)))


def _plan_wait(patience: int, may_break: Sequence[str], required: Sequence[str]) -> Change | None:
    """Wait until the host's own check finds nothing broken; fail with its lines when ``patience`` is over.

    systemd's state of a unit is not enough, because a unit counts as started even if it crashes a second later.
    """
    is_restarting = host.state.is_executing and host_changed()
    if not is_restarting and is_fine(observe("check").check, may_break, required):
        return None
    arguments = (str(patience), json.dumps(may_break), json.dumps(required), str(PULL_SECONDS))
    # The script's last check may take a minute, and its lines say what is still awaited.
    return Change([run_script("healthy.py", *arguments, _timeout=patience + PULL_SECONDS + 120)])


def is_health_check(meta: OperationMeta) -> bool:
    """Return whether a step is that of ``wait_until_healthy``."""
    return meta in _health_checks


def sparing(steps: Callable[[], object], planned: Mapping[str, Collection[Drift]]) -> Callable[[], object]:
    """Return steps that do not wait for an application that the accepted plan has found stopped, while it stays so."""

    def add_steps() -> object:
        stopped = (each for each in planned.get(host.name, ()) if each.is_stopped)
        host.connector_data[_SPARED] = tuple(f"{each.code}:{each.application}" for each in stopped)
        return steps()

    return add_steps
