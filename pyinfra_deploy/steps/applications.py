"""The steps for a host's applications: choose them before the package starts one, and install Compose."""

from collections.abc import Callable, Collection, Mapping
from typing import Any

from pyinfra.api.operation import OperationMeta, operation
from pyinfra.context import host

from pyinfra_deploy import operations
from pyinfra_deploy.facts import Check, LacksCompose
from pyinfra_deploy.inventory.data import APPLICATIONS, NOT_SET, SETTINGS, applications_of, key_of, settings_lines
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.remote.check_report import Drift
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.steps.names import CHOOSE, COMPOSE

_SPARED = "consul_docker_host_spared"
# The state of each application before the steps, by which `cdh deploy` plans its waves.
STATES = "consul_docker_host_applications"
# The host's latest check, whose warnings about applications and data `cdh deploy` shows.


def sparing(steps: Callable[[], object], planned: Mapping[str, Collection[Drift]]) -> Callable[[], object]:
    """Return steps that do not wait for an application that the accepted plan has found stopped, while it stays so."""

    def add_steps() -> object:
        stopped = (each for each in planned.get(host.name, ()) if each.is_stopped)
        host.connector_data[_SPARED] = tuple(f"{each.code}:{each.application}" for each in stopped)
        return steps()

    return add_steps


def spared_lines() -> tuple[str, ...]:
    """Return the lines of the current host's check that may be broken, each as CODE:APPLICATION."""
    return tuple(host.connector_data.get(_SPARED, ()))


def note_states() -> None:
    """Record which applications the host runs, and how they are."""
    host.connector_data[operations.LAST_CHECK] = check = known(Check)
    host.connector_data[STATES] = operations.application_states(check)


def choose(data: Mapping[str, Any]) -> list[OperationMeta]:
    """Add the step that writes only this key; the others follow the installation, because they name its files."""
    return [] if data[APPLICATIONS] in NOT_SET else [write_choice(data)]


def write_choice(data: Mapping[str, Any]) -> OperationMeta:
    """Add the step that writes the line of cdh_applications, or removes it."""
    key = SETTINGS[APPLICATIONS]
    lines = tuple(line for line in settings_lines(data) if key_of(line) == key)
    kept = tuple(sorted(operations.OWN_KEYS - {key}))
    return operations.settings_block(lines=lines, kept=kept, name=CHOOSE)


def add_compose(data: Mapping[str, Any], family: str) -> None:
    """Add the step that installs Compose, unless the host is to run no application, or the plan has found it."""
    names = applications_of(data)
    if names != () and not instructions_in(host.data.dict()).only_applications:
        install_compose(family=family, is_needed=bool(names), name=COMPOSE)


@operation()
def install_compose(family: str, is_needed: bool) -> operations.Commands:
    """Install Compose 2 if it is needed, or if the installed package turns out to have an application for the host.

    The package only recommends it, which a package manager may be set to ignore.
    """
    if known(LacksCompose) and (is_needed or operations.application_states(known(Check))):
        operations.note_difference("Docker Compose 2", "not installed")
        yield operations.run_script("compose.sh", family, _timeout=operations.INSTALL_SECONDS)
