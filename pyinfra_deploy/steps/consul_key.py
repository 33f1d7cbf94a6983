"""Renew the key of Consul's repository where we have written it, and report a source that a host cannot verify."""

from collections.abc import Mapping
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.facts import FactBase
from pyinfra.api.operation import operation
from pyinfra.context import host

from consul_docker_host.snippets.programs import HASHICORP
from pyinfra_deploy import operations
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.comparison import Question, known
from pyinfra_deploy.steps.names import RENEW_KEY

SUBJECT = "key of Consul's repository"
# The key of a host's connector_data that has the lines of scripts/key-state.sh.
_STATE = "consul_docker_host_consul_key"


class UnverifiedError(DeployError):
    """The host is to get Consul from a repository whose signature it cannot verify."""


class KeyState(FactBase[dict[str, str]]):
    """The lines of scripts/key-state.sh by their first words."""

    def command(self, arguments: tuple[str, ...]) -> str:
        """Compare the host's key with the pinned ones."""
        return script.command("key-state.sh", *arguments)

    def process(self, output: list[str]) -> dict[str, str]:
        """Return the lines as a mapping."""
        return {word: rest for word, _, rest in (script.one_line(line).partition(" ") for line in output)}

    default = dict  # for a host that has the right key, or no such source


def question(data: Mapping[str, Any]) -> Question:
    """Return the question that ``renew`` asks."""
    return KeyState, {"arguments": _arguments(data)}


def renew(data: Mapping[str, Any]) -> None:
    """Add the step that replaces an outdated key of ours."""
    state = host.connector_data[_STATE] = known(KeyState, arguments=_arguments(data))
    if is_outdated():
        operations.note_difference(SUBJECT, f"{state['outdated']} would be replaced")
        _replace(arguments=_arguments(data), name=RENEW_KEY)


def is_outdated() -> bool:
    """Return whether ``renew`` has added its step for the current host."""
    return "outdated" in host.connector_data.get(_STATE, {})


def require_verified(data: Mapping[str, Any]) -> None:
    """Refuse a repository that apt cannot verify, because apt would go on with lists that lack the newer releases."""
    if is_outdated():
        return
    state = known(KeyState, arguments=(*_arguments(data), "verify"))
    if state.get("fault", "").startswith("apt "):
        host.connector_data.pop(_STATE, None)
        raise UnverifiedError(f"{state['fault']}\n{state.get('remedy', '')}")


def warning_of(connector_data: Mapping[str, Any]) -> tuple[str, str] | None:
    """Return why a host cannot verify somebody else's source, and the remedy; None if it can."""
    state = connector_data.get(_STATE, {})
    return (state["fault"], state.get("remedy", "")) if "fault" in state else None


def _arguments(data: Mapping[str, Any]) -> tuple[str, ...]:
    project = instructions_in(data).project or read_project(None)
    return *(project.consul_mirror or HASHICORP[family] for family in ("deb", "rpm")), " ".join(project.consul_keys)


@operation()
def _replace(arguments: tuple[str, ...]) -> operations.Commands:
    yield operations.run_script("key-renew.sh", *arguments, _timeout=operations.INSTALL_SECONDS)
