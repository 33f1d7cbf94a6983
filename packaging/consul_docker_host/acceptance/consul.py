"""Choose the Consul of the test hosts: that of the settings, the user's file, or the one that is built from source."""

import os
import re
import shutil
import zipfile
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from consul_docker_host.acceptance.subject import ConsulLimits
from consul_docker_host.consul_release import download, index
from consul_docker_host.core.architectures import architecture_of, is_program
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import stage, warn
from consul_docker_host.core.run import run
from consul_docker_host.core.versions import DEFAULT_CONSUL
from consul_docker_host.core.workspace import file_digest
from consul_docker_host.testbed import consul_binary as binaries
lazy from host_program.consul import access, releases

DEB = b"!<arch>\n"
FORMS = "the program consul, HashiCorp's zip or Consul's deb"


@dataclass(frozen=True, slots=True, kw_only=True)
class Consul:
    """A program for the test hosts. The name of its directory identifies its content: images are cached by that.

    ``instead_of`` describes the Consul of the settings if this is another one.
    """

    program: Path
    version: str
    instead_of: str = ""

    def __str__(self) -> str:
        return f"Consul {self.version}" + (f", not {self.instead_of}" if self.instead_of else "")

    @property
    def package_version(self) -> str:
        """The version as dpkg and rpm accept it."""
        return self.version.replace("-", "~")


@dataclass(frozen=True, slots=True, kw_only=True)
class Wanted:
    """The series or release that the settings name, and its key. Without ``is_binding`` it is only a default."""

    version: str
    key: str
    is_binding: bool = True

    def __str__(self) -> str:
        return f"{self.version} of {self.key}"

    def is_met_by(self, version: str) -> bool:
        """Return whether a program's version, such as 2.0.3+ent, is this release or belongs to this series."""
        return bool(re.match(rf"{re.escape(self.version)}(?!\d)", version))


def wanted_by(table: Mapping[str, Any]) -> Wanted:
    """Return the Consul that hosts run with this table [consul] of the settings."""
    tag = download.TAG.search(table["image"])
    # A company's own image may have a version of its own.
    of_image = tag[1] if tag and releases.is_usable(releases.series_of(tag[1])) else ""
    if table["run"] == "container" and of_image:
        return Wanted(version=of_image, key="consul.image")
    if table["version"]:
        return Wanted(version=table["version"], key="consul.version")
    return Wanted(version=DEFAULT_CONSUL, key="the defaults", is_binding=False)


def choose(table: Mapping[str, Any], *, file: str, is_strict: bool, folder: Path) -> Consul:
    """Return the Consul to test with; a copy of ``file`` is put below ``folder``.

    If it is not that of the settings, warn; with ``is_strict``, raise BuildError.
    """
    wanted, named = wanted_by(table), os.environ.get(binaries.VARIABLE, "")
    if not (file or named):
        return _of_settings(wanted, is_strict=is_strict)
    given = f"--consul {file}" if file else f"{binaries.VARIABLE}={named}"
    consul = _of_file(Path(file), folder) if file else _of_release(named)
    if wanted.is_met_by(consul.version) or not wanted.is_binding:
        return consul
    reason = f"{given}: is Consul {consul.version}, not {wanted}"
    if is_strict:
        raise BuildError(reason, hint=f"name a Consul {wanted.version}, change {wanted.key}, or leave out --strict")
    warn(reason)
    return replace(consul, instead_of=str(wanted))


def limits_of(settings: Mapping[str, Any], version: str, *, is_init: bool = False) -> ConsulLimits:
    """Return what a Consul of this version cannot do with these settings."""
    table = settings["consul"]
    key = releases.SERVICES_TOKEN
    # In a cluster of `init`, the default token registers them if the level lets it register services.
    level = (table["access"] or "keys") if is_init else ""
    is_closed = is_init and level not in access.REGISTERING
    is_lost = (table["acl"] == "deny" or is_closed) and settings["services"] and not releases.has(version, key)
    cause = f'access = "{level}" in a cluster of init' if is_closed else 'acl = "deny"'
    reason = f"Consul {version} cannot register [[services]] with {cause}; {releases.upgrade_for(key)}"
    is_certain = not is_closed or bool(table["join_token_file"] or table["join_token_command"])
    return ConsulLimits(
        has_dns_token=releases.has(version, releases.DNS_TOKEN),
        unregistered=reason if is_lost else "",
        is_on_real_hosts=is_certain and not releases.has(wanted_by(table).version, key),
    )


