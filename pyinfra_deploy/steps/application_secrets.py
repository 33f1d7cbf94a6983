"""The steps that bring the secrets of applications and the logins of registries to a host.

A weak password can be guessed from its digest, so digests travel like the secrets themselves: on standard input.
"""

import base64
import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta, operation
from pyinfra.context import host

from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy import operations
from pyinfra_deploy.facts import HostSettings, OtherLogins, OtherSecrets, UnsetVariables
from pyinfra_deploy.inventory.data import (
    APPLICATION_SECRETS,
    APPLICATIONS,
    LOGINS,
    SECRET_FILES,
    SETTINGS,
    applications_of,
    project_of,
    secret_text,
)
from pyinfra_deploy.inventory.index import applications_index, unnamed_data
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.remote.plan_facts import StoredApplications
from pyinfra_deploy.steps.applications import STATES
from pyinfra_deploy.steps.names import LOG_IN, WRITE
lazy from host_program.applications import env_file
lazy from host_program.settings import parser

# Docker looks for the login of Docker Hub under this name.
REGISTRY_KEYS = dict.fromkeys(("docker.io", "index.docker.io"), "https://index.docker.io/v1/")


class UnfitHostError(DeployError):
    """The host would lack a variable, or Docker would not use a login there; the text has one line for each."""


def own_settings() -> str:
    """Return the administrator's lines of the host's settings."""
    return operations.with_block(known(HostSettings), ())


def selection(data: Mapping[str, Any], settings: str) -> Any:
    """Return the value of cdh_applications, or else that in the host's own ``settings``; None if neither has one."""
    lines = map(parser.parse_line, settings.splitlines())
    # On a host, a line without a value chooses no application.
    return data[APPLICATIONS] or {line.key: line.value or "none" for line in lines}.get(SETTINGS[APPLICATIONS])


def runs(name: str, data: Mapping[str, Any], settings: str) -> bool:
    """Return whether a host may run an application: by the inventory, its own ``settings``, or else the project."""
    chosen = selection(data, settings)
    if name in unnamed_data(data, chosen):
        return name in known(StoredApplications, _stdin="{}").present
    names = applications_of({**data, APPLICATIONS: chosen})
    return names is None or name in names


def files_of(data: Mapping[str, Any], settings: str | None = None) -> dict[str, str]:
    """Return the local file for each path on the host; with ``settings``, only for the applications that it runs."""
    given = dict(data[APPLICATION_SECRETS] or ())
    files = {ENV_FILE.format(name): given[name] for name in given if settings is None or runs(name, data, settings)}
    return {path: str(source) for path, source in (files | dict(data[SECRET_FILES] or ())).items()}


def files_of_host(data: Mapping[str, Any]) -> dict[str, str]:
    """Return the files that the host gets. An application that leaves a server runs there until it serves elsewhere."""
    running = host.connector_data.get(STATES, ()) if data["cdh_role"] == "server" else ()
    paths = {*files_of(data, own_settings()), *map(ENV_FILE.format, running)}
    return {path: source for path, source in files_of(data).items() if path in paths}


def owners_of(data: Mapping[str, Any]) -> dict[str, int]:
    """Return the user ID for each path of secret_owners: by the package, or by cdh.toml if it is in a repository."""
    if data["cdh_repository_url"] and (project := project_of(data)):
        return dict(project.secret_owners)
    return {path: owner for each in applications_index(data) or () for path, owner in each.secret_owners}


def not_supplied(data: Mapping[str, Any], settings: str = "") -> Iterator[tuple[str, str, list[str]]]:
    """Yield each application that needs more variables than the inventory has, with its local file and their names."""
    for each in applications_index(data) or ():
        source = files_of(data).get(ENV_FILE.format(each.name), "")
        entries = env_file.entries(secret_text(Path(source)) if source else "")
        if (names := sorted(set(each.variables) - {entry.name for entry in entries})) and runs(
            each.name, data, settings
        ):
            yield each.name, source, names


def missing_variables(data: Mapping[str, Any]) -> Iterator[str]:
    """Yield a line with the remedy for each application that would lack a variable on the host."""
    for name, source, wanted in not_supplied(data, own_settings()):
        path = ENV_FILE.format(name)
        if names := wanted if source else known(UnsetVariables, path=path, names=tuple(wanted)):
            lines, key = " and ".join(f"{each}=VALUE" for each in names), f'{{"{name}": "secrets/{name}.env"}}'
            remedy = (
                "there" if source else f"to a local file, and name it in the inventory: {APPLICATION_SECRETS} = {key}"
            )
            place = source or f"{path} on the host"
            yield f"the application {name} needs {', '.join(names)}, which {place} lacks; add {lines} {remedy}"


def require_fit(data: Mapping[str, Any]) -> None:
    """Raise UnfitHostError before the first step, if the host's applications could not start."""
    faults = list(missing_variables(data))
    if data[LOGINS]:
        answer = known(OtherLogins, _stdin=auths_of(data[LOGINS]))
        faults += [line.removeprefix("refused ") for line in answer if line.startswith("refused ")]
    if faults:
        raise UnfitHostError("\n".join(faults))


def write(data: Mapping[str, Any], family: str) -> list[OperationMeta]:
    """Add the steps that the host's data ask for."""
    files = files_of_host(data)
    steps = [private_files(files=files, owners=owners_of(data), name=WRITE)] if files else []
    return [*steps, registry_logins(logins=data[LOGINS], family=family, name=LOG_IN)] if data[LOGINS] else steps


@operation()
def private_files(files: dict[str, str], owners: Mapping[str, int] | None = None) -> operations.Commands:
    """Write each local file to its path on the host, for its owner alone; that is root unless ``owners`` has one."""
    texts = {path: secret_text(Path(source)) for path, source in files.items()}
    users = {path: str((owners or {}).get(path, "")) for path in files}
    wanted = "".join(f"{operations.digest_of(texts[path])} {path} {users[path]}\n" for path in texts)
    answer = known(OtherSecrets, _stdin=wanted)
    differing = [path for path in texts if path in answer or not answer]
    # A dry run ends at the first command.
    for path in differing:
        operations.note_difference(path, "differs")
    for path in differing:
        yield operations.run_script(
            "private-write.sh", path, users[path], _stdin=f"{operations.digest_of(texts[path])}\n{texts[path]}"
        )


def auths_of(logins: Mapping[str, Mapping[str, Any]]) -> str:
    """Return the entries of ``auths`` in Docker's config.json."""
    auths = {}
    for registry, login in logins.items():
        pair = f"{login['username']}:{secret_text(Path(login['password_file']))[:-1]}"
        auths[REGISTRY_KEYS.get(registry, registry)] = {"auth": base64.b64encode(pair.encode()).decode()}
    return json.dumps(auths)


@operation()
def registry_logins(logins: Mapping[str, Mapping[str, Any]], family: str) -> operations.Commands:
    """Merge the logins into root's configuration of Docker, which need not be installed yet."""
    answer = known(OtherLogins, _stdin=auths_of(logins))
    if not answer:
        # The package needs Python as well, but starts the applications as soon as it is installed.
        yield operations.installing(family, "python3")
    if answer != ["asked"]:
        operations.note_difference("registry logins", *(answer[1:] or logins))
        yield operations.run_script("logins.py", "write", _stdin=auths_of(logins))
