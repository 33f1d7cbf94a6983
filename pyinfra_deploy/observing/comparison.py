"""Derive what a plan needs from the state of the host whose steps have just been planned. Nothing is changed here."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from pyinfra.context import host

from consul_docker_host.core.versions import version_key
from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy.facts import (
    SETTINGS_FILE,
    Stored,
    applied_paths,
    observe,
)
from pyinfra_deploy.inventory.additions import SUBJECTS, Addition, Kind, Needs
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import APPLICATIONS as KEY
from pyinfra_deploy.inventory.data import (
    SETTINGS,
    applications_of,
    key_of,
    must_be_ok,
    package_name,
    private_files_of,
    project_of,
    secret_text,
    text_of,
)
from pyinfra_deploy.inventory.index import applications_index, built_in_selection, package_version, withheld
from pyinfra_deploy.observing import closed_ports
from pyinfra_deploy.observing.host_secrets import changed_secrets, found_secrets, with_wanted
from pyinfra_deploy.observing.new_package import APPLICATIONS, NewPackage, application_at, new_package
from pyinfra_deploy.operations import (
    differences_of_host,
)
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.hosts import ClosedPort, Names, Observed, PackageChange
from pyinfra_deploy.remote.check_report import (
    application_states,
    drift_of,
    is_consul_current,
    is_fine,
    lines_of,
    outdated_applications,
)
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.remote.repository import NAME
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.steps import application_secrets, consul_key
from pyinfra_deploy.steps.consul import file_version
from pyinfra_deploy.steps.package import is_version, local_package
from pyinfra_deploy.steps.programs import needs_of
from pyinfra_deploy.steps.releases import read_history
lazy from host_program.applications import env_file

# By application, the value of each variable.
Values = dict[str, dict[str, str]]
# The subjects of differences that never restart Consul.
_BESIDE_CONSUL = (
    "registry logins",
    "Docker Compose 2",
    "applications with changed files or secrets",
    "consul's pin",
    consul_key.SUBJECT,
    SUBJECTS[Kind.REPOSITORY],
    SUBJECTS[Kind.PACKAGE],
)
# These name each application, so they change when a release adds or removes one.
_UNITS_WITH_APPLICATIONS = (f"/systemd/system/{NAME}.target", f"/docker.service.d/53-{NAME}-applications.conf")


class Comparison:
    """The current host beside its data. ``differences`` has the subjects in which the steps have found one."""

    def __init__(self, *, is_chosen: bool, package: NewPackage | None = None) -> None:
        self.data = host_data()
        self.state = observe("check", "agent")
        self.check, self.installed = self.state.check, self.state.package
        self.differences = differences_of_host()
        self.package = package or new_package(self.data, self.installed.family)
        self.states = application_states(self.check)
        # The data of a host that --limit leaves out were not validated, so its secrets may be missing.
        self.secrets = new_secrets(self.data) if is_chosen else {}
        has_none = self.package is not None and not self.package.applications and not self.states
        self.stored = Stored() if has_none else observe("applications").applications
        compared = self.secrets if self.stored != Stored() else {}
        self.changed_secrets = {name: changed_secrets(self.stored, name, values) for name, values in compared.items()}
        self.is_unread = bool(self.installed.version) and not has_none and self.stored == Stored()

    def as_found(self) -> Observed:
        """Return what the host runs and has stored."""
        # The check lists an application only while it is chosen, and nothing at all if the package is damaged.
        unlisted = dict.fromkeys(self.stored.started, "ok" if self.check else "broken")
        return Observed(
            compared=Outcome(host=host.name, state=State.PLANNED, applications_before=unlisted | self.states),
            applications=self.wanted(),
            started=tuple(self.stored.started),
            restarts=(),
            data={name: tuple(map(one_line, places)) for name, places in self.stored.data.items()},
            required=self._required(),
            history=read_history(),
            is_unread=self.is_unread,
            is_outdated=bool(outdated_applications(self.check)),
            drift=drift_of(self.check, self.data["cdh_may_break"]),
            agent=self.state.agent,
            sees_leader=any(line["state"] == "ok" for line in lines_of(self.check, "joined")),
            secret_values=found_secrets(self.data, self.stored, self.check),
        )

    def _required(self) -> dict[str, Names] | None:
        """Return the variables that each installed application needs; the first releases had no index."""
        required = {each["name"]: tuple(each["variables"]) for each in self.stored.index}
        return None if self.stored.started and not required else required

    def with_changes(self) -> Observed:
        """Return also what the steps would change."""
        files = self.changed_files()
        variables = {name: self.changed_variables(name) for name in self.stored.started}
        secrets = {name: self.changed_secrets.get(name) for name in self.stored.started}
        found = self.as_found()
        return replace(
            found,
            restarts=None if files is None else self.restarts(files),
            variables={name: names for name, names in variables.items() if names},
            secrets={name: tuple(map(one_line, names)) for name, names in secrets.items() if names},
            emptied={name: names for name in self.secrets if (names := self.emptied(name))},
            lacking=tuple(application_secrets.missing_variables(self.data)),
            packages=tuple(self.packages()),
            needs=self._needs(),
            closes=tuple(self._closed_ports(files or set())),
            keeps_programs=files is not None and self.keeps_programs(files),
            keeps_settings=self._keeps_host_settings(),
            keeps_consul=self.keeps_consul(files),
            upgrades_unmanaged_server=self._upgrades_unmanaged_server(),
            secret_values=with_wanted(found, self.data, self.secrets, self.differences),
        )

    def _closed_ports(self, files: set[str]) -> Iterator[ClosedPort]:
        """Yield the ports that the host closes for each application, if it is to run that one."""
        if self.package is None:
            version = self.data["cdh_version"]
            is_newer = not version or version_key(str(version)) > version_key(self.installed.version or "0")
            if "package" in self.differences and is_newer and self.stored.built_in.get("guard", True):
                for name in self.stored.started:
                    yield from closed_ports.of_containers(self.stored, name)
        elif closed_ports.closes_ports(self.package):
            unchanged = set(self.stored.started).difference(self.restarts(files))
            for name in self.package.applications:
                if name in unchanged:
                    yield from closed_ports.of_containers(self.stored, name)
                else:
                    values = values_in(self.package.variables_of(name)) | self.secrets.get(name, {})
                    yield from closed_ports.of_package(self.stored, name, self.package, values)

    def _needs(self) -> Needs:
        needs = needs_of(self.data)
        extras = (Addition(kind=Kind.EXTRA, name=name) for name in self.differences.get(SUBJECTS[Kind.EXTRA], ()))
        return replace(needs, additions=(*needs.additions, *extras))

    def wanted(self) -> Names | None:
        """Return the applications that the host is to run, as it will choose them itself."""
        chosen = application_secrets.selection(self.data, application_secrets.own_settings())
        if self.package is None:
            names = applications_of({**self.data, KEY: chosen})
            # With a repository, the installed version is all that can tell which applications keep data.
            project = project_of(self.data)
            selection = chosen or (project and project.selection) or built_in_selection(self.stored.built_in)
            index = self.stored.index
        else:
            selection = chosen or self.package.selection
            names = chosen_applications(selection, self.package.applications, self.stored.started)
            index = self.package.index
        if selection or names is None:
            return names
        return tuple(name for name in names if name not in withheld(index, self.stored.present))

    def changed_files(self) -> set[str] | None:
        """Return the paths that differ between the installed and the new package; None if that is unknown."""
        if "package" not in self.differences:
            return set()
        if self.package is None:
            return None
        name = self.installed.other or package_name(self.data)
        return self.package.differing(digests_in(ask_once("digests.sh", self.installed.family, name)))

    def restarts(self, files: set[str]) -> Names:
        """Return the applications whose files, variables or secrets change."""
        names = {application_at(path) for path in files if path.startswith(APPLICATIONS)}
        names |= {name for name, changed in self.changed_secrets.items() if changed}
        names |= {name for name, paths in self.stored.watched.items() if {*self.differences, *files} & {*paths}}
        return tuple(sorted(names.union(outdated_applications(self.check))))

    def changed_variables(self, name: str) -> Names:
        """Return the names of an application's variables that change, in its secrets or in the package."""
        names = set(self.changed_secrets.get(name, ()))
        if self.package:
            before = values_in(self.stored.variables.get(name, ""))
            after = values_in(self.package.variables_of(name))
            names |= {key for key in {*before, *after} if before.get(key) != after.get(key)}
        return tuple(sorted(map(one_line, names)))

    def emptied(self, name: str) -> Names:
        """Return the variables that would lose their value; only the line of an optional one may be deleted."""
        index = applications_index(self.data)
        # With a repository, the installed version is all that can tell what the application needs.
        installed = self._required() or {}
        required = installed if index is None else {each.name: each.variables for each in index}
        filled = self.stored.filled.get(name, ())
        values = self.secrets[name]
        expected = dict.fromkeys((*required.get(name, ()), *values))
        return tuple(key for key in expected if key in filled and not values.get(key, "").strip())

    def packages(self) -> Iterator[PackageChange]:
        """Yield the change of our package, and that of Consul's if the inventory names its version."""
        name = package_name(self.data)
        have = self.installed
        if "package" in self.differences:
            yield PackageChange(name=name, before=have.any_version, after=self.new_version(), replaces=have.other)
        source = str(self.data["cdh_consul"])
        if "consul" in self.differences and source:
            version = file_version(source) if source.endswith((".deb", ".rpm")) else source
            yield PackageChange(name="consul", before=observe("consul").consul.version, after=version)

    def new_version(self) -> str:
        """Return the version that the host is to get."""
        family = self.installed.family
        name = package_name(self.data)
        if not self.data["cdh_repository_url"]:
            return package_version(local_package(self.data["cdh_packages"], family, name), family, name)
        is_same = is_version(self.installed, self.data["cdh_version"])
        return self.installed.version if is_same else str(self.data["cdh_version"])

    def keeps_programs(self, files: set[str]) -> bool:
        """Return whether the host is healthy, and nothing changes on it but what belongs to applications."""
        harmless = {"package", "registry logins", consul_key.SUBJECT, *map(ENV_FILE.format, self.secrets)}
        has_same_settings = self.package is not None and self.package.has_settings(self.stored.built_in)
        has_same_files = all(path.startswith(APPLICATIONS) for path in files) and not self.installed.other
        # Half an installation has unpacked files that have not taken effect yet.
        is_settled = self.is_settled() and not self.installed.partial
        return is_settled and has_same_settings and has_same_files and harmless.issuperset(self.differences)

    def keeps_consul(self, files: set[str] | None) -> bool:
        """Return whether only applications, their secrets and their choice are known to change on a server."""
        if self.data["cdh_role"] != "server":
            return False
        harmless = {"package", *_BESIDE_CONSUL, *self._application_secrets()}
        if self._keeps_host_settings():
            harmless.add(SETTINGS_FILE)
        # A package in a repository cannot be read. If it restarts Consul, the host itself waits for the quorum.
        has_same_files = all(map(belongs_to_applications, files or ())) and not self.installed.other
        is_harmless = has_same_files and self._has_same_settings() and harmless.issuperset(self.differences)
        return is_harmless and self.is_consul_settled()

    def _keeps_host_settings(self) -> bool:
        return all(key_of(line[1:]) == SETTINGS[KEY] for line in self.differences.get(SETTINGS_FILE, ()))

    def _has_same_settings(self) -> bool:
        if self.package is None or "package" not in self.differences:
            return True
        built_in = self.stored.built_in or observe("applications").applications.built_in
        return self.package.has_settings(built_in)

    def _application_secrets(self) -> set[str]:
        return {path for path in private_files_of(self.data) if not path.startswith("/etc/consul.d/")}

    def _upgrades_unmanaged_server(self) -> bool:
        has_package = self.installed.version or self.installed.other
        return "consul" in self.differences and not has_package and observe("runs_server").runs_server

    def is_consul_settled(self) -> bool:
        """Return whether Consul runs with the host's present settings, however the applications are."""
        if not self.check or not is_consul_current(self.check):
            return False
        return observe("unapplied").has_applied({*applied_paths(self.data)} - self._application_secrets())

    def is_settled(self) -> bool:
        """Return whether the host is healthy, and runs with its present settings."""
        is_healthy = is_fine(self.check, self.data["cdh_may_break"], must_be_ok(self.data))
        is_current = is_healthy and is_consul_current(self.check)
        return is_current and observe("unapplied").has_applied(applied_paths(self.data))


