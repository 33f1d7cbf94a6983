"""Prepare all hosts at once before the first wave: upload the package, and pull the images. Nothing restarts here."""

import base64
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.host import Host
from pyinfra.context import ctx_host
from pyinfra.context import host as current

from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy.facts import (
    observe,
)
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import Hosts, package_name, private_files_of, secret_text
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.observing.new_package import NewPackage, new_package
from pyinfra_deploy.operations import (
    PULL_SECONDS,
    run_script,
)
from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.planning.risks import grouped, listed
from pyinfra_deploy.remote.questions import ask_script
from pyinfra_deploy.remote.script import one_line, text_of
from pyinfra_deploy.ssh.session import (
    Tell,
    complaint_of,
    connector_arguments,
    run_on_host,
    session,
)
from pyinfra_deploy.steps.names import LOG_IN
from pyinfra_deploy.steps.package import CACHE, SPARE_KIB
lazy from host_program.applications import compose_files

UPLOAD = "Upload the package"
PULL = "Pull the images"
# A larger file is none that Compose reads to find the images.
COMPOSE_FILE_BYTES = 256 * 1024


@dataclass(kw_only=True)
class Prepared:
    """By host, the path of its package and the images that do not exist; and the hosts that have failed."""

    uploaded: dict[str, str] = field(default_factory=dict)
    missing: dict[str, list[dict[str, str]]] = field(default_factory=dict)
    faults: tuple[Outcome, ...] = ()

    def missing_images(self) -> list[str]:
        """Return a line for each image that does not exist."""
        found = ((tuple(each.values()), host) for host, images in self.missing.items() for each in images)
        return [
            f"{application} needs the image {image}, which {listed(hosts)} cannot pull: {reason}"
            for (application, image, reason), hosts in grouped(found)
        ]


def prepare_hosts(hosts: Hosts, fleet: Fleet, tell: Tell) -> Prepared:
    """Prepare the hosts that get a package, or whose applications start or restart."""
    chosen = {name: hosts[name] for name in fleet.changing if fleet.observed[name].packages or to_pull(fleet, name)}
    # A refusal names the hosts in the order of the inventory, whichever answers first.
    prepared = Prepared(missing={name: [] for name in chosen})
    with session(chosen, tell) as opened:

        def upload(host: Host) -> None:
            is_wanted = any(each.name == package_name(hosts[host.name]) for each in fleet.observed[host.name].packages)
            if is_wanted and (package := package_of(host.name, fleet)):
                tell(host.name, UPLOAD)
                prepared.uploaded[host.name] = send(package.path)
            tell(host.name, "")

        def pull(host: Host) -> None:
            kept = instructions_in(hosts[host.name]).kept_package
            if (names := to_pull(fleet, host.name)) and (package := kept or package_of(host.name, fleet)):
                tell(host.name, PULL)
                projects = {name: project_of(package, name) for name in sorted(names)}
                prepared.missing[host.name] = pull_images(projects)
            tell(host.name, "")

        opened.each(upload, step=UPLOAD)
        opened.each(pull, step=PULL)
        prepared.faults = tuple(opened.faults.values())
    return prepared


def to_pull(fleet: Fleet, host: str) -> set[str]:
    """Return the applications whose images a host can pull now; none if it lacks a login, or they are unknown."""
    lacks_login = LOG_IN in fleet.steps(host) and not fleet.logs_in_early(host)
    if lacks_login or fleet.observed[host].restarts is None:
        return set()
    return fleet.starting(host) | fleet.restarting(host)


def package_of(host: str, fleet: Fleet) -> NewPackage | None:
    """Return the local package of the current host, which has this name."""
    history = fleet.observed[host].history
    return new_package(host_data(), history.family if history else observe().package.family)


def send(package: Path) -> str:
    """Upload the package to the current host, and return its path there."""
    host, target = ctx_host.get(), f"{CACHE}/{package.name}"
    fault = f"{target} cannot be written"
    run_on_host(run_script("make-room.sh", CACHE, str(package.stat().st_size // 1024 + SPARE_KIB)), fault)
    if not host.put_file(str(package), target, **connector_arguments(host)):
        raise DeployError(complaint_of(host) or fault)
    return target


def pull_images(projects: Mapping[str, Any]) -> list[dict[str, str]]:
    """Pull the images of these projects on the current host, and return those that do not exist."""
    output = ask_script("if-python.sh", text_of("pull.py"), str(PULL_SECONDS), stdin=json.dumps(projects))
    return [{key: one_line(text) for key, text in each.items()} for each in json.loads(output[-1])] if output else []


def project_of(package: NewPackage, name: str) -> dict[str, Any]:
    """Return what scripts/pull.py needs of an application."""
    files = {path: content for path, content in package.files_of(name).items() if len(content) <= COMPOSE_FILE_BYTES}
    # In a rollback the host's own secrets stay.
    is_rollback = instructions_in(current.data.dict()).kept_package is not None
    given = {} if is_rollback else private_files_of(host_data())
    secrets = given.get(ENV_FILE.format(name))
    return {
        "files": {path: base64.b64encode(content).decode() for path, content in files.items()},
        "compose_files": compose_files.choose(files),
        "variables": package.variables_of(name),
        "secrets": secret_text(Path(secrets)) if secrets else None,
    }
