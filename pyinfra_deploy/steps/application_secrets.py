"""The steps that bring the secrets of applications and the logins of registries to a host.

A weak password can be guessed from its digest, so digests travel like the secrets themselves: on standard input.
"""

import base64
import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta
from pyinfra.context import host

from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy.facts import observe
from pyinfra_deploy.inventory.data import (
    APPLICATION_SECRETS,
    APPLICATIONS,
    LOGINS,
    SETTINGS,
    applications_of,
    private_files_of,
    project_of,
    secret_text,
)
from pyinfra_deploy.inventory.index import applications_index, unnamed_data
from pyinfra_deploy.operations import Change, add_step, digest_of, run_script
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.remote.script import text_of
from pyinfra_deploy.steps.applications import STATES
from pyinfra_deploy.steps.files import with_block
from pyinfra_deploy.steps.names import LOG_IN, WRITE
from pyinfra_deploy.steps.package import installing
lazy from host_program.applications import env_file
lazy from host_program.settings import parser

# Docker looks for the login of Docker Hub under this name.
REGISTRY_KEYS = dict.fromkeys(("docker.io", "index.docker.io"), "https://index.docker.io/v1/")


class UnfitHostError(DeployError):
    """The host would lack a variable, or Docker would not use a login there; the text has one line for each."""


def own_settings() -> str:
    """Return the administrator's lines of the host's settings."""
    return with_block(observe().settings, ())


def selection(data: Mapping[str, Any], settings: str) -> Any:
    """Return the value of cdh_applications, or else that in the host's own ``settings``; None if neither has one."""
    lines = map(parser.parse_line, settings.splitlines())
    # On a host, a line without a value chooses no application.
    return data[APPLICATIONS] or {line.key: line.value or "none" for line in lines}.get(SETTINGS[APPLICATIONS])


def runs(name: str, data: Mapping[str, Any], settings: str) -> bool:
    """Return whether a host may run an application: by the inventory, its own ``settings``, or else the project."""
    chosen = selection(data, settings)
    if name in unnamed_data(data, chosen):
        return name in observe("applications").applications.present
    names = applications_of({**data, APPLICATIONS: chosen})
    return names is None or name in names


def files_of_host(data: Mapping[str, Any]) -> dict[str, str]:
    """Return the files that the host gets. An application that leaves a server runs there until it serves elsewhere."""
    running = host.connector_data.get(STATES, ()) if data["cdh_role"] == "server" else ()
    given = dict(data[APPLICATION_SECRETS] or ())
    needed = {name: source for name, source in given.items() if name in running or runs(name, data, own_settings())}
    return private_files_of({**data, APPLICATION_SECRETS: needed})


def owners_of(data: Mapping[str, Any]) -> dict[str, int]:
    """Return the user ID for each path of secret_owners: by the package, or by cdh.toml if it is in a repository."""
    if data["cdh_repository_url"] and (project := project_of(data)):
        return dict(project.secret_owners)
    return {path: owner for each in applications_index(data) or () for path, owner in each.secret_owners}


def not_supplied(data: Mapping[str, Any], settings: str = "") -> Iterator[tuple[str, str, list[str]]]:
    """Yield each application that needs more variables than the inventory has, with its local file and their names."""
    for each in applications_index(data) or ():
        source = private_files_of(data).get(ENV_FILE.format(each.name), "")
        entries = env_file.entries(secret_text(Path(source)) if source else "")
        if (names := sorted(set(each.variables) - {entry.name for entry in entries})) and runs(
            each.name, data, settings
        ):
            yield each.name, source, names


def missing_variables(data: Mapping[str, Any]) -> Iterator[str]:
    """Yield a line with the remedy for each application that would lack a variable on the host."""
    for name, source, wanted in not_supplied(data, own_settings()):
        path = ENV_FILE.format(name)
        if names := wanted if source else find_unset_variables(path, wanted):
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
        answer = _compare_logins(data[LOGINS])
        faults += [line.removeprefix("refused ") for line in answer if line.startswith("refused ")]
    if faults:
        raise UnfitHostError("\n".join(faults))


def write(data: Mapping[str, Any]) -> list[OperationMeta]:
    """Add the steps that the host's data ask for."""
    files = files_of_host(data)
    steps = [add_step(WRITE, plan_private_files, files, owners_of(data))] if files else []
    return [*steps, add_step(LOG_IN, plan_logins, data[LOGINS])] if data[LOGINS] else steps


def plan_private_files(files: Mapping[str, str], owners: Mapping[str, int]) -> Change | None:
    """Write each local file to its path on the host, for its owner alone; that is root unless ``owners`` has one."""
    texts = {path: secret_text(Path(source)) for path, source in files.items()}
    users = {path: str(owners.get(path, "")) for path in files}
    wanted = "".join(f"{digest_of(texts[path])} {path} {users[path]}\n" for path in texts)
    answer = ask_once("private-state.sh", stdin=wanted)
    differing = [path for path in texts if path in answer or not answer]
    commands = [writing_privately(path, texts[path], users[path]) for path in differing]
    return Change(commands, {path: ["differs"] for path in differing}) if differing else None


def writing_privately(path: str, text: str, owner: str = "") -> StringCommand:
    """Return the command that replaces a file that only this user ID, or else root, may read."""
    return run_script("private-write.sh", path, owner, _stdin=f"{digest_of(text)}\n{text}")


def auths_of(logins: Mapping[str, Mapping[str, Any]]) -> str:
    """Return the entries of ``auths`` in Docker's config.json."""
    auths = {}
    for registry, login in logins.items():
        pair = f"{login['username']}:{secret_text(Path(login['password_file']))[:-1]}"
        auths[REGISTRY_KEYS.get(registry, registry)] = {"auth": base64.b64encode(pair.encode()).decode()}
    return json.dumps(auths)


def _compare_logins(logins: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Return the lines of scripts/logins.py, which prints no login; none on a host without Python."""
    return ask_once("if-python.sh", text_of("logins.py"), "compare", stdin=auths_of(logins))


def plan_logins(logins: Mapping[str, Mapping[str, Any]]) -> Change | None:
    """Merge the logins into root's configuration of Docker, which need not be installed yet."""
    answer = _compare_logins(logins)
    if answer == ["asked"]:
        return None
    # The package needs Python as well, but starts the applications as soon as it is installed.
    python = [] if answer else [installing(observe().package.family, "python3")]
    commands = [*python, run_script("logins.py", "write", _stdin=auths_of(logins))]
    return Change(commands, {"registry logins": answer[1:] or list(logins)})


def find_unset_variables(path: str, names: Sequence[str]) -> list[str]:
    """Return those of the variables that an env file on the host does not set."""
    return ask_once("unset.sh", path, *names) if names else []
