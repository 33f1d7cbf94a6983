"""The steps for a host's applications: choose them before the package starts one, and install Compose."""

from collections.abc import Mapping
from typing import Any

from pyinfra.api.operation import OperationMeta
from pyinfra.context import host

from pyinfra_deploy.facts import observe
from pyinfra_deploy.inventory.data import APPLICATIONS, SETTINGS, applications_of, key_of, settings_lines
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.operations import INSTALL_SECONDS, Change, add_step, run_script
from pyinfra_deploy.remote.check_report import application_states
from pyinfra_deploy.steps.files import OWN_KEYS, plan_settings
from pyinfra_deploy.steps.health import LAST_CHECK
from pyinfra_deploy.steps.names import CHOOSE

# The state of each application before the steps, by which `cdh deploy` plans its waves.
STATES = "consul_docker_host_applications"


def note_states() -> None:
    """Record which applications the host runs, and how they are."""
    host.connector_data[LAST_CHECK] = check = observe("check").check
    host.connector_data[STATES] = application_states(check)


def write_choice(data: Mapping[str, Any]) -> OperationMeta:
    """Add the step that writes the line of cdh_applications, or removes it; other lines name files of the package."""
    key = SETTINGS[APPLICATIONS]
    lines = tuple(line for line in settings_lines(data) if key_of(line) == key)
    return add_step(CHOOSE, plan_settings, lines, kept=tuple(sorted(OWN_KEYS - {key})))


def may_need_compose(data: Mapping[str, Any]) -> bool:
    """Return whether the host may run an application, and the plan has not found its Compose yet."""
    return applications_of(data) != () and not instructions_in(data).only_applications


def plan_compose(data: Mapping[str, Any]) -> Change | None:
    """Install Compose 2 if it is needed, or if the installed package turns out to have an application for the host.

    The package only recommends it, which a package manager may be set to ignore.
    """
    state = observe("lacks_compose")
    if state.lacks_compose and (applications_of(data) or application_states(observe("check").check)):
        installing = run_script("compose.sh", state.package.family, _timeout=INSTALL_SECONDS)
        return Change([installing], {"Docker Compose 2": ["not installed"]})
    return None
