"""Decide which Consul a host gets, by cdh_consul, by consul.version or by its servers, and pin it."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta
from pyinfra.context import host

from consul_docker_host.core.invocation import command
from consul_docker_host.core.versions import (
    DEFAULT_CONSUL,
    is_within,
    newest_within,
    series_between,
    series_in,
    version_key,
)
from pyinfra_deploy.facts import Installed, observe
from pyinfra_deploy.inventory.data import CONSUL_LATER, INSTALL_MISSING
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.operations import Change, add_step, differences_of_host, run_script
from pyinfra_deploy.remote.agent import requesting
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.steps import consul_key, names
from pyinfra_deploy.steps.package import exact_name, installing, installing_file


class OtherConsulError(DeployError):
    """The host has a Consul that the deploy must not replace, or cannot get the wanted one."""


class NotOfferedError(DeployError):
    """No repository of the host has the wanted Consul."""

    def __init__(self, wanted: str) -> None:
        super().__init__(
            f"no repository of this host has Consul {wanted}: add HashiCorp's, or set cdh_consul to a package "
            f'({command()} consul makes one), or to "{CONSUL_LATER}" if Consul comes later; '
            "with cdh_install_missing = True, the deploy adds HashiCorp's on a host without Consul"
        )


class UnknownSeriesError(DeployError):
    """The host needs Consul, and might get one that is newer than that of its servers."""

    def __init__(self, *_: object) -> None:
        super().__init__(
            "needs the Consul of its servers, and no server that has one answers; "
            "repeat the deploy when they answer, or set consul.version in cdh.toml to their series"
        )


def setting_of(data: Mapping[str, Any]) -> str:
    """Return the project's consul.version, unless the inventory leaves Consul out or has it installed in a version."""
    is_overridden = _extra_version(data) or data["cdh_consul"] == CONSUL_LATER
    return "" if is_overridden else instructions_in(data).consul_version or ""


def _extra_version(data: Mapping[str, Any]) -> str:
    found = (re.fullmatch(r"consul(?:=|-(?=[0-9]))(.*)", str(package)) for package in data["cdh_extra_packages"])
    return next((each[1] for each in found if each), "")


def named_version(data: Mapping[str, Any]) -> str:
    """Return the series or release that the inventory or cdh.toml names; empty if neither does."""
    source = str(data["cdh_consul"]) or _extra_version(data) or setting_of(data)
    number = re.match(r"[0-9]+(\.[0-9]+)+", file_version(source) if source.endswith((".deb", ".rpm")) else source)
    return number[0] if number else ""


def takes_default(data: Mapping[str, Any]) -> bool:
    """Return whether a host is to have the program consul, and nobody has chosen its version."""
    project = instructions_in(data).project
    is_left_out = "consul" in data["cdh_may_break"] or (project and project.has_agent_container)
    return not (data["cdh_consul"] or named_version(data) or is_left_out)


def default_of(data: Mapping[str, Any]) -> str:
    """Return the series for the current host if it lacks Consul, and nobody has chosen one; otherwise nothing."""
    state = observe()
    is_asked_for = data[INSTALL_MISSING] or "consul" in data["cdh_extra_packages"] or not state.package.any_version
    # An agent may also run in a container of the user's.
    has_consul = "consul" in state.programs or "runs Consul" in state.signs
    if has_consul or not is_asked_for or not takes_default(data) or ask_once("consul.sh") != ["asked"]:
        return ""
    series = instructions_in(data).cluster_series
    if series == "":
        raise UnknownSeriesError
    return series or DEFAULT_CONSUL


