"""Recognize a host whose package is too old for the deploy, and say how its package manager upgrades it."""

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.context import host

from consul_docker_host.core.invocation import command
from pyinfra_deploy.facts import observe
from pyinfra_deploy.inventory.data import package_name
from pyinfra_deploy.inventory.index import local_packages
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.steps.package import exact_name

TOO_OLD = "has a package of a release before 0.6.0, which the deploy cannot manage"


@dataclass(frozen=True, slots=True, kw_only=True)
class Upgrade:
    """The commands that upgrade a host as root, after the local file ``package``, if any, has been copied there."""

    commands: tuple[str, ...]
    package: Path | None = None

    @property
    def first_step(self) -> str:
        """The words that ask for a build if the package does not exist yet; else empty."""
        if self.package is None or self.package.exists():
            return ""
        return f"run {command()} build, put the name of its package in place of {self.package.name}, and "


class OldPackageError(DeployError):
    """The host's package is too old; the text has the upgrade."""


def needed_upgrade(data: Mapping[str, Any]) -> Upgrade | None:
    """Return how the current host gets the package of these data; None unless its own package is too old."""
    if not observe().has_old_package:
        return None
    name = package_name(data)
    have = observe().package
    manager = "zypper" if have.is_zypper else "dnf" if have.family == "rpm" else "apt-get"
    if data["cdh_repository_url"]:
        target = shlex.quote(exact_name(have.family, name, data["cdh_version"]))
        commands = {
            "apt-get": ("apt-get update", f"apt-get install -y {target}"),
            "dnf": (f"dnf install -y --refresh {target}",),
            "zypper": ("zypper refresh", f"zypper install -y {target}"),
        }
        return Upgrade(commands=commands[manager])
    directory = instructions_in(host.data.dict()).source or data["cdh_packages"]
    packages = local_packages(directory, have.family, name)
    package = packages[-1] if packages else Path(directory, f"NEW.{have.family}")
    options = "-y --allow-unsigned-rpm" if have.is_zypper else "-y"
    return Upgrade(commands=(f"{manager} install {options} {shlex.quote(f'./{package.name}')}",), package=package)


def refuse_old_package(data: Mapping[str, Any]) -> None:
    """Raise OldPackageError if the current host's package is too old."""
    if upgrade := needed_upgrade(data):
        copy = f"{upgrade.first_step}copy {upgrade.package} to the host, then " if upgrade.package else ""
        raise OldPackageError(f"{TOO_OLD}; to upgrade it, {copy}run there as root: {' && '.join(upgrade.commands)}")
