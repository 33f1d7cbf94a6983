"""Turn the directory of each application into files of the package, with the list by which a host knows them."""

import contextlib
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from consul_docker_host.compose.mounts import lasting_mounts, mounts_of
from consul_docker_host.compose.needs import as_started, env_files_outside, host_files, host_variables
from consul_docker_host.compose.ports import Binding, check_bindings, conflicts, read_bindings
from consul_docker_host.compose.project import Project
from consul_docker_host.compose.rules import check_project
from consul_docker_host.compose.validator import without_new_keys
from consul_docker_host.compose.variables import VARIABLE, as_far_as_known, substitute
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.application_ignored import describe_ignored, list_ignored, refuse_ignored
from consul_docker_host.package.application_names import check_names, name_warnings
from consul_docker_host.package.application_secrets import (
    packaged_databases,
    removal,
    secrets_file,
    secrets_in,
    written_secrets,
)
from consul_docker_host.package.overlay import check_line_ends
from consul_docker_host.package.overlay_files import Found, list_overlay
from consul_docker_host.package.plan import APPLICATIONS, Rendered
from consul_docker_host.package.secrets import Suspects, collecting, refuse_secret_files
from consul_docker_host.package.symlinks import copy_note
from consul_docker_host.settings.model import Application, Settings
from consul_docker_host.settings.sources import PROJECT_FILE, Source, parse_toml
lazy from host_program.applications import env_file

SHARED_PORT = "use another port; if no host runs both applications, name only one in docker.applications"
_NO_SYMLINKS = "applications get plain files: a container cannot follow a symlink out of its mount"


@dataclass(frozen=True, slots=True, kw_only=True)
class Needs:
    """What a host must have for an application: its services' ``images``, and values for its ``variables``.

    ``open_images`` are the names that need a variable which has no value, and ``bindings`` its fixed ports.
    ``data`` names the volumes and paths in which it keeps data, of which each host has its own copy.
    ``files`` are the host's files that Compose reads, each with whether it is an env file.
    """

    images: tuple[str, ...]
    variables: tuple[str, ...]
    open_images: tuple[str, ...] = ()
    bindings: tuple[Binding, ...] = ()
    data: tuple[str, ...] = ()
    files: tuple[tuple[str, bool], ...] = ()
    awaits_job: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Notes:
    """What a build says about the applications: ``warnings`` of data at risk, and ``lines`` on where data is kept."""

    warnings: tuple[str, ...]
    lines: tuple[str, ...]


def render_applications(settings: Settings, work: Workspace, suspects: Suspects | None = None) -> list[Rendered]:
    """Return the files of all applications; one BuildError has every mistake.

    A caller with ``suspects`` prints the advice for them.
    """
    with collecting(settings, work, suspects) as own:
        return _render(settings, work, own)


def _render(settings: Settings, work: Workspace, suspects: Suspects) -> list[Rendered]:
    files: list[Rendered] = []
    selected: list[Binding] = []
    projects, index = [], []
    mistakes = Mistakes()
    for application in settings.applications:
        with mistakes.collected():
            name, own = application.name, _read(application, settings, work, mistakes)
            files += own.values()
            project = _project(application, own, work)
            beside = _beside(application, project, own, settings)
            files += beside.values()
            digests = {ending: file.as_entry().sha256 for ending, file in beside.items()}
            index.append(_index_entry(application, project) | {"digests": digests})
            projects.append((application, project))
            check_project(project, secrets_file(name))
            bindings = read_bindings(project)
            errors = without_new_keys(project.errors, project, _values(application))
            errors = [*errors, *check_bindings(bindings, _taken_ports(settings))]
            errors += [error for file in own.values() for error in check_line_ends(file)]
            errors += secrets_in(application, project, own, suspects)
            errors += _exposed(application, project, settings, work, suspects)
            errors += refuse_ignored(project, _ignored(application, settings, work), _values(application))
            if not settings.docker.applications or {name, "all"} & set(settings.docker.applications):
                errors += [error for binding in bindings for error in conflicts(binding, selected, SHARED_PORT)]
                selected += bindings
            mistakes.errors += sorted(errors, key=_position)
    mistakes.errors += check_names(projects, settings)
    mistakes.refuse()
    if index:
        files.append(Rendered(path=f"{APPLICATIONS}index.json", content=f"{json.dumps(index, indent=2)}\n".encode()))
    return files


