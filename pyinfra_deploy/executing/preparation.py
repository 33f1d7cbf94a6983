"""Prepare all hosts at once before the first wave: upload the package, and pull the images. Nothing restarts here."""

import base64
import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.host import Host
from pyinfra.context import host as current

from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy import operations
from pyinfra_deploy.host import host_data
from pyinfra_deploy.inventory.data import Hosts, package_name, secret_text
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.observing.new_package import NewPackage, new_package
from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.planning.risks import grouped, listed
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.remote.plan_facts import MissingImages
from pyinfra_deploy.ssh.session import Session, Tell, complaint_of, connector_arguments, session
from pyinfra_deploy.steps import application_secrets
from pyinfra_deploy.steps.names import LOG_IN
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
            if is_wanted and (package := package_of_host()):
                tell(host.name, UPLOAD)
                prepared.uploaded[host.name] = send(opened, host, package.path)
            tell(host.name, "")

        def pull(host: Host) -> None:
            kept = instructions_in(hosts[host.name]).kept_package
            if (names := to_pull(fleet, host.name)) and (package := kept or package_of_host()):
                tell(host.name, PULL)
                projects = json.dumps({name: project_of(package, name) for name in sorted(names)})
                prepared.missing[host.name] = known(MissingImages, seconds=operations.PULL_SECONDS, _stdin=projects)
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


def package_of_host() -> NewPackage | None:
    """Return the local package of the current host."""
    data = host_data()
    return new_package(data, operations.installed(data["cdh_manager"], package_name(data)).family)


def send(opened: Session, host: Host, package: Path) -> str:
    """Upload the package, and return its path on the host."""
    arguments = connector_arguments(opened.state, host)
    size = str(package.stat().st_size // 1024 + operations.SPARE_KIB)
    target = f"{operations.CACHE}/{package.name}"
    has_room, _ = host.run_shell_command(operations.run_script("make-room.sh", operations.CACHE, size), **arguments)
    if not has_room or not host.put_file(str(package), target, **arguments):
        raise DeployError(complaint_of(host) or f"{target} cannot be written")
    return target


def project_of(package: NewPackage, name: str) -> dict[str, Any]:
    """Return what scripts/pull.py needs of an application."""
    files = {path: content for path, content in package.files_of(name).items() if len(content) <= COMPOSE_FILE_BYTES}
    # In a rollback the host's own secrets stay.
    is_rollback = instructions_in(current.data.dict()).kept_package is not None
    given = {} if is_rollback else application_secrets.files_of(host_data())
    secrets = given.get(ENV_FILE.format(name))
    return {
        "files": {path: base64.b64encode(content).decode() for path, content in files.items()},
        "compose_files": compose_files.choose(files),
        "variables": package.variables_of(name),
        "secrets": secret_text(Path(secrets)) if secrets else None,
    }
