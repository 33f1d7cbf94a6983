"""Review the applications that the builder's rules accept: Compose's verdict, what hosts need, and what may fail.

These are warnings, because a host may have a file, an image or a variable that the build cannot see.
"""

import posixpath
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from consul_docker_host.compose.mounts import ON, mounts_of
from consul_docker_host.compose.needs import as_started, host_variables
from consul_docker_host.compose.project import ENV, Project
from consul_docker_host.compose.shapes import check_shape
from consul_docker_host.compose.validator import Verdict, env_files, validate
from consul_docker_host.compose.variables import UNKNOWN, VARIABLE, as_far_as_known
from consul_docker_host.core.errors import Mistakes
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.applications import Notes, project_of
from consul_docker_host.settings.model import Settings
lazy from host_program.applications import env_file
lazy from host_program.consul import access as host_access

TTL = re.compile(r"SERVICE_(\d+_)?CHECK_TTL")
# Of the names that a build ignores, these may be meant as content.
LEFT_OUT = ("*.bak", "*.orig", "README.md")


def ttl_warnings(project: Project, access: str) -> Iterator[str]:
    """Yield a warning for each label or variable that sets a TTL check; ``access`` is consul.access."""
    if access in host_access.REGISTERING:
        return
    level = f'with consul.access = "{access}"' if access else "in a cluster of init"
    for service in project.services.values():
        for name, value in (*service.get("labels").named().items(), *service.get("environment").named().items()):
            if TTL.fullmatch(name):
                yield (
                    f"{value.place}: {name} needs the level open: {level}, the container cannot pass its check,"
                    ' so the service stays out of DNS\n  use a healthcheck, or set consul.access = "open"'
                )


def review(settings: Settings, work: Workspace) -> Notes:
    """Return the notes; one BuildError has all that Compose refuses."""
    warnings: list[str] = []
    lines = []
    owners: dict[str, str] = {}
    mistakes = Mistakes()
    for application in settings.applications:
        name, project = application.name, project_of(application, settings, work)
        values = {**application.variables, VARIABLE: name}
        verdict = validate(project, values)
        lines.append(f"application {name}: {_verdict_text(verdict)}")
        refusal = f"{project.shown}: Docker Compose {verdict.version} refuses the project: {verdict.refusal}"
        if verdict.needs_profile:
            warnings.append(f"{refusal}\n  it starts only with a profile: set COMPOSE_PROFILES in its variables")
        elif verdict.refusal:
            hint = "correct it; if the hosts have a newer Compose that accepts it, update Compose on this machine"
            mistakes.add(refusal, hint=hint)
        which = "has not validated" if verdict.obstacle else "accepts"
        warnings += (f"{each.message}, which Compose {which}\n  {each.hint}" for each in check_shape(project.top))
        started = as_started(project, values)
        warnings += _images(started, values, has_files=bool(application.images or settings.image.preload))
        warnings += _mounts(started, values, work.project / application.directory)
        warnings += _dollars(project, values)
        warnings += ttl_warnings(started, settings.consul.access)
        for each in (service.get("container_name") for service in started.services.values()):
            container = as_far_as_known(each.text, values)
            if container and UNKNOWN not in container and owners.setdefault(container, name) != name:
                warnings.append(
                    f"{each.place}: {owners[container]} and {name} both have the container_name {container},"
                    " so no host can run both\n  remove container_name, or choose another one"
                )
        if needs := [*(f"variable {each}" for each in host_variables(project, values)), *_external(started, values)]:
            lines.append(f"application {name} needs on each host: {', '.join(needs)}")
    mistakes.refuse()
    return Notes(warnings=tuple(dict.fromkeys(warnings)), lines=tuple(lines))


def _verdict_text(verdict: Verdict) -> str:
    if verdict.obstacle:
        return f"not validated by Docker Compose: {verdict.obstacle}"
    if verdict.needs_profile:
        return f"Docker Compose {verdict.version} accepts it only with a profile"
    return f"validated by Docker Compose {verdict.version}"


def _external(project: Project, values: Mapping[str, str]) -> Iterator[str]:
    services = project.services
    used = {
        "network": {name for each in services.values() for name in each.get("networks").named() or ("default",)},
        "volume": {mount.source for name, each in services.items() for mount in mounts_of(name, each, values)},
    }
    for kind, names in used.items():
        for key, each in project.top.get(f"{kind}s").keys.items():
            external = each.get("external")
            if key in names and (external.keys or as_far_as_known(external.text, values).lower() in ON):
                yield f"{kind} {as_far_as_known(each.get('name').text or external.get('name').text or key, values)}"


def _images(project: Project, values: Mapping[str, str], *, has_files: bool) -> Iterator[str]:
    for service in project.services.values():
        place, image = service.get("image").place, as_far_as_known(service.get("image").text, values)
        is_local = service.get("pull_policy").text == "never" or not re.search(r"[/$]", image)
        if "build" in service.keys and is_local and not has_files:
            yield (
                f"{place}: {image} seems to come only from build:, but hosts build no images\n"
                "  push it to a registry, and write its full name, without pull_policy: never"
            )
        elif re.fullmatch(r"[^:@$]+(:latest)?", image.rpartition("/")[2]):
            yield (
                f"{place}: the image {image} has no fixed version, so hosts may run different ones,"
                " and a rollback does not restore it\n  write a version as its tag, or a digest"
            )


def _mounts(project: Project, values: Mapping[str, str], directory: Path) -> Iterator[str]:
    for name, service in project.services.items():
        for mount in mounts_of(name, service, values):
            path = mount.path
            if path in {"", ENV} or UNKNOWN in path or (path != "." and project.is_excluded(path)):
                continue
            shipped = [file for file in project.files if mount.reaches(file)]
            folders = {directory / each for each in (path, *map(posixpath.dirname, shipped))}
            found = {each for folder in folders for pattern in LEFT_OUT for each in folder.glob(pattern)}
            names = {path, *(str(each.relative_to(directory)) for each in found)} - {*shipped}
            ignored = [each for each in sorted(names) if mount.reaches(each) and (directory / each).is_file()]
            for each in (each for each in ignored if not project.is_excluded(each)):
                yield (
                    f"{mount.place}: {project.shown}/{each} is mounted, but the build leaves out files of such names\n"
                    "  rename it, or add it to exclude in [[applications]] if hosts do not need it"
                )
            if not shipped and not ignored and not (mount.is_writable and mount.creates_path):
                yield (
                    f"{mount.place}: {project.shown}/{path} is mounted, but is missing or empty, so the package lacks"
                    " it\n  add the file or one in that directory; if hosts have it, add it to exclude in"
                    " [[applications]]"
                )


def _dollars(project: Project, values: Mapping[str, str]) -> Iterator[str]:
    for path in dict.fromkeys(each.path for each in env_files(project)):
        text = project.read(path).decode(errors="replace")
        for entry in env_file.open_references(text, values):
            # A value with braces, or with nothing but a variable, is meant for the host's variables.
            if not re.fullmatch(r"\$\w+|(?:[^$]|\$\{)*", entry.value):
                yield (
                    f"{project.shown}/{path}:{entry.line}: the value of {entry.name} has a $, which Compose takes for a"
                    " variable that hosts must set\n  put the value in single quotes, or write ${NAME} for a variable"
                )
