"""Turn the directory of each application into files of the package, with the list by which a host knows them."""

from __future__ import annotations

from collections.abc import Iterable

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.overlay_files import list_overlay
from consul_docker_host.package.plan import APPLICATIONS, Rendered
from consul_docker_host.settings.model import Application, Settings


def render_applications(settings: Settings, work: Workspace) -> list[Rendered]:
    """Return the files of all applications; one BuildError has every mistake."""
    files: list[Rendered] = []
    mistakes = Mistakes()
    for application in settings.applications:
        with mistakes.collected():
            own = _read(application, settings, work)
            home = f"{APPLICATIONS}{application.name}"
            files += [*own.values(), Rendered(path=f"{home}.files", content=_listed(own.items()).encode())]
    mistakes.refuse()
    return files


def _read(application: Application, settings: Settings, work: Workspace) -> dict[str, Rendered]:
    """Return the files of one application by their paths in its directory."""
    directory = work.project / application.directory
    for other in (work.project, work.build, work.dist):
        if other.resolve().is_relative_to(directory.resolve()):
            # It would also ship the inventory, its secrets and the previous packages.
            what = "the whole project" if other == work.project else f"{work.shown(other)}, which the build writes"
            raise BuildError(
                f"application {application.name}: directory = {application.directory!r} contains {what}",
                hint=f'move the Compose file and what it mounts into a directory such as "{application.name}"',
            )
    files, mistakes = {}, Mistakes()
    for file in list_overlay(directory, without=[work.project / name for name in settings.application_images]):
        origin = work.shown(directory / file.name)
        if file.fault:
            shown = origin if origin.isprintable() else repr(origin)
            mistakes.errors.append(BuildError(f"{shown}: {file.fault.replace('the overlay', 'the directory')}"))
            continue
        files[file.name] = Rendered(
            path=f"{APPLICATIONS}{application.name}/{file.name}",
            content=(directory / file.name).read_bytes(),
            mode=0o755 if file.is_executable else 0o644,
            origin=origin,
        )
    mistakes.refuse()
    return files


def _listed(files: Iterable[tuple[str, Rendered]]) -> str:
    return "".join(f"{file.mode:04o} {file.as_entry().sha256} {name}\n" for name, file in sorted(files))
