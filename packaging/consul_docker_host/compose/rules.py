"""Find what Compose refuses in a project, and what cannot work on a host that has only the project's directory."""

import graphlib
import re
from collections.abc import Iterator
from dataclasses import replace

from consul_docker_host.compose.document import Value
from consul_docker_host.compose.project import ENV, Project
from consul_docker_host.compose.shapes import check_shape, nearest
from consul_docker_host.compose.variables import substitute
from consul_docker_host.core.errors import BuildError

# Docker creates a directory for a mount that is missing, which is right for data, but not for a name like these.
# A name such as .config has no ending: it is a hidden directory.
FILE = re.compile(
    r".*([^/]\.(cfg|cnf|conf|config|crt|hcl|html?|ini|js|json|key|lua|pem|php|properties|py|rb|sh|sql|template|toml"
    r"|txt|vcl|xml|ya?ml)|\.env|Caddyfile)"
)
IMAGE = re.compile(r"([\w.:\[\]-]+/)?[a-z0-9][a-z0-9._/-]*(:\w[\w.-]*)?(@\w+:[0-9a-fA-F]+)?", re.ASCII)
OFF = ("false", "no", "off", "n")


def check_project(project: Project, secrets_file: str) -> None:
    """Add the mistakes to the project's errors; ``secrets_file`` is the host's file with the values of variables."""
    top, errors = project.top, project.errors
    if top.kind != "empty":
        errors += check_shape(top)
    if not errors and project.is_complete and not project.services:
        errors.append(top.mistake("has no service that starts", "add one without profiles below services:"))
    for value in project.strings:
        try:
            substitute(value.text, {})
        except ValueError:
            errors.append(value.mistake("${ begins no variable", "write ${NAME} or ${NAME:-default}, or $$ for a $"))
    for name, service in project.services.items():
        errors += _check_service(name, service, is_complete=project.is_complete)
        _check_files(project, service, secrets_file)
        if project.is_complete:
            errors += _check_references(top, name, service)
    try:
        graphlib.TopologicalSorter(
            {n: each.get("depends_on").named() for n, each in project.services.items()}
        ).prepare()
    except graphlib.CycleError as error:
        value = project.services[error.args[1][0]].get("depends_on")
        errors.append(value.mistake(f"depends_on has a cycle: {', '.join(error.args[1])}", "remove one dependency"))


def _check_service(name: str, service: Value, *, is_complete: bool) -> Iterator[BuildError]:
    image, build = service.get("image"), service.get("build")
    if not re.fullmatch(r"[A-Za-z0-9._-]+", name):
        yield service.mistake(f"{name!r} is not the name of a service", "use letters, digits, ., - and _")
    if build.kind != "empty" and ((is_complete and not image.text) or service.get("pull_policy").text == "build"):
        remedy = "build and push the image in your pipeline, and name it with image:, without pull_policy: build"
        yield build.mistake(f"{name} needs build:, but hosts build no images", remedy)
    elif is_complete and "provider" in service.keys and not image.text:
        remedy = "replace provider: by image:, or remove the service and run what it provides outside the application"
        yield service.get("provider").mistake(
            f"{name} has provider: and no image, but hosts run only containers", remedy
        )
    elif is_complete and "image" not in service.keys:
        yield service.mistake(f"the service {name} has no image", "add image:, or check the indentation")
    elif image.kind == "string" and "$" not in image.text and not IMAGE.fullmatch(image.text):
        yield image.mistake(f"{image.text!r} is not the name of an image", "write NAME:TAG, the name in lower case")
    if service.get("network_mode").text and service.get("networks").named():
        yield service.get("networks").mistake(f"{name} has both network_mode and networks", "remove one of them")
    for test in service.get("healthcheck").get("test").items[:1]:
        if test.text not in {"CMD", "CMD-SHELL", "NONE"} and "$" not in test.text:
            yield test.mistake("the list of a healthcheck's test must begin with CMD, CMD-SHELL or NONE")


def _sources(service: Value) -> Iterator[tuple[str, Value]]:
    """Yield the type and the source of each mount that has one; of two with one target, the later one counts."""
    by_target = {}
    for mount in service.get("volumes").items:
        source, _, rest = mount.text.partition(":")
        if mount.kind == "mapping":
            by_target[mount.get("target").text] = mount.get("type").text, mount.get("source")
        # Compose takes a single letter for a drive of Windows.
        elif rest and not re.fullmatch("[A-Za-z]", source):
            kind = "bind" if source.startswith((".", "/", "~")) else "volume"
            by_target[rest.partition(":")[0]] = kind, replace(mount, text=source)
    yield from by_target.values()


def _check_files(project: Project, service: Value, secrets_file: str) -> None:
    for kind, source in _sources(service):
        path = project.path_of(source, is_needed=False) if kind == "bind" else ""
        if path and FILE.fullmatch(source.text) and not project.is_excluded(path):
            project.path_of(source)
    for entry in (*service.get("env_file").listed(), *service.get("label_file").listed()):
        if entry.get("required").text.lower() not in OFF:
            project.path_of(entry.short("path"))
    for grant in service.get("configs").items:
        project.path_of(project.top.get("configs").get(grant.short("source").text).get("file"))
    for grant in service.get("secrets").items:
        file = project.top.get("secrets").get(grant.short("source").text).get("file")
        if project.path_of(file, is_needed=False) not in {"", ENV}:
            remedy = f"write an absolute path on the hosts, or environment: NAME with NAME=VALUE in {secrets_file}"
            project.errors.append(file.mistake(f"the secret {file.text} would have to be in the package", remedy))


def _references(service: Value) -> Iterator[tuple[str, str, Value]]:
    """Yield what a service refers to: the section of the top level, the name there, and the referring value."""
    for name, value in service.get("depends_on").named().items():
        if value.get("required").text.lower() not in OFF:
            yield "services", name, value
    yield from (("services", link.text.partition(":")[0], link) for link in service.get("links").items)
    if (mode := service.get("network_mode")).text.startswith("service:"):
        yield "services", mode.text.removeprefix("service:"), mode
    yield from (("networks", name, each) for name, each in service.get("networks").named().items() if name != "default")
    yield from (("volumes", source.text, source) for kind, source in _sources(service) if kind == "volume")
    for section in ("configs", "secrets"):
        yield from ((section, grant.short("source").text, grant) for grant in service.get(section).items)


def _check_references(top: Value, name: str, service: Value) -> Iterator[BuildError]:
    for section, other, value in _references(service):
        known = top.get(section).keys
        if other and other not in known and "$" not in other:
            remedy = "declare it there" + (f", or write ./{other} for a path" if section == "volumes" else "")
            reason = f"{name} refers to {other}, which is not below {section}: at the top level"
            yield value.mistake(reason, nearest(other, known, remedy))
