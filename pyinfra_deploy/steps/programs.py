"""The steps of cdh_install_missing: install the Docker, Compose and Consul that a host lacks."""

from collections.abc import Mapping
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta, operation

from pyinfra_deploy import operations
from pyinfra_deploy.facts import APPLIED, Check
from pyinfra_deploy.inventory.additions import COMPOSE, CONSUL, DOCKER, SET_UP, SUBJECTS, Needs
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.steps import names as step_names
from pyinfra_deploy.steps.program_facts import FoundPrograms, consul_source, installs_missing
lazy from host_program.health import codes

_DNS = "Set the DNS of the new Docker"
_RESUME = "Finish what a firewall had postponed"


class UnavailableError(DeployError):
    """The host lacks a program that the deploy cannot install there."""


def install(data: Mapping[str, Any], family: str, needs: Needs) -> list[OperationMeta]:
    """Add the step that installs the missing programs, if there are any."""
    if needs.obstacles:
        raise UnavailableError("\n".join(needs.obstacles))
    if not needs.programs:
        return []
    url, version, keys = consul_source(data, family)
    _note(needs, version)
    # Compose alone belongs to a release of applications, which is also possible while servers are down.
    name = step_names.COMPOSE if needs.programs == (COMPOSE,) else SET_UP
    return [_run(script="programs-install.sh", arguments=(url, version, keys, *needs.programs), name=name)]


def finish_docker(data: Mapping[str, Any], needs: Needs) -> None:
    """Add the steps for a Docker that we have installed, and for what the host has postponed; they need our package."""
    lines = (known(Check) or {}).get("links", ())
    due = {line["name"] for line in lines if line.get("code") == codes.POSTPONED_DUE}
    if due:
        _run(script="apply.sh", arguments=(APPLIED,), name=_RESUME)
    is_new = installs_missing(data) and (DOCKER in needs.programs or "new-docker" in known(FoundPrograms))
    if is_new or "docker" in due:
        _run(script="new-docker.sh", arguments=(), name=_DNS)


def _note(needs: Needs, version: str) -> None:
    lines = {
        CONSUL: ("consul", f"not installed -> {version}, pinned"),
        DOCKER: ("Docker", "not installed -> installed"),
        COMPOSE: ("Docker Compose 2", "not installed -> installed"),
    }
    for name in needs.programs:
        operations.note_difference(*lines[name])
    for kind, subject in SUBJECTS.items():
        if names := needs.names(kind):
            operations.note_difference(subject, ", ".join(names))


@operation()
def _run(script: str, arguments: tuple[str, ...]) -> operations.Commands:
    yield operations.run_script(script, *arguments, _timeout=operations.INSTALL_SECONDS)
