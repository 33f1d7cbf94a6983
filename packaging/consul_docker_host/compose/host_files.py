"""Find the files that Compose reads from the host, outside the project's directory."""

from collections.abc import Mapping

from consul_docker_host.compose.project import Project
from consul_docker_host.compose.variables import UNKNOWN, as_far_as_known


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
