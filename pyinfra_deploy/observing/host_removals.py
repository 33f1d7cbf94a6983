"""Observe which packages the installations on the current host would remove. Nothing is changed here."""

import base64
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from pyinfra.api.facts import FactBase

from consul_docker_host.core.versions import newest_within
from pyinfra_deploy import operations
from pyinfra_deploy.facts import ConsulPin, OfferedConsul
from pyinfra_deploy.inventory.additions import CONSUL, SUBJECTS, Kind
from pyinfra_deploy.inventory.content import metadata_of
from pyinfra_deploy.inventory.data import package_name
from pyinfra_deploy.observing.host_state import HostState
from pyinfra_deploy.planning.hosts import Observed, RemovedPackage
from pyinfra_deploy.record.history import Release
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.remote.repository import channels, source_file, source_text
from pyinfra_deploy.steps import consul
from pyinfra_deploy.steps.program_facts import spares_compose
from pyinfra_deploy.steps.releases import DIRECTORY


@dataclass(frozen=True, slots=True, kw_only=True)
class Simulation:
    """The removed packages, each with its programs of a container engine or Consul; and what cannot be simulated."""

    removed: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    unknown: tuple[str, ...] = ()


class SimulatedInstallation(FactBase[Simulation]):
    """The answer of scripts/removals.sh."""

    def command(self, family: str, targets: tuple[str, ...]) -> str:
        """Simulate with the files on standard input."""
        return script.command("removals.sh", family, *targets)

    def process(self, output: list[str]) -> Simulation:
        """Return the parsed lines."""
        removed: dict[str, tuple[str, ...]] = {}
        unknown: list[str] = []
        for line in sorted(output):
            match script.one_line(line).split():
                case ["removes", package, *programs]:
                    removed[package] = tuple(programs)
                case ["unknown", *target]:
                    unknown.append(" ".join(target))
        return Simulation(removed=removed, unknown=tuple(unknown))

    @staticmethod
    def default() -> Simulation:
        """Return the value for an installation that removes nothing."""
        return Simulation()


def encoded_files(files: Mapping[str, bytes]) -> str:
    """Return the standard input of SimulatedInstallation."""
    return "".join(f"{name} {base64.b64encode(content).decode()}\n" for name, content in files.items())


def with_deploy_removals(seen: Observed, state: HostState) -> Observed:
    """Return a host's state with what Consul, our package and the extra packages would remove."""
    installation = _Installation(state)
    if "consul" in state.differences and CONSUL not in seen.needs.programs:
        installation.add_consul()
    if "package" in state.differences:
        installation.add_package()
        installation.targets += state.data["cdh_extra_packages"]
    else:
        installation.targets += state.differences.get(SUBJECTS[Kind.EXTRA], ())
    return _with_simulation(seen, installation.simulate())


def with_rollback_removals(seen: Observed, state: HostState, release: Release | None) -> Observed:
    """Return a host's state with what the return to a release would remove."""
    installation = _Installation(state)
    if release:
        in_repository = operations.exact_name(installation.family, release.name, release.version)
        installation.targets.append(f"{DIRECTORY}/{release.file}" if release.file else in_repository)
    return _with_simulation(seen, installation.simulate())


def _with_simulation(seen: Observed, simulation: Simulation) -> Observed:
    removed = tuple(RemovedPackage(name=name, programs=programs) for name, programs in simulation.removed.items())
    seen = replace(seen, removes=removed, unsimulated=simulation.unknown)
    programs = {program for each in removed for program in each.programs}
    if removed:
        seen = replace(seen, keeps_programs=False, keeps_consul=seen.keeps_consul and not programs)
    # The waves must spare the applications, whose containers stop with their engine.
    if programs - {"consul"} and seen.restarts is not None:
        seen = replace(seen, restarts=seen.started)
    return seen


class _Installation:
    """The arguments and the files of scripts/removals.sh."""

    def __init__(self, state: HostState) -> None:
        self.data = state.data
        self.family = state.installed.family
        self.is_dnf = self.family == "rpm" and not state.installed.is_zypper
        self.targets: list[str] = []
        self.files: dict[str, bytes] = {}

    def add_consul(self) -> None:
        source = str(self.data["cdh_consul"]) or consul.setting_of(self.data)
        if source.endswith((".deb", ".rpm")):
            self._add_file("consul", Path(source))
        elif version := source and self._offered_consul(source):
            self.targets.append(operations.exact_name(self.family, "consul", version))
        if self.targets and self.is_dnf and known(ConsulPin, family=self.family):
            self.targets.insert(0, "--setopt=disable_excludes=main")

    def add_package(self) -> None:
        name = package_name(self.data)
        if spares_compose(self.data):
            self.targets.append("--without-compose")
        if not self.data["cdh_repository_url"]:
            self._add_file(name, operations.local_package(self.data["cdh_packages"], self.family, name))
            return
        self.targets.append(operations.exact_name(self.family, name, self.data["cdh_version"]))
        if self.family == "deb":
            self.files["key.asc"] = Path(self.data["cdh_repository_key"]).read_bytes()
            for channel in channels(self.data["cdh_channel"]):
                text = source_text(self.family, self.data["cdh_repository_url"], channel, name)
                self.files[Path(source_file(self.family, channel)).name] = text.encode()

    def simulate(self) -> Simulation:
        if not self.targets:
            return Simulation()
        files = encoded_files(self.files)
        answer: Simulation = known(SimulatedInstallation, family=self.family, targets=tuple(self.targets), _stdin=files)
        return answer

    def _add_file(self, name: str, package: Path) -> None:
        self.targets.append(f"./{name}{package.suffix}")
        self.files[f"{name}{package.suffix}"] = metadata_of(package)

    def _offered_consul(self, wanted: str) -> str:
        offers = (known(OfferedConsul, family=self.family, lists=lists) for lists in ("present", "temporary"))
        return next(filter(None, (newest_within(versions, wanted) for versions in offers)), "")
