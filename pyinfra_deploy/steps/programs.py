"""The steps of cdh_install_missing: find and install the Docker, Compose and Consul that a host lacks."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta

from pyinfra_deploy.facts import APPLIED, key_arguments, observe
from pyinfra_deploy.inventory.additions import COMPOSE, CONSUL, DOCKER, SET_UP, SUBJECTS, Addition, Kind, Needs
from pyinfra_deploy.inventory.data import APPLICATIONS, CONSUL_LATER, INSTALL_MISSING, applications_of
from pyinfra_deploy.inventory.index import applications_index
from pyinfra_deploy.operations import INSTALL_SECONDS, Change, add_step, run_script
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.steps import application_secrets, consul, names
lazy from host_program.health import codes

_DNS = "Set the DNS of the new Docker"
_RESUME = "Finish what a firewall had postponed"
# With one of these in cdh_extra_packages, the user has chosen another engine or version than ours.
_OWN_ENGINE = re.compile(r"docker\.io=.*|(docker-ce|moby-engine|podman|podman-docker)((=|-[0-9]).*)?")


class UnavailableError(DeployError):
    """The host lacks a program that the deploy cannot install there."""


def installs_missing(data: Mapping[str, Any]) -> bool:
    """Return whether the deploy sets up a host."""
    return data.get(INSTALL_MISSING) is True


def needs_of(data: Mapping[str, Any]) -> Needs:
    """Return what the current host lacks. One that lacks nothing is asked no further question."""
    programs = tuple(_missing(data)) if installs_missing(data) else ()
    if not programs:
        return Needs()
    url, version, _ = _consul_source(data)
    answer = ask_once("programs-plan.sh", observe().package.family, url, version, *programs)
    lines = [one_line(line).partition(" ") for line in dict.fromkeys(answer)]
    own = (Addition(kind=Kind.PROGRAM, name=name, version=version if name == CONSUL else "") for name in programs)
    more = (Addition(kind=Kind(word), name=rest) for word, _, rest in lines if word in set(Kind))
    return Needs(additions=(*own, *more), obstacles=tuple(rest for word, _, rest in lines if word == "refused"))


def install(data: Mapping[str, Any], needs: Needs) -> list[OperationMeta]:
    """Add the step that installs the missing programs, if there are any."""
    if needs.obstacles:
        raise UnavailableError("\n".join(needs.obstacles))
    if not needs.programs:
        return []
    url, version, keys = _consul_source(data)
    subjects = {CONSUL: "consul", DOCKER: "Docker", COMPOSE: "Docker Compose 2"}
    results = {name: f"{version}, pinned" if name == CONSUL else "installed" for name in needs.programs}
    differences = {subjects[name]: [f"not installed -> {result}"] for name, result in results.items()}
    differences |= {subject: [", ".join(needs.names(kind))] for kind, subject in SUBJECTS.items() if needs.names(kind)}
    installing = run_script("programs-install.sh", url, version, keys, *needs.programs, _timeout=INSTALL_SECONDS)
    # Compose alone belongs to a release of applications, which is also possible while servers are down.
    return [add_step(names.COMPOSE if needs.programs == (COMPOSE,) else SET_UP, Change, [installing], differences)]


def finish_docker(data: Mapping[str, Any], needs: Needs) -> None:
    """Add the steps for a Docker that we have installed, and for what the host has postponed; they need our package."""
    state = observe("check")
    due = {line["name"] for line in (state.check or {}).get("links", ()) if line.get("code") == codes.POSTPONED_DUE}
    if due:
        add_step(_RESUME, Change, [run_script("apply.sh", APPLIED, _timeout=INSTALL_SECONDS)])
    is_new = installs_missing(data) and (DOCKER in needs.programs or "new-docker" in state.programs)
    if is_new or "docker" in due:
        add_step(_DNS, Change, [run_script("new-docker.sh", _timeout=INSTALL_SECONDS)])


def spares_compose(data: Mapping[str, Any]) -> bool:
    """Return whether the current host is not to get Compose, although a package with applications recommends it."""
    is_named = any("compose" in str(name) for name in data["cdh_extra_packages"])
    return installs_missing(data) and not is_named and not _has_applications(data)


def _consul_source(data: Mapping[str, Any]) -> tuple[str, str, str]:
    """Return the URL of Consul's repository, the version to take from it, and the fingerprints of its keys."""
    deb, rpm, keys = key_arguments(data)
    return rpm if observe().package.family == "rpm" else deb, _consul_version(data), keys


def _consul_version(data: Mapping[str, Any]) -> str:
    """Return the series or release; nothing if Consul comes from a file, from the user's repository, or not at all."""
    given = str(data["cdh_consul"])
    if given == CONSUL_LATER or given.endswith((".deb", ".rpm")):
        return ""
    if data["cdh_repository_url"] and CONSUL in data["cdh_extra_packages"]:
        return ""
    return given.partition("-")[0] or consul.setting_of(data) or consul.default_of(data)


def _missing(data: Mapping[str, Any]) -> Iterator[str]:
    found = observe().programs
    if CONSUL not in found and _consul_version(data):
        yield CONSUL
    if "engine" not in found:
        if any(_OWN_ENGINE.fullmatch(str(name)) for name in data["cdh_extra_packages"]):
            return
        yield DOCKER
    if _has_applications(data) and (DOCKER not in found or observe("lacks_compose").lacks_compose):
        yield COMPOSE


def _has_applications(data: Mapping[str, Any]) -> bool:
    chosen = application_secrets.selection(data, application_secrets.own_settings())
    names = applications_of({**data, APPLICATIONS: chosen})
    return bool(applications_index(data) if names is None else names)
