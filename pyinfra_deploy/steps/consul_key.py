"""Renew the key of Consul's repository where we have written it, and report a source that a host cannot verify."""

from collections.abc import Mapping
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.context import host

from pyinfra_deploy.facts import key_arguments, observe, pairs_in
from pyinfra_deploy.operations import INSTALL_SECONDS, Change, add_step, run_script
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.steps.names import RENEW_KEY

SUBJECT = "key of Consul's repository"
# The key of a host's connector_data that has the lines of scripts/key-state.sh.
_STATE = "consul_docker_host_consul_key"


class UnverifiedError(DeployError):
    """The host is to get Consul from a repository whose signature it cannot verify."""


def renew(data: Mapping[str, Any]) -> None:
    """Add the step that replaces an outdated key of ours."""
    state = host.connector_data[_STATE] = observe("key").key
    if is_outdated():
        renewing = run_script("key-renew.sh", *key_arguments(data), _timeout=INSTALL_SECONDS)
        add_step(RENEW_KEY, Change, [renewing], {SUBJECT: [f"{state['outdated']} would be replaced"]})


def is_outdated() -> bool:
    """Return whether ``renew`` has added its step for the current host."""
    return "outdated" in host.connector_data.get(_STATE, {})


def require_verified(data: Mapping[str, Any]) -> None:
    """Refuse a repository that apt cannot verify, because apt would go on with lists that lack the newer releases."""
    if is_outdated():
        return
    state = pairs_in(ask_once("key-state.sh", *key_arguments(data), "verify"))
    if state.get("fault", "").startswith("apt "):
        host.connector_data.pop(_STATE, None)
        raise UnverifiedError(f"{state['fault']}\n{state.get('remedy', '')}")


def warning_of(connector_data: Mapping[str, Any]) -> tuple[str, str] | None:
    """Return why a host cannot verify somebody else's source, and the remedy; None if it can."""
    state = connector_data.get(_STATE, {})
    return (state["fault"], state.get("remedy", "")) if "fault" in state else None
