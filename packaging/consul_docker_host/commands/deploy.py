"""The tasks that deploy to hosts."""

from collections.abc import Sequence
from pathlib import Path

from consul_docker_host.build import last
from consul_docker_host.commands.options import repeated
from consul_docker_host.core.report import say, warn
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import Given, project_file
lazy from consul_docker_host.commands.inventory_keys import lines
lazy from consul_docker_host.package.applications import needs_of
lazy from consul_docker_host.project.start import ignore_secrets
lazy from consul_docker_host.settings.load import load_settings
lazy from pyinfra_deploy import launch
lazy from pyinfra_deploy.new_inventory import make_inventory


def deploy(
    *,
    inventory: str = "",
    limit: str = "",
    waves: str = "1,10%",
    dry: bool = False,
    json: bool = False,
    allow: Sequence[str] | str | None = None,
) -> None:
    """Deploy to the hosts of an inventory, in waves.

    It prints its plan first. Servers go one by one, the leader last; a wave that is not healthy stops the deploy.
    """
    work = _project()
    allowed = _names(allow)
    launch.start(work, "deploy", inventory=inventory, limit=limit, waves=waves, dry=dry, as_json=json, allow=allowed)


def deploy_rollback(
    *,
    inventory: str = "",
    to: str = "",
    limit: str = "",
    waves: str = "1,10%",
    dry: bool = False,
    json: bool = False,
    allow: Sequence[str] | str | None = None,
) -> None:
    """Return the hosts to the former version of the package.

    Each host installs the copy that it has kept. Data, migrations, secrets and host settings stay.
    """
    more = {"to": to, "allow": _names(allow)}
    launch.start(_project(), "rollback", inventory=inventory, limit=limit, waves=waves, dry=dry, as_json=json, **more)


def deploy_remove(
    *,
    inventory: str = "",
    limit: str = "",
    waves: str = "1,10%",
    dry: bool = False,
    json: bool = False,
    allow: Sequence[str] | str | None = None,
) -> None:
    """Remove the package from the hosts of an inventory; keep Consul, Docker and their data."""
    work = _project()
    allowed = _names(allow)
    launch.start(work, "remove", inventory=inventory, limit=limit, waves=waves, dry=dry, as_json=json, allow=allowed)


def deploy_rotate(*, inventory: str = "", expel: str = "", force: bool = False) -> None:
    """Replace the gossip key and tokens on the hosts of an inventory.

    It works on clusters of init and join, ends with a backup, and resumes when it is run again.
    """
    launch.start(
        _project(),
        "rotate",
        inventory=inventory,
        limit="",
        waves="1",
        dry=False,
        as_json=False,
        expel=expel,
        force=force,
    )


def deploy_status(*, inventory: str = "", limit: str = "", json: bool = False) -> None:
    """Show each host's health and drift, its applications, and who deployed."""
    work = _project()
    if reason := last.outdated(work):
        warn(reason)
    launch.start(work, "status", inventory=inventory, limit=limit, waves="1", dry=True, as_json=json)


def deploy_init(*, inventory: str = "fleet.py", servers: str = "", clients: str = "", user: str = "") -> None:
    """Write an inventory from the addresses of servers and clients."""
    work = Workspace()
    settings = load_settings(work.packaging / "settings.toml", *Given(found=project_file()).sources)
    selection = set(settings.docker.applications or ["all"])
    chosen = [each for each in settings.applications if {each.name, "all"} & selection]
    applications = {each.name: bool(needs_of(each, settings, work).data) and not each.data_per_host for each in chosen}
    path = Path(inventory)
    make_inventory(path, servers=servers, clients=clients, user=user, applications=applications)
    is_in_project = path.resolve().is_relative_to(work.project.resolve())
    ignore_secrets(work.project if is_in_project else path.parent)


def deploy_keys() -> None:
    """List the keys of an inventory, with their defaults."""
    for line in lines():
        say(line)


def _names(allow: Sequence[str] | str | None) -> list[str]:
    return [name.strip() for value in repeated(allow) for name in value.split(",") if name.strip()]


def _project() -> Workspace:
    """Return the workspace; raise BuildError for mistakes in its cdh.toml, which the deploy follows."""
    work = Workspace()
    if found := project_file():
        load_settings(work.packaging / "settings.toml", *Given(found=found).sources)
    return work
