"""Check the names that an application has on hosts: that of its Compose project, and those of its services in DNS."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from consul_docker_host.compose.document import Value
from consul_docker_host.compose.needs import as_started
from consul_docker_host.compose.ports import port_parts
from consul_docker_host.compose.project import ENV, Project
from consul_docker_host.compose.variables import UNKNOWN, VARIABLE, as_far_as_known, name_in_env_file
from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.application_secrets import place_of_variable
from consul_docker_host.package.secrets import decoded
from consul_docker_host.settings.model import Application, Settings
from consul_docker_host.settings.sources import Source, default_of
lazy from host_program.applications import env_file
lazy from host_program.containers.registrar import contract

# These stand for what only a host knows.
ADDRESS, SOME_PORT = "192.0.2.1", 65535


def name_warnings(
    name: str,
    project: Project,
    directory: Path,
    variables: Mapping[str, str],
    sources: Sequence[Source],
    *,
    own: str = "",
) -> Iterator[str]:
    """Yield a warning for each place that gives the project another name.

    ``variables`` are test.variables, and ``own`` is the name in the application's variables.
    """
    top, (line, in_file) = project.top.get("name"), name_in_env_file(directory)
    setting = ("test", "variables", VARIABLE)
    of_tests = [each.place(*setting) for each in sources if default_of(each.tables, setting) is not None]
    places = (
        (top.place, "name:", top.text),
        (f"{project.shown}/{ENV}:{line}", VARIABLE, in_file),
        (place_of_variable(sources, name, VARIABLE), f"variables.{VARIABLE}", own),
        (of_tests[-1] if of_tests else "the settings", f"test.variables.{VARIABLE}", variables.get(VARIABLE, "")),
        ("the build's environment", VARIABLE, os.environ.get(VARIABLE, "")),
    )
    for place, key, written in places:
        other = as_far_as_known(written, variables)
        # Where that variable has a value, its own place gets the warning.
        if other.lower() in {"", name, f"{UNKNOWN}{VARIABLE}}}".lower()}:
            continue
        wanted = "that project's name" if UNKNOWN in other else f'name = "{other.lower()}"'
        yield (
            f"{place}: {key} is {other!r}, but hosts use the application's name {name!r},"
            " which selects its volumes, directory and secrets\n"
            f"  a project that runs as {other!r} is not taken over, and its volumes are not used\n"
            f"  to take it over, write {wanted} in [[applications]]; otherwise remove {key} or set it to {name}"
        )


class _Name(NamedTuple):
    name: str
    is_default: bool
    has_dns_name: bool
    application: str
    service: str
    image: Value


def check_names(projects: Sequence[tuple[Application, Project]], settings: Settings) -> Iterator[BuildError]:
    """Yield the errors of the names under which the registrar would publish the applications."""
    if settings.registrator.enabled:
        names = [name for application, project in projects for name in _names(application, project, settings)]
        yield from _check_dns(names)
        yield from _check_shared(names)


def _check_dns(names: Sequence[_Name]) -> Iterator[BuildError]:
    for each in {(each.application, each.service): each for each in names if not each.has_dns_name}.values():
        wanted = re.sub(r"[^a-zA-Z0-9]+", "-", each.name)[:56].strip("-") or each.service
        yield each.image.mistake(
            f"{each.service} of {each.application} gets the service name {each.name}, which DNS cannot find",
            f"give it the label SERVICE_NAME={wanted}, or SERVICE_IGNORE=1 if it needs no name",
        )


def _check_shared(names: Sequence[_Name]) -> Iterator[BuildError]:
    """Yield an error for each Compose service whose default name another application has, on whichever host."""
    fold = contract.fold
    for own in (each for each in names if each.is_default):
        others = (each for each in names if each.application != own.application and fold(each.name) == fold(own.name))
        if other := next(others, None):
            wanted = re.sub(r"[^\w-]", "-", f"{own.application}-{own.service}")
            yield own.image.mistake(
                f"{own.service} of {own.application} gets the default service name {own.name}, which {other.service}"
                f" of {other.application} has too ({other.image.place}), so a look-up would get either of them",
                f"give it the label SERVICE_NAME={wanted}, or SERVICE_IGNORE=1 if it needs no name\n"
                f"  if both are meant to answer, give both the label SERVICE_NAME={own.name}",
            )


def _names(application: Application, project: Project, settings: Settings) -> Iterator[_Name]:
    """Yield the names under which the registrar would publish an application's containers."""
    values = {**application.variables, VARIABLE: application.name}
    publisher = _publisher(settings)
    for key, service in as_started(project, values).services.items():
        container = _container(key, service, project, values)
        for each in contract.describe(container, publisher).services:
            if "$" not in each.name:
                has_dns_name = each.has_dns_name or each.is_carrier
                yield _Name(each.name, not each.is_named, has_dns_name, application.name, key, service.get("image"))


