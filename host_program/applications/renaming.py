"""Keep an application that the package has dropped running, while its data would be left behind by a new name."""

from __future__ import annotations

from host_program import state
from host_program.applications import compose, directory, mounts, project, selection, serving, storage
from host_program.applications.compose import StartError
from host_program.applications.empty_storage import Successor, has_run, name_in_project
from host_program.applications.mounts import Mount
from host_program.applications.project import Application


def keep_until_replaced(application: Application, former: list[Mount]) -> None:
    """Raise StartError if an application that is new on this host may be this one, and cannot take its place yet."""
    host = application.host
    shipped, started = project.shipped(host), project.started(host)
    if application.name in shipped:
        return
    data = [each for each in former if storage.holds_data(application, each.source)]
    for name in (each for each in shipped if data and each not in started):
        if selection.is_selected(host, name):
            _try_successor(application, Application(host, name))
        elif selection.is_unset(host) or project.key_problem(host):
            _refuse_unselected(application, name, data)


def _try_successor(application: Application, other: Application) -> None:
    try:
        # The other unit may be using its own directory at this moment.
        preview = directory.preview(other, other.host.path(state.APPLICATION_PREVIEW(application.name)))
        config = compose.read_config(other, preview)
        images, _ = compose.pull_images(other, preview, config)
        successor = Successor(other, mounts.as_run(other, preview, config), images, serving.containers(other))
        successor.refuse([each for each in successor.find_losses(has_served=False) if each.owner == application.name])
    except StartError as error:
        raise StartError(f"it keeps running until {other.name} can start: {error.reason}", error.remedy) from None


def _refuse_unselected(application: Application, name: str, data: list[Mount]) -> None:
    """Compare by the package's index, because this host need not have the other application's secrets and images."""
    host = application.host
    entry = project.read_index(host).get(name, {})
    images = entry.get("images", {})
    services = {each.service for each in data if name_in_project(application, each.source) in entry.get("data", ())}
    if services and (services & images.keys() or any(has_run(application, each) for each in images.values())):
        raise StartError(
            f"it keeps running, because {name} may be its new name, and no setting names {name} for this host",
            f"to start {name} here: {selection.start_command(host, name)};"
            f" to run neither: {selection.start_command(host)}",
        )
