"""Observe which packages the installations on the current host would remove. Nothing is changed here."""

import base64
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from pyinfra_deploy.facts import (
    RELEASES,
)
from pyinfra_deploy.inventory.additions import CONSUL, SUBJECTS, Kind
from pyinfra_deploy.inventory.content import metadata_of
from pyinfra_deploy.inventory.data import package_name
from pyinfra_deploy.observing.comparison import Comparison
from pyinfra_deploy.planning.hosts import Observed, RemovedPackage
from pyinfra_deploy.record.history import Release
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.remote.repository import channels, source_file, source_text
from pyinfra_deploy.steps import consul
from pyinfra_deploy.steps.package import exact_name, local_package
from pyinfra_deploy.steps.programs import spares_compose


def encoded_files(files: Mapping[str, bytes]) -> str:
    """Return the standard input of scripts/removals.sh."""
    return "".join(f"{name} {base64.b64encode(content).decode()}\n" for name, content in files.items())


def with_deploy_removals(seen: Observed, state: Comparison) -> Observed:
    """Return a host's state with what Consul, our package and the extra packages would remove."""
    installation = _Installation(state)
    if "consul" in state.differences and CONSUL not in seen.needs.programs:
        installation.add_consul()
    if "package" in state.differences:
        installation.add_package()
        installation.targets += state.data["cdh_extra_packages"]
    else:
        installation.targets += state.differences.get(SUBJECTS[Kind.EXTRA], ())
    return with_simulation(seen, installation.simulate())


def with_rollback_removals(seen: Observed, state: Comparison, release: Release | None) -> Observed:
    """Return a host's state with what the return to a release would remove."""
    installation = _Installation(state)
    if release:
        in_repository = exact_name(installation.family, release.name, release.version)
        installation.targets.append(f"{RELEASES}/{release.file}" if release.file else in_repository)
    return with_simulation(seen, installation.simulate())


def with_simulation(seen: Observed, lines: Iterable[str]) -> Observed:
    """Add the output of scripts/removals.sh: the removed packages with their programs, and what it cannot simulate."""
    entries = [line.split() for line in sorted(set(lines))]
    removed = tuple(
        RemovedPackage(name=words[1], programs=tuple(words[2:])) for words in entries if words[:1] == ["removes"]
    )
    unknown = tuple(" ".join(words[1:]) for words in entries if words[:1] == ["unknown"])
    seen = replace(seen, removes=removed, unsimulated=unknown)
    programs = {program for each in removed for program in each.programs}
    if removed:
        seen = replace(seen, keeps_programs=False, keeps_consul=seen.keeps_consul and not programs)
    # The waves must spare the applications, whose containers stop with their engine.
    if programs - {"consul"} and seen.restarts is not None:
        seen = replace(seen, restarts=seen.started)
    return seen


class _Installation:
    """The arguments and the files of scripts/removals.sh."""

    def __init__(self, state: Comparison) -> None:
        self.data = state.data
        self.family = state.installed.family
        self.targets: list[str] = []
        self.files: dict[str, bytes] = {}

    def add_consul(self) -> None:
        source = str(self.data["cdh_consul"]) or consul.setting_of(self.data) or consul.default_of(self.data)
        if source.endswith((".deb", ".rpm")):
            self._add_file("consul", Path(source))
        elif version := source and consul.find_offered(source, "present", "temporary"):
            self.targets.append(exact_name(self.family, "consul", version))
        if self.targets:
            self.targets[:0] = consul.pin_options()

    def add_package(self) -> None:
        name = package_name(self.data)
        if spares_compose(self.data):
            self.targets.append("--without-compose")
        if not self.data["cdh_repository_url"]:
            self._add_file(name, local_package(self.data["cdh_packages"], self.family, name))
            return
        self.targets.append(exact_name(self.family, name, self.data["cdh_version"]))
        if self.family == "deb":
            self.files["key.asc"] = Path(self.data["cdh_repository_key"]).read_bytes()
            for channel in channels(self.data["cdh_channel"]):
                text = source_text(self.family, self.data["cdh_repository_url"], channel, name)
                self.files[Path(source_file(self.family, channel)).name] = text.encode()

    def simulate(self) -> list[str]:
        files = encoded_files(self.files)
        return ask_once("removals.sh", self.family, *self.targets, stdin=files) if self.targets else []

    def _add_file(self, name: str, package: Path) -> None:
        self.targets.append(f"./{name}{package.suffix}")
        self.files[f"{name}{package.suffix}"] = metadata_of(package)
