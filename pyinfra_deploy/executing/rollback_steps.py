"""The steps of a rollback on one host: choose its former applications, and install a package that it has kept."""

from collections.abc import Mapping
from typing import Any

from pyinfra.api.operation import OperationMeta
from pyinfra.context import host

from pyinfra_deploy.facts import SETTINGS_FILE, observe
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import APPLICATIONS, SETTINGS, text_of
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.operations import (
    add_step,
)
from pyinfra_deploy.remote.check_report import outdated_applications
from pyinfra_deploy.steps import application_secrets, applications
from pyinfra_deploy.steps.files import former_lines
from pyinfra_deploy.steps.health import plan_apply, wait_until_healthy
from pyinfra_deploy.steps.names import APPLY, INSTALL
from pyinfra_deploy.steps.old_package import refuse_old_package
from pyinfra_deploy.steps.package import plan_kept_package


def rolled_back() -> None:
    """Install the wanted release, and wait until the host is healthy."""
    data = host_data()
    told = instructions_in(host.data.dict())
    paths = (SETTINGS_FILE,)
    state = observe("unapplied", "check")
    refuse_old_package(data)
    applications.note_states()
    done = _choose(data) if told.chooses else []
    if told.release:
        done.append(add_step(INSTALL, plan_kept_package, told.release))
    # An interrupted command may have written the choice, or installed the package, without applying it.
    is_unapplied = told.chooses and not state.has_applied(paths)
    if done or is_unapplied or outdated_applications(state.check):
        add_step(APPLY, plan_apply, paths, done)
    wait_until_healthy(data)


def deployed_selection(settings: str) -> str:
    """Return the applications that a deploy has written into a host's settings; empty if it has left the choice."""
    lines = former_lines(settings, (SETTINGS[APPLICATIONS],))
    return str(application_secrets.selection({APPLICATIONS: ""}, "\n".join(lines)) or "")


def _choose(data: Mapping[str, Any]) -> list[OperationMeta]:
    is_chosen = text_of(data[APPLICATIONS]) == deployed_selection(observe().settings)
    return [] if is_chosen else [applications.write_choice(data)]
