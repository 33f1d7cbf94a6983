"""The steps that install and remove our package, in exact versions through apt-get, dnf and zypper."""

import hashlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from pyinfra.api.command import FileUploadCommand, PyinfraCommand, StringCommand
from pyinfra.api.exceptions import DeployError
from pyinfra.context import host

from consul_docker_host.core.invocation import command
from pyinfra_deploy.facts import RELEASES, Installed, observe, pairs_in
from pyinfra_deploy.inventory.additions import SUBJECTS, Kind
from pyinfra_deploy.inventory.content import content_digest
from pyinfra_deploy.inventory.data import package_name
from pyinfra_deploy.inventory.index import file_pattern, local_packages, package_version
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.operations import INSTALL_SECONDS, Change, host_changed, run_script, scope_options
from pyinfra_deploy.record.history import Release
from pyinfra_deploy.remote.check_report import has_lost_files
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.remote.repository import NAME
from pyinfra_deploy.steps.health import LAST_CHECK

CACHE = f"/var/cache/{NAME}"
SPARE_KIB = 64
_REINSTALL = ("--reinstall",)


class MissingPackageError(DeployError, FileNotFoundError):
    """The directory of packages has none for the host."""


def local_package(folder: str, family: str, package_name: str = NAME) -> Path:
    """Return the package of the family with the highest version in ``folder``."""
    packages = local_packages(folder, family, package_name)
    if not packages:
        pattern = file_pattern(family, package_name)
        raise MissingPackageError(f"{folder} contains no {pattern}; {command()} build makes one")
    return packages[-1]


def exact_name(family: str, package: str, version: str) -> str:
    """Return how the package manager names one version of a package."""
    return f"{package}-{version}" if family == "rpm" else f"{package}={version}"


def is_version(have: Installed, version: str) -> bool:
    """Return whether the host has the version; an rpm's revision matters only if ``version`` contains one."""
    installed = have.version
    if have.family == "rpm" and "-" not in version:
        installed = installed.partition("-")[0]
    return installed == version


def installing(family: str, *arguments: str) -> StringCommand:
    """Return the command that installs packages, unless that removes the container engine or Consul without --allow."""
    allowed = instructions_in(host.data.dict()).may_remove
    option = [f"--may-remove={','.join(allowed)}"] if allowed else []
    return run_script("install.sh", family, *option, *scope_options(), *arguments, _timeout=INSTALL_SECONDS)


def installing_file(
    package: Path, family: str, options: Sequence[str], extra: Sequence[str] = ()
) -> list[PyinfraCommand]:
    """Return the commands that install a local package file, with its dependencies."""
    target = f"{CACHE}/{package.name}"
    with package.open("rb") as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()
    upload = [
        run_script("free-space.sh", CACHE, str(package.stat().st_size // 1024 + SPARE_KIB)),
        FileUploadCommand(str(package), target),
    ]
    return [
        *([] if instructions_in(host.data.dict()).uploaded == target else upload),
        run_script("received.sh", target, digest),
        installing(family, *options, target, *extra),
        StringCommand("rm", "-f", target),
    ]


def plan_package(data: Mapping[str, Any], options: Sequence[str], local: Path | None) -> Change | None:
    """Install exactly the ``local`` package file, or else cdh_version from the repository, and the extra packages."""
    have, name, extra = observe().package, package_name(data), tuple(data["cdh_extra_packages"])
    version = package_version(local, have.family, name) if local else str(data["cdh_version"])

    def installing_ours(options: Sequence[str], extra: Sequence[str] = ()) -> list[PyinfraCommand]:
        if local:
            return installing_file(local, have.family, options, extra)
        return [installing(have.family, *options, exact_name(have.family, name, version), *extra)]

    answer = ask_once("missing.sh", have.family, *extra) if extra else []
    missing = [package for package in extra if package in answer]
    differences = {SUBJECTS[Kind.EXTRA]: missing} if missing else {}
    if not is_version(have, version):
        return Change(installing_ours(options, extra), {"package": [_new_version(have, version, name)], **differences})
    commands: list[PyinfraCommand] = [installing(have.family, *missing)] if missing else []
    if has_lost_files(host.connector_data.get(LAST_CHECK)):
        reinstalling = f"{have.version} -> {have.version} to restore its deleted files"
    else:
        digest = content_digest(local, have.family) if local else _offered_digest(have, name)
        reinstalling = _other_content(have, digest) if digest else ""
    if reinstalling:
        return Change([*commands, *installing_ours(_REINSTALL)], {**differences, "package": [reinstalling]})
    return Change(commands, differences) if commands else None


def _offered_digest(have: Installed, name: str) -> str:
    """Return the digest of the installed version in the repository; empty if it cannot be downloaded.

    A published version never changes, but the host's package may have come from a file or another repository.
    """
    refresh = ("refresh",) if host.state.is_executing and host_changed() else ()
    return pairs_in(ask_once("content.sh", name, have.family, have.version, *refresh)).get(have.family, "")


def _new_version(have: Installed, version: str, name: str) -> str:
    """Describe the change of version, with both names if the package replaces another one."""
    if have.other:
        return f"{have.other} {have.other_version} -> {name} {version}"
    before = f"{have.partial} (partly installed)" if have.partial else have.version or "not installed"
    return f"{before} -> {version}"


def _other_content(have: Installed, digest: str) -> str:
    """Describe the change to another build of the installed version; empty if the host has that build."""
    is_same = observe("content").content.get(have.family) == digest
    return "" if is_same else f"{have.version} -> {have.version} with other content"


def plan_kept_package(release: Release) -> Change | None:
    """Install the host's own copy of a package; without one, that version from the host's repository."""
    have = observe().package
    options = _REINSTALL if have.version == release.version else ()
    line = _other_content(have, release.digest) if options else _new_version(have, release.version, release.name)
    if not line:
        return None
    target = f"{RELEASES}/{release.file}" if release.file else exact_name(have.family, release.name, release.version)
    verifying = [run_script("received.sh", target, release.file.partition(".")[0])] if release.file else []
    return Change([*verifying, installing(have.family, *options, target)], {"package": [line]})


def plan_removal(data: Mapping[str, Any]) -> Change | None:
    """Remove the package, or the one that the host has in its place; keep its dependencies, Consul and Docker."""
    have = observe().package
    if not have.any_version:
        return None
    action = "purge" if data["cdh_purge"] is True else "remove"
    removing = run_script("remove.sh", have.family, action, have.other or package_name(data), _timeout=INSTALL_SECONDS)
    return Change([removing], {"package": [f"{have.any_version} -> not installed"]})
