"""The steps of a rollback on one host: choose its former applications, and install a package that it has kept."""

from collections.abc import Mapping
from typing import Any

from pyinfra.api.operation import OperationMeta, operation
from pyinfra.context import host

from pyinfra_deploy import operations
from pyinfra_deploy.facts import SETTINGS_FILE, Check, HostSettings, IsApplied
from pyinfra_deploy.host import host_data, wait_until_healthy
from pyinfra_deploy.inventory.data import APPLICATIONS, SETTINGS, text_of
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.record.history import Release
from pyinfra_deploy.remote.comparison import ask_at_once, known
from pyinfra_deploy.steps import application_secrets, applications
from pyinfra_deploy.steps.names import APPLY, INSTALL
from pyinfra_deploy.steps.old_package import HasOldPackage, refuse_old_package
from pyinfra_deploy.steps.releases import DIRECTORY


def rolled_back() -> None:
    """Install the wanted release, and wait until the host is healthy."""
    data = host_data()
    told = instructions_in(host.data.dict())
    paths = (SETTINGS_FILE,)
    ask_at_once([(HostSettings, {}), (IsApplied, {"paths": paths}), (Check, {}), (HasOldPackage, {})])
    refuse_old_package(data)
    applications.note_states()
    done = _choose(data) if told.chooses else []
    if told.release:
        done.append(install_kept(release=told.release, manager=data["cdh_manager"], name=INSTALL))
    # An interrupted command may have written the choice, or installed the package, without applying it.
    is_unapplied = told.chooses and not known(IsApplied, paths=paths)
    if done or is_unapplied or operations.outdated_applications(known(Check)):
        operations.apply(paths=paths, after=tuple(done), name=APPLY)
    wait_until_healthy(data)


def deployed_selection(settings: str) -> str:
    """Return the applications that a deploy has written into a host's settings; empty if it has left the choice."""
    lines = operations.former_lines(settings, (SETTINGS[APPLICATIONS],))
    return str(application_secrets.selection({APPLICATIONS: ""}, "\n".join(lines)) or "")


def _choose(data: Mapping[str, Any]) -> list[OperationMeta]:
    is_chosen = text_of(data[APPLICATIONS]) == deployed_selection(known(HostSettings))
    return [] if is_chosen else [applications.write_choice(data)]


@operation()
def install_kept(release: Release, manager: str) -> operations.Commands:
    """Install the host's own copy of a package; without one, that version from the host's repository."""
    have = operations.installed(manager, release.name)
    options: tuple[str, ...] = ()
    if have.version != release.version:
        operations.note_new_version(have, release.version, release.name)
    elif operations.has_other_content(have, release.digest, release.name):
        options = ("--reinstall",)
    else:
        return
    target = operations.exact_name(have.family, release.name, release.version)
    if release.file:
        target = f"{DIRECTORY}/{release.file}"
        yield operations.run_script("received.sh", target, release.file.partition(".")[0])
    yield operations.installing(have.family, *options, target)