def needs_of(application: Application, settings: Settings, work: Workspace) -> Needs:
    """Return the needs of an application that the build has accepted.

    Images, ports and profiles follow the package's variables, which test.variables override. The name of an image that
    needs another variable is left out.
    """
    project = project_of(application, settings, work)
    given = _values(application)
    variables = {name for value in project.strings for name in substitute(value.text, given)[1]}
    for section in ("configs", "secrets"):
        variables |= {each.get("environment").text for each in project.top.get(section).keys.values()} - {""}
    given |= settings.test.variables
    project = as_started(project, given)
    images = {text: substitute(text, given) for text in _images(project)}
    return Needs(
        images=tuple(sorted({name for name, unset in images.values() if name and not unset})),
        variables=tuple(sorted(variables - set(application.variables))),
        open_images=tuple(sorted(text for text, (_, unset) in images.items() if unset)),
        bindings=tuple(read_bindings(project)),
        data=_data(application, project),
        files=tuple(host_files(project, given).items()),
        awaits_job=_awaits_job(project),
    )


def notes_of(settings: Settings, work: Workspace, sources: Sequence[Source] = ()) -> Notes:
    """Return the notes, also for applications with mistakes, which `render_applications` reports."""
    warnings: list[str] = []
    lines = []
    for application in settings.applications:
        with contextlib.suppress(BuildError):
            name = application.name
            project = project_of(application, settings, work)
            directory, other = work.project / application.directory, application.variables.get(VARIABLE, "")
            warnings += name_warnings(name, project, directory, settings.test.variables, sources, own=other)
            if data := _data(application, project):
                lines.append(f"application {name} keeps data in {', '.join(data)}")
            if ignored := _ignored(application, settings, work):
                lines.append(f"application {name} has files that git ignores: {describe_ignored(ignored)}")
    return Notes(warnings=tuple(warnings), lines=tuple(lines))


def project_of(application: Application, settings: Settings, work: Workspace) -> Project:
    """Return the Compose project of the files that the package has of an application."""
    return _project(application, _read(application, settings, work, Mistakes()), work)


def mounted_paths(settings: Settings, work: Workspace) -> Iterator[str]:
    """Yield the absolute paths that the applications mount; `render_applications` reports their mistakes."""
    for application in settings.applications:
        with contextlib.suppress(BuildError):
            for name, service in project_of(application, settings, work).services.items():
                mounts = mounts_of(name, service, _values(application))
                yield from (mount.source for mount in mounts if mount.source.startswith("/"))


def _exposed(
    application: Application, project: Project, settings: Settings, work: Workspace, suspects: Suspects
) -> Iterator[BuildError]:
    """Yield the errors for passwords in the settings and in Compose, for databases, and for files of secrets."""
    sources: list[Source] = []
    path = work.project / PROJECT_FILE
    # The file only gives the line of a variable, and the settings may have come from another one.
    with contextlib.suppress(BuildError, OSError):
        sources += [parse_toml(PROJECT_FILE, path.read_bytes())] if application.variables else []
    yield from written_secrets(application, project, sources, suspects)
    # Hosts may have other values than tests, so the defaults count as well.
    values = _values(application)
    yield from packaged_databases(project, (values, {**values, **settings.test.variables}), suspects)
    found = _list(application, settings, work)
    yield from refuse_secret_files(work, work.project / application.directory, found, suspects, removal)