def _publisher(settings: Settings) -> Any:
    """Return the registrar's options that decide about names."""
    registrator, options = settings.registrator, " ".join(settings.registrator.options)

    def value(name: str) -> str:
        return str(["", *re.findall(rf"(?:^| )--?{name}=(\S+)", options)][-1])

    def is_on(name: str) -> bool:
        return bool(re.search(rf"(?:^| )--?{name}(=(1|[tT]\w*))?( |$)", options))

    return contract.Publisher(  # type: ignore[attr-defined]
        name="host",
        address=ADDRESS,
        is_internal=registrator.internal or is_on("internal"),
        is_explicit=is_on("explicit"),
        labels=tuple(filter(None, value("label").split(","))),
        name_from=value("name-from") or "image",
    )


def _container(key: str, service: Value, project: Project, values: Mapping[str, str]) -> dict[str, Any]:
    """Return what Docker would report of a service's container, as far as the Compose file tells."""
    variables: dict[str, str] = {}
    for path in (each.short("path").path for each in service.get("env_file").listed()):
        entries = env_file.entries(decoded(project.read(path)))
        variables |= values if path == ENV else {each.name: each.value for each in entries}
    variables |= _pairs(service.get("environment"), values)
    labels = _pairs(service.get("labels"), values)
    labels |= {"com.docker.compose.project": values[VARIABLE], "com.docker.compose.service": key}
    ports = {port: [{"HostIp": address, "HostPort": SOME_PORT}] for port, address in _ports(service, values)}
    exposed = [as_far_as_known(each.text, values) for each in service.get("expose").items]
    # Most images expose a port, which counts in the host's network, and with the container's own address.
    is_unknown = not (ports or exposed or "SERVICE_PORTS" in variables | labels)
    return {
        "Name": f"{values[VARIABLE]}-{key}-1",
        "State": {"Running": True},
        "Config": {
            "Image": as_far_as_known(service.get("image").text, values),
            "Env": [f"{name}={value}" for name, value in variables.items()],
            "Labels": labels,
            "ExposedPorts": [str(SOME_PORT)] if is_unknown else exposed,
        },
        "HostConfig": {"NetworkMode": service.get("network_mode").text},
        "NetworkSettings": {"Ports": ports, "Networks": _networks(service, variables | labels)},
    }


def _networks(service: Value, settings: Mapping[str, str]) -> dict[str, dict[str, str]]:
    has_own = not service.get("network_mode").text.startswith(("none", "service:", "container:"))
    return {settings.get("SERVICE_NETWORK", "default"): {"IPAddress": ADDRESS}} if has_own else {}


def _pairs(section: Value, values: Mapping[str, str]) -> dict[str, str]:
    """Return variables or labels; a name without a value takes that of the project's variable."""
    written = {key: f"${{{key}}}" if each.kind == "empty" else each.text for key, each in section.keys.items()}
    for key, sign, text in (each.text.partition("=") for each in section.items):
        written[key] = text if sign else f"${{{key}}}"
    return {key: as_far_as_known(text, values) for key, text in written.items()}


def _ports(service: Value, values: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield the container's published ports as Docker names them, each with the host's address."""
    for entry in service.get("ports").items:
        address, _, target, protocol = port_parts(entry)
        numbers = re.fullmatch(r"([0-9]{1,5})(?:-([0-9]{1,5}))?", as_far_as_known(target, values))
        first, last = (int(numbers[1]), int(numbers[2] or numbers[1])) if numbers else (SOME_PORT, SOME_PORT)
        for number in range(first, last + 1):
            yield f"{number}/{protocol.lower() or 'tcp'}", "" if UNKNOWN in address else address.strip("[]")