def install_and_pin(data: Mapping[str, Any]) -> list[OperationMeta]:
    """Add the steps for Consul, and return those after which the host applies its settings.

    The pin moves last, so that no later upgrade of the system completes a change at which the deploy has stopped.
    """
    given, default = str(data["cdh_consul"]), default_of(data)
    setting = setting_of(data) or default
    source, version = given or setting, named_version(data) or default
    if not source and not version and "consul" in data["cdh_extra_packages"] and not observe().pin:
        version = series_in(observe("consul").consul.version)
    if not source and not version:
        return []
    have = observe("consul").consul
    if setting and not given and not have.version:
        if program := ask_once("consul.sh")[1:]:
            require_program(program[-1], setting)
            return []
        if "consul" in data["cdh_extra_packages"]:
            source = ""  # that step may add the repository first, and the pin chooses the version
    if source and not host.state.is_executing:
        if source != CONSUL_LATER and not source.endswith((".deb", ".rpm")) and not is_within(have.version, source):
            consul_key.require_verified(data)
        require_change(have, source, is_setting=not given)
    done = [add_step(names.INSTALL_CONSUL, _plan_installation, source)] if source else []
    if version and not have.is_zypper:
        add_step(names.PIN_CONSUL, _plan_pin, version)
    return done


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
    keep = f'to keep it, set {key} = "{series_in(have.version)}"'
    if have.version and version_key(have.version) > version_key(source):
        raise refusal(have.version, source, f"{keep}; only a file or a release in cdh_consul downgrades Consul", key)
    between = series_between(have.version, source)
    if is_setting and have.version and not observe().pin:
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
    if not find_offered(source, "present", "temporary"):
        differences_of_host()["consul"] = [f"{have.version or 'not installed'} -> {source}"]
        raise NotOfferedError(source)


def refusal(version: str, wanted: str, remedy: str, key: str = "consul.version") -> OtherConsulError:
    """Note the difference for the report, and return the error."""
    differences_of_host()["consul"] = [f"{version}, but {key} is {wanted}"]
    return OtherConsulError(f'has Consul {version}, but {key} is "{wanted}"; {remedy}')


def _plan_pin(version: str) -> Change | None:
    """Keep upgrades of the system within a series or at a release of Consul, as install.sh does."""
    state = observe()
    pinning = run_script("pin.sh", state.package.family, version)
    return (
        None if state.pin == version else Change([pinning], {"consul's pin": [f"{state.pin or 'none'} -> {version}"]})
    )


def _plan_installation(source: str) -> Change | None:
    """Install Consul from a local package file, or in this series or release from the host's own repositories."""
    have = observe("consul").consul
    is_file = source.endswith((".deb", ".rpm"))
    wanted = file_version(source) if is_file else source
    is_there = f"{have.version}-".startswith(f"{wanted}-") if is_file and wanted else is_within(have.version, wanted)
    if source == CONSUL_LATER or is_there:
        return None
    differences = {"consul": [f"{have.version or 'not installed'} -> {wanted}"]}
    if not is_file and host.state.is_executing and not (wanted := find_offered(source, "refreshed")):
        raise NotOfferedError(source)
    # Consul's package restarts the agent by itself.
    handing_over = [requesting("hand-over")] if have.version else []
    if is_file:
        return Change([*handing_over, *installing_file(Path(source), have.family, pin_options())], differences)
    name = exact_name(have.family, "consul", wanted)
    return Change([*handing_over, installing(have.family, *pin_options(), name)], differences)


def pin_options() -> tuple[str, ...]:
    """Return the option for a version outside of the pin. apt installs an exact one anyway; dnf has an exclusion."""
    state = observe()
    is_excluded = state.package.family == "rpm" and not state.package.is_zypper and state.pin
    return ("--setopt=disable_excludes=main",) if is_excluded else ()


def find_offered(wanted: str, *lists: str) -> str:
    """Return the newest wanted Consul of the host's repositories, by the first of offered.sh's lists that has one."""
    offers = (ask_once("offered.sh", observe().package.family, each) for each in lists)
    return next(filter(None, (newest_within(" ".join(versions).split(), wanted) for versions in offers)), "")


def file_version(path: str) -> str:
    """Return the version in the file name of Consul's deb or rpm."""
    name = Path(path).name
    if name.endswith(".rpm"):
        return name.removeprefix("consul-").rsplit(".", 2)[0]
    return name.split("_")[1] if "_" in name else ""