def _beside(
    application: Application, project: Project, own: Mapping[str, Rendered], settings: Settings
) -> dict[str, Rendered]:
    """Return the files beside an application's directory by their endings; a change of one of them is an update."""
    policies = (service.get("pull_policy").text for service in project.services.values())
    may_pull = any(policy == "always" or "$" in policy for policy in policies)
    texts = {
        "files": _listed(own.items()),
        # By this list a host keeps the files that an earlier package has shipped.
        "exclude": "".join(f"{pattern}\n" for pattern in application.exclude),
        "variables": env_file.as_text(application.variables),
        "env-files": "".join(f"{path}\n" for path in env_files_outside(project)),
        "release": f"{settings.package.version}\n" if may_pull else "",
    }
    return {
        ending: Rendered(path=f"{APPLICATIONS}{application.name}.{ending}", content=text.encode())
        for ending, text in texts.items()
        if text
    }


def _values(application: Application) -> dict[str, str]:
    return {**application.variables, VARIABLE: application.name}


def _index_entry(application: Application, project: Project) -> dict[str, object]:
    """Return what the deploy must know of an application before it changes a host."""
    return {
        "name": application.name,
        "variables": host_variables(project, _values(application)),
        "defaults": list(application.variables),
        "data": _data(application, project),
        "images": {
            name: as_far_as_known(service.get("image").text, _values(application))
            for name, service in project.services.items()
        },
        **({"data_per_host": True} if application.data_per_host else {}),
        **({"secret_owners": dict(application.secret_owners)} if application.secret_owners else {}),
    }


def _images(project: Project) -> Iterator[str]:
    for service in project.services.values():
        yield from (each.get("image").text for each in (service, *service.get("pre_start").items))
        yield from (
            each.get("source").text for each in service.get("volumes").items if each.get("type").text == "image"
        )


def _awaits_job(project: Project) -> bool:
    awaited = (each for service in project.services.values() for each in service.get("depends_on").keys.values())
    return any(each.get("condition").text == "service_completed_successfully" for each in awaited)


def _data(application: Application, project: Project) -> tuple[str, ...]:
    return tuple(dict.fromkeys(mount.shown for mount in lasting_mounts(project, _values(application))))


def _project(application: Application, files: Mapping[str, Rendered], work: Workspace) -> Project:
    contents = {name: file.content for name, file in files.items()}
    shown = work.shown(work.project / application.directory)
    return Project(shown=shown, files=contents, exclude=application.exclude).load()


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
    for file in _list(application, settings, work):
        origin = work.shown(directory / file.name)
        if file.fault:
            shown = origin if origin.isprintable() else repr(origin)
            fault = file.fault.replace("the overlay", "the directory")
            path = f'"{file.name}" or a directory above it' if file.name.isprintable() else "its directory"
            hint = f"if it is data, add {path} to exclude in [[applications]]" if file.name else ""
            mistakes.add(f"{shown}: {fault}", hint=hint)
            continue
        symlink = file.copied_directory or (file.name if file.link else "")
        files[file.name] = Rendered(
            path=f"{APPLICATIONS}{application.name}/{file.name}",
            content=directory / file.name,
            mode=0o755 if file.is_executable else 0o644,
            origin=origin,
            note=copy_note(work.shown(directory / symlink), _NO_SYMLINKS) if symlink else "",
        )
    return files


def _list(application: Application, settings: Settings, work: Workspace) -> list[Found]:
    directory = work.project / application.directory
    images = [work.project / each for each in settings.application_images]
    return list_overlay(directory, images, application.exclude, application=work.shown(directory))


def _ignored(application: Application, settings: Settings, work: Workspace) -> list[str]:
    return list_ignored(application, work.project, _list(application, settings, work))


def _listed(files: Iterable[tuple[str, Rendered]]) -> str:
    return "".join(f"{file.mode:04o} {file.as_entry().sha256} {name}\n" for name, file in sorted(files))