def belongs_to_applications(path: str) -> bool:
    """Return whether a file of the package changes with its applications, which restarts no Consul."""
    return path.startswith(APPLICATIONS) or path.endswith(_UNITS_WITH_APPLICATIONS)


def chosen_applications(selection: object, shipped: Names, started: Collection[str]) -> Names:
    """Return those of a package's applications that a host with this value of APPLICATIONS may run."""
    words = text_of(selection).lower().replace(",", " ").split() or ["all"]
    # A name that the package lacks stops no application.
    kept = started if set(words).difference(shipped, ("all", "none")) else ()
    return tuple(name for name in shipped if "all" in words or name in words or name in kept)


def new_secrets(data: Mapping[str, Any]) -> Values:
    """Return the variables in the local files that the host is to get for its applications."""
    files = application_secrets.files_of_host(data)
    names = (Path(path).stem for path in files)
    paths = {name: files[ENV_FILE.format(name)] for name in names if ENV_FILE.format(name) in files}
    return {name: values_in(secret_text(Path(path))) for name, path in paths.items()}


def values_in(text: str) -> dict[str, str]:
    """Return the variables of an env file."""
    return {each.name: each.value for each in env_file.entries(text)}


def digests_in(lines: Iterable[str]) -> dict[str, str]:
    """Parse the lines of scripts/digests.sh; dpkg's paths are relative, and rpm lists directories without a digest."""
    entries = (line.partition(" ") for line in lines)
    return {f"/{path.lstrip(' /')}": digest for digest, _, path in entries if digest.strip("0")}
