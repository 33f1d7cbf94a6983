"""Find out which of Docker, Compose and Consul a host with cdh_install_missing lacks. Nothing is changed here."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from pyinfra.api.facts import FactBase

from consul_docker_host.snippets.programs import HASHICORP
from pyinfra_deploy.facts import LacksCompose
from pyinfra_deploy.inventory.additions import COMPOSE, CONSUL, DOCKER, Addition, Kind, Needs
from pyinfra_deploy.inventory.data import APPLICATIONS, CONSUL_LATER, INSTALL_MISSING, applications_of
from pyinfra_deploy.inventory.index import applications_index
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.steps import application_secrets, consul

# With one of these in cdh_extra_packages, the user has chosen another engine or version than ours.
_OWN_ENGINE = re.compile(r"docker\.io=.*|(docker-ce|moby-engine|podman|podman-docker)((=|-[0-9]).*)?")


class FoundPrograms(FactBase[list[str]]):
    """The words of scripts/programs-found.sh."""

    def command(self) -> str:
        """Look for the programs."""
        return script.command("programs-found.sh")

    def process(self, output: list[str]) -> list[str]:
        """Return the words."""
        return output[1:]

    @staticmethod
    def default() -> list[str]:
        """Return the value for a host that gives no answer; the next step finds out why it gives none."""
        return ["engine", DOCKER, CONSUL]


class _Prerequisites(FactBase[Needs]):
    def command(self, family: str, url: str, version: str, programs: tuple[str, ...]) -> str:
        """Print what the installation of the programs needs."""
        return script.command("programs-plan.sh", family, url, version, *programs)

    def process(self, output: list[str]) -> Needs:
        """Return the parsed lines."""
        lines = [script.one_line(line).partition(" ") for line in dict.fromkeys(output)]
        return Needs(
            additions=tuple(Addition(kind=Kind(word), name=rest) for word, _, rest in lines if word in set(Kind)),
            obstacles=tuple(rest for word, _, rest in lines if word == "refused"),
        )

    @staticmethod
    def default() -> Needs:
        """Return the value for a host that needs nothing else."""
        return Needs()


def installs_missing(data: Mapping[str, Any]) -> bool:
    """Return whether the deploy sets up a host: the key is on, and the user has decided on its Consul."""
    return data.get(INSTALL_MISSING) is True and bool(data.get("cdh_consul") or instructions_in(data).consul_version)


def needs_of(data: Mapping[str, Any], family: str) -> Needs:
    """Return what the current host lacks. One that lacks nothing is asked no further question."""
    programs = tuple(_missing(data)) if installs_missing(data) else ()
    if not programs:
        return Needs()
    url, version, _ = consul_source(data, family)
    more: Needs = known(_Prerequisites, family=family, url=url, version=version, programs=programs)
    own = (Addition(kind=Kind.PROGRAM, name=name, version=version if name == CONSUL else "") for name in programs)
    return Needs(additions=(*own, *more.additions), obstacles=more.obstacles)


def spares_compose(data: Mapping[str, Any]) -> bool:
    """Return whether the current host is not to get Compose, although a package with applications recommends it."""
    is_named = any("compose" in str(name) for name in data["cdh_extra_packages"])
    return installs_missing(data) and not is_named and not _has_applications(data)


def consul_source(data: Mapping[str, Any], family: str) -> tuple[str, str, str]:
    """Return the URL of Consul's repository, the version to take from it, and the fingerprints of its keys."""
    project = instructions_in(data).project or read_project(None)
    return project.consul_mirror or HASHICORP[family], _consul_version(data), " ".join(project.consul_keys)


def _consul_version(data: Mapping[str, Any]) -> str:
    """Return the series or release; nothing if Consul comes from a file, from the user's repository, or not at all."""
    given = str(data["cdh_consul"])
    if given == CONSUL_LATER or given.endswith((".deb", ".rpm")):
        return ""
    if data["cdh_repository_url"] and CONSUL in data["cdh_extra_packages"]:
        return ""
    return given.partition("-")[0] or consul.setting_of(data)


def _missing(data: Mapping[str, Any]) -> Iterator[str]:
    found = known(FoundPrograms)
    if CONSUL not in found and _consul_version(data):
        yield CONSUL
    if "engine" not in found:
        if any(_OWN_ENGINE.fullmatch(str(name)) for name in data["cdh_extra_packages"]):
            return
        yield DOCKER
    if _has_applications(data) and (DOCKER not in found or known(LacksCompose)):
        yield COMPOSE


def _has_applications(data: Mapping[str, Any]) -> bool:
    chosen = application_secrets.selection(data, application_secrets.own_settings())
    names = applications_of({**data, APPLICATIONS: chosen})
    return bool(applications_index(data) if names is None else names)