def _of_release(version: str) -> Consul:
    with stage(f"getting Consul {version}"):
        return Consul(program=binaries.consul_binary(version), version=version)


def _of_settings(wanted: Wanted, *, is_strict: bool) -> Consul:
    index.mirror()  # a wrong address is a mistake, not an outage
    try:
        release = index.release_of(wanted.version)
    except BuildError as error:
        return _without_site(wanted, error.message, is_strict=is_strict)
    try:
        return _of_release(release)
    except binaries.UnavailableError as error:
        return _without_site(wanted, error.message, is_strict=is_strict)


def _without_site(wanted: Wanted, reason: str, *, is_strict: bool) -> Consul:
    """Return the newest release of the series in the cache, else the one that is built from source."""
    buildable = binaries.VERSIONS[0]
    usable = [*binaries.cached_releases(wanted.version), *filter(wanted.is_met_by, [buildable])]
    if usable:
        warn(f"{reason}\n  the test runs Consul {usable[0]}, which may not be the newest of {wanted.version}")
        return _of_release(usable[0])
    remedy = f"give Consul {wanted.version} with --consul FILE, or set {index.MIRROR_VARIABLE} to a mirror of the site"
    if is_strict and wanted.is_binding:
        raise BuildError(f"--strict: the test needs Consul {wanted}\n{reason}", hint=remedy)
    warn(f"{reason}\n  the test runs Consul {buildable}, which can be built from source, not {wanted}\n  {remedy}")
    return replace(_of_release(buildable), instead_of=str(wanted))


def _of_file(path: Path, folder: Path) -> Consul:
    program = folder / "consul"
    try:
        _extract(path, program)
        version = _supported_version(program)
    except BuildError as error:
        raise BuildError(f"--consul {path}: {error.message}", hint=error.hint) from error
    own = folder / file_digest(program)[:12]
    own.mkdir()
    return Consul(program=program.rename(own / "consul"), version=version)


def _supported_version(program: Path) -> str:
    machine = binaries.architecture()
    if not is_program(program):
        raise BuildError("has no program for Linux", hint=f"give {FORMS}, for linux_{machine}")
    if (found := architecture_of(program)) != machine:
        raise BuildError(f"is built for {found or 'another architecture'}", hint=f"give one for linux_{machine}")
    version = binaries.version_of(program)
    if not releases.is_usable(releases.series_of(version)):
        raise BuildError(f"is Consul {version}, which is not supported", hint=f"give one of {releases.SUPPORTED}")
    return version


def _extract(path: Path, program: Path) -> None:
    """Copy the program out of the user's file, which need not be executable."""
    if not path.is_file() or not os.access(path, os.R_OK):
        raise BuildError("is not a readable file", hint=f"give {FORMS}")
    with path.open("rb") as file:
        head = file.read(len(DEB))
    if head.startswith(b"PK"):
        try:
            with zipfile.ZipFile(path) as archive, archive.open("consul") as source, program.open("wb") as target:
                shutil.copyfileobj(source, target)
        except (zipfile.BadZipFile, zlib.error, KeyError, EOFError, RuntimeError) as error:
            raise BuildError("is not a complete zip with the program consul", hint="download it again") from error
    elif head == DEB:
        tree = program.with_name("deb")
        hint = "give a complete deb on a machine with dpkg-deb, or HashiCorp's zip"
        run(["dpkg-deb", "--extract", str(path.absolute()), str(tree)], hint=hint)
        packed = tree / "usr/bin/consul"
        if not packed.is_file() or not packed.resolve().is_relative_to(tree.resolve()):
            raise BuildError("has no program /usr/bin/consul", hint=f"give {FORMS}")
        packed.resolve().rename(program)
    else:
        shutil.copyfile(path, program)
