"""Decide which Consul a host gets, by cdh_consul or else by consul.version of the project, and pin it."""

import re
from collections.abc import Mapping
from typing import Any

from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta, operation
from pyinfra.context import host

from consul_docker_host.core.versions import is_within, newest_within, series_between, version_key
from pyinfra_deploy import operations
from pyinfra_deploy.facts import ConsulPin, ConsulProgramVersion, Installed, OfferedConsul
from pyinfra_deploy.inventory.data import CONSUL_LATER
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.steps import consul_key, names

INSTALL, PIN = names.INSTALL_CONSUL, names.PIN_CONSUL


class OtherConsulError(DeployError):
    """The host has a Consul that the deploy must not replace, or cannot get the wanted one."""


def setting_of(data: Mapping[str, Any]) -> str:
    """Return the project's consul.version, unless the inventory leaves Consul out or has it installed in a version."""
    is_named = any(re.match(r"consul(=|-[0-9])", str(package)) for package in data["cdh_extra_packages"])
    return "" if is_named or data["cdh_consul"] == CONSUL_LATER else instructions_in(data).consul_version or ""


def install_and_pin(data: Mapping[str, Any]) -> list[OperationMeta]:
    """Add the steps for Consul, and return those after which the host applies its settings.

    The pin moves last, so that no later upgrade of the system completes a change at which the deploy has stopped.
    """
    given, setting, manager = str(data["cdh_consul"]), setting_of(data), data["cdh_manager"]
    if not given and not setting:
        return []
    have, source = operations.installed(manager, "consul"), given or setting
    if not given and not have.version:
        if program := known(ConsulProgramVersion):
            require_program(program, setting)
            return []
        if "consul" in data["cdh_extra_packages"]:
            source = ""  # that step may add the repository first, and the pin chooses the version
    if source and not host.state.is_executing:
        if source != CONSUL_LATER and not source.endswith((".deb", ".rpm")) and not is_within(have.version, source):
            consul_key.require_verified(data)
        require_change(have, source, is_setting=not given)
    done = [operations.install_consul(source=source, manager=manager, name=INSTALL)] if source else []
    can_pin = given != CONSUL_LATER and not have.is_zypper
    if can_pin and (version := pin_for(given, setting, known(ConsulPin, family=have.family))):
        pin(version=version, family=have.family, name=PIN)
    return done


def pin_for(given: str, setting: str, former: str) -> str:
    """Return the series or release to pin; nothing for an exact cdh_consul on a host that nobody has pinned."""
    version = operations.file_version(given) if given.endswith((".deb", ".rpm")) else given or setting
    number = re.match(r"[0-9]+(\.[0-9]+)+", version)
    return number[0] if number and (setting or former or is_series(given)) else ""


def is_series(source: str) -> bool:
    """Return whether a value of cdh_consul is a series."""
    return bool(re.fullmatch(r"[0-9]+\.[0-9]+", source))


def require_program(program: str, setting: str) -> None:
    """Refuse a Consul of another version that did not come as the package consul."""
    if not is_within(program, setting):
        remedy = f'replace the program yourself, or set cdh_consul = "{CONSUL_LATER}" to keep it'
        raise refusal(program, setting, f"it is not from the package consul: {remedy}")


def require_change(have: Installed, source: str, *, is_setting: bool) -> None:
    """Refuse a change of Consul that the user may not mean, before anything is changed.

    A new project names a version whatever its hosts run, so the setting moves only a Consul that was pinned before.
    """
    if not (is_setting or is_series(source)) or is_within(have.version, source):
        return
    key = "consul.version" if is_setting else "cdh_consul"
    keep = f'to keep it, set {key} = "{".".join(have.version.split(".")[:2])}"'
    if have.version and version_key(have.version) > version_key(source):
        raise refusal(have.version, source, f"{keep}; only a file or a release in cdh_consul downgrades Consul", key)
    between = series_between(have.version, source)
    if is_setting and have.version and not known(ConsulPin, family=have.family):
        upgrade = f'to upgrade it, set cdh_consul = "{between or source}"'
        raise refusal(have.version, source, f"it was never pinned: {keep}; {upgrade}")
    if between:
        step = f'Consul moves at most two series at a time, so first deploy {key} = "{between}"'
        raise refusal(have.version, source, f"{step}; {keep}", key)
    if not is_setting:
        return
    # With the former key, the host cannot read which releases there are.
    if consul_key.is_outdated():
        return
    offers = (known(OfferedConsul, family=have.family, lists=lists) for lists in ("present", "temporary"))
    if not any(newest_within(versions, source) for versions in offers):
        operations.note_difference("consul", f"{have.version or 'not installed'} -> {source}")
        raise operations.NotOfferedError(source)


def refusal(version: str, wanted: str, remedy: str, key: str = "consul.version") -> OtherConsulError:
    """Note the difference for the report, and return the error."""
    operations.note_difference("consul", f"{version}, but {key} is {wanted}")
    return OtherConsulError(f'has Consul {version}, but {key} is "{wanted}"; {remedy}')


@operation()
def pin(version: str, family: str) -> operations.Commands:
    """Keep upgrades of the system within a series or at a release of Consul, as install.sh does."""
    former = known(ConsulPin, family=family)
    if former == version:
        host.noop(f"consul is pinned to {version}")
        return
    operations.note_difference("consul's pin", f"{former or 'none'} -> {version}")
    yield StringCommand(script.pin_command(family, version))
