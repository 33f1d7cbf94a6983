"""Apply the package's variables to a project, and find the variables and files that it needs from a host."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from consul_docker_host.compose.document import Value
from consul_docker_host.compose.project import Project
from consul_docker_host.compose.variables import UNKNOWN, as_far_as_known, substitute

# Compose may find these in its own environment.
INHERITED = re.compile(r"HOME|PATH|PWD|USER|LOGNAME|SHELL|LANG|LC_\w+|COMPOSE_\w+|DOCKER_(HOST|CONFIG)")


def as_started(project: Project, values: Mapping[str, str]) -> Project:
    """Return the project with the profiles that these values select, and with the values in its ports."""
    profiles = {each.strip() for each in values.get("COMPOSE_PROFILES", "").split(",")}
    services = project.top.get("services")
    changed = {}
    for name, service in services.keys.items():
        ports = service.get("ports")
        keys = service.keys | {"ports": replace(ports, items=tuple(_filled(each, values) for each in ports.items))}
        if profiles & {"*", *service.get("profiles").named()}:
            keys.pop("profiles", None)
        changed[name] = replace(service, keys=keys)
    top = replace(project.top, keys=project.top.keys | {"services": replace(services, keys=changed)})
    return replace(project, top=top, errors=[])


def host_variables(project: Project, values: Mapping[str, str]) -> list[str]:
    """Return the variables without which the project certainly does not start; the deploy stops for them."""
    services = as_started(project, values).services.values()
    granted = [
        project.top.get(section).get(grant.short("source").text)
        for service in services
        for section in ("configs", "secrets")
        for grant in service.get(section).items
    ]
    names = {each.get("environment").text for each in granted}
    for text in set(_texts([*services, *granted], set())) & {each.text for each in project.strings}:
        for name in substitute(text, values)[1]:
            # ${A:-$B} does not need B on a host that sets A.
            others = {other: "set" for other in re.findall(r"\w+", text) if other != name}
            names |= substitute(text, others)[1]
    return sorted(name for name in names - set(values) if name.isidentifier() and not INHERITED.fullmatch(name))


def _filled(port: Value, values: Mapping[str, str]) -> Value:
    keys = {key: replace(each, text=as_far_as_known(each.text, values)) for key, each in port.keys.items()}
    return replace(port, text=as_far_as_known(port.text, values), keys=keys)


def _texts(values: Iterable[Value], seen: set[int]) -> Iterator[str]:
    for value in values:
        # Aliases can repeat one value without bounds.
        if id(value) not in seen:
            seen.add(id(value))
            yield value.text
            yield from _texts((*value.items, *value.keys.values()), seen)


def env_files_outside(project: Project) -> list[str]:
    """Return each env_file and label_file that may be a file of the host, as it is written."""
    entries = (service.get(key).listed() for service in project.services.values() for key in ("env_file", "label_file"))
    texts = {each.short("path").text for listed in entries for each in listed}
    return sorted(text for text in texts if text.startswith(("/", "$")))


def host_files(project: Project, values: Mapping[str, str]) -> dict[str, bool]:
    """Return the absolute paths of secrets, configs and env files, each with whether it is an env file."""
    entries = (each for section in ("configs", "secrets") for each in project.top.get(section).keys.values())
    named = {each.get("file").text: False for each in entries}
    for service in project.services.values():
        named |= {each.short("path").text: True for each in service.get("env_file").listed()}
    paths = {as_far_as_known(text, values): is_env for text, is_env in named.items()}
    return {path: is_env for path, is_env in paths.items() if path.startswith("/") and UNKNOWN not in path}
