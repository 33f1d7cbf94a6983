"""Turn the directory of each application into files of the package, with the list by which a host knows them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from consul_docker_host.compose.ports import Binding, check_bindings, conflicts, read_bindings
from consul_docker_host.compose.project import Project
from consul_docker_host.compose.rules import check_project
from consul_docker_host.compose.variables import substitute
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.application_secrets import find_secrets, secrets_file
from consul_docker_host.package.overlay_files import list_overlay
from consul_docker_host.package.plan import APPLICATIONS, Rendered
from consul_docker_host.settings.model import Application, Settings

SHARED_PORT = "use another port; if no host runs both applications, leave one out of docker.applications"


@dataclass(frozen=True, slots=True, kw_only=True)
class Needs:
    """What a host must have for an application: its services' ``images``, and values for its ``variables``.

    ``open_images`` are the names that need a variable which has no value, and ``bindings`` its fixed ports.
    """

    images: tuple[str, ...]
    variables: tuple[str, ...]
    open_images: tuple[str, ...] = ()
    bindings: tuple[Binding, ...] = ()


def render_applications(settings: Settings, work: Workspace) -> list[Rendered]:
    """Return the files of all applications; one BuildError has every mistake."""
    files: list[Rendered] = []
    selected: list[Binding] = []
    mistakes = Mistakes()
    for application in settings.applications:
        with mistakes.collected():
            name, own = application.name, _read(application, settings, work, mistakes)
            files += [
                *own.values(),
                Rendered(path=f"{APPLICATIONS}{name}.files", content=_listed(own.items()).encode()),
            ]
            project = _project(application, own, work)
            check_project(project, secrets_file(name))
            bindings = read_bindings(project)
            errors = [*project.errors, *check_bindings(bindings, _taken_ports(settings))]
            errors += [error for file in own.values() for error in find_secrets(name, file)]
            if {name, "all"} & set(settings.docker.applications):
                errors += [error for binding in bindings for error in conflicts(binding, selected, SHARED_PORT)]
                selected += bindings
            mistakes.errors += sorted(errors, key=_position)
    mistakes.refuse()
    return files


def needs_of(application: Application, settings: Settings, work: Workspace) -> Needs:
    """Return the needs of an application that the build has accepted.

    The names of images have the values of test.variables; a name that needs another variable is left out.
    """
    project = _project(application, _read(application, settings, work, Mistakes()), work)
    given = {"COMPOSE_PROJECT_NAME": application.name}
    variables = {name for value in project.strings for name in substitute(value.text, given)[1]}
    for section in ("configs", "secrets"):
        variables |= {each.get("environment").text for each in project.top.get(section).keys.values()} - {""}
    given |= settings.test.variables
    images = {text: substitute(text, given) for text in (each.get("image").text for each in project.services.values())}
    return Needs(
        images=tuple(sorted({name for name, unset in images.values() if name and not unset})),
        variables=tuple(sorted(variables)),
        open_images=tuple(sorted(text for text, (_, unset) in images.items() if unset)),
        bindings=tuple(read_bindings(project)),
    )


def _project(application: Application, files: Mapping[str, Rendered], work: Workspace) -> Project:
    contents = {name: file.content for name, file in files.items()}
    return Project(shown=work.shown(work.project / application.directory), files=contents).load()


def _taken_ports(settings: Settings) -> dict[tuple[int, str], str]:
    ports = settings.consul.ports
    taken = {(port, "tcp"): "Consul" for _, port in ports}
    taken |= {(port, "udp"): "Consul" for port in (ports.dns, ports.serf_lan, ports.serf_wan)}
    return taken | {(53, "tcp"): "dnsmasq", (53, "udp"): "dnsmasq"}


def _position(error: BuildError) -> tuple[str, int]:
    file, _, line = error.message.partition(": ")[0].rpartition(":")
    return file, int(line) if line.isdecimal() else 0


def _read(application: Application, settings: Settings, work: Workspace, mistakes: Mistakes) -> dict[str, Rendered]:
    """Return the files of one application by their paths in its directory; collect those that cannot be shipped."""
    directory = work.project / application.directory
    for other in (work.project, work.build, work.dist):
        if other.resolve().is_relative_to(directory.resolve()):
            # It would also ship the inventory, its secrets and the previous packages.
            what = "the whole project" if other == work.project else f"{work.shown(other)}, which the build writes"
            raise BuildError(
                f"application {application.name}: directory = {application.directory!r} contains {what}",
                hint=f'move the Compose file and what it mounts into a directory such as "{application.name}"',
            )
    files = {}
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
    return files


def _listed(files: Iterable[tuple[str, Rendered]]) -> str:
    return "".join(f"{file.mode:04o} {file.as_entry().sha256} {name}\n" for name, file in sorted(files))
