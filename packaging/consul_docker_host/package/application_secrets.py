"""Find the secrets and databases among an application's files, which everybody who gets the package could read."""

import glob
import json
import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Literal, NamedTuple

from consul_docker_host.compose.document import Value
from consul_docker_host.compose.mounts import all_mounts, data_mounts
from consul_docker_host.compose.project import ENV, Project
from consul_docker_host.compose.variables import UNKNOWN, VARIABLE, as_far_as_known
from consul_docker_host.core.content import find_lines, read_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.package.plan import APPLICATIONS, Rendered
from consul_docker_host.package.secrets import (
    JOIN_TOKEN,
    PRIVATE_KEY,
    PUBLIC,
    Suspects,
    decoded,
    is_env_file,
    is_secret,
    secrets_of_env_file,
)
from consul_docker_host.settings.model import Application
from consul_docker_host.settings.sources import Source, default_of
lazy from host_program.applications import data_files, env_file

# A message shows a value only if it is PLAIN, has no RANDOM part, and its name is not DOUBTFUL.
PLAIN = re.compile(r"[\w .,:/-]{0,80}", re.ASCII)
RANDOM = re.compile(r"(?=[A-Za-z]*[0-9]|[A-Z]*[a-z]+[A-Z])[A-Za-z0-9]{12,}")
DOUBTFUL = re.compile(
    r"(?i)KEY|PASS|PW|SECRET|TOKEN|SALT|PEPPER|SEED|CRED|AUTH|HASH|DSN|HOOK|PRIVATE|LICEN|COOKIE|JWT|PSK"
)
EFFECT = "everybody who gets the package can read it, and a host that has no such database yet starts with this copy"


class _Variable(NamedTuple):
    line: int
    name: str
    value: str
    kind: Literal["secret", "plain", "unknown"]


def secrets_file(name: str) -> str:
    """Return the path of the file on a host that has the values of an application's variables."""
    return f"/etc/{PROJECT}/applications/{name}.env"


def _secrets_of_file(name: str, file: Rendered, uses: Sequence[Value], suspects: Suspects) -> Iterator[BuildError]:
    """Yield the errors of a file of the application ``name``; ``uses`` are the entries of env_file that name it."""

    def error(line: int, what: str, hint: str) -> BuildError:
        return BuildError(f"{file.origin}:{line}: {what}", hint=hint)

    if _is_own_env(name, file) or (PurePosixPath(file.path).name == ENV and not suspects.is_harmless(file.origin)):
        refusal = error(1, "a .env file must not be in the package", _edits(name, file, uses))
        # On a host, the project's own .env is a link to the secrets file.
        if _is_own_env(name, file):
            suspects.never(file.origin)
            yield refusal
        yield from suspects.file(file.origin, refusal)
        return
    if (uses or is_env_file(file.path)) and not suspects.is_harmless(file.origin):
        found = secrets_of_env_file(read_content(file.content))
        lines = {key: at for key, at in found.items() if key not in suspects.declared}
        if lines:
            reason = f"{file.origin}:{min(lines.values())}: contains a password, token or key, and {PUBLIC}"
            yield from suspects.variables(list(lines), BuildError(reason, hint=_edits(name, file, uses)))
    for line in find_lines(file.content, JOIN_TOKEN):
        suspects.never(file.origin)
        hint = f"{PUBLIC}: move it to {secrets_file(name)} on each host, which Compose reads there as .env"
        yield error(line, "contains a join token", hint)
    if line := next(find_lines(file.content, PRIVATE_KEY), 0):
        hint = f"{PUBLIC}: copy it to each host and mount it by its absolute path, or use {secrets_file(name)}"
        yield from suspects.file(file.origin, error(line, "contains a private key", hint))


def _is_own_env(name: str, file: Rendered) -> bool:
    return file.path == f"{APPLICATIONS}{name}/{ENV}"


def secrets_in(
    application: Application, project: Project, files: Mapping[str, Rendered], suspects: Suspects
) -> Iterator[BuildError]:
    """Yield the errors for the secrets that the package would have, except those among the project's errors."""
    # The values of a refused .env count too, so that one refusal has the edits of the files that they select.
    in_env = {each.name: each.value for each in _variables(decoded(project.read(ENV)))}
    choices: list[Mapping[str, str]] = [{}, application.variables, in_env]
    users = (*project.top.get("services").keys.values(), *project.top.get("include").items)
    uses: dict[str, list[Value]] = {}
    for entry in (each.short("path") for user in users for each in user.get("env_file").listed()):
        for path in _paths(entry, choices):
            uses.setdefault(path, []).append(entry)
    for secret in project.top.get("secrets").keys.values():
        entry = secret.get("file")
        is_reported = any(error.message.startswith(f"{entry.place}: the secret ") for error in project.errors)
        for path in sorted(_paths(entry, choices) & files.keys() - {ENV}):
            suspects.never(files[path].origin)
            remedy = (
                "write an absolute path on the hosts, or environment: NAME with NAME=VALUE in"
                f" {_secrets_place(application.name)}\n  {removal(path)}"
            )
            if not is_reported:
                yield entry.mistake(f"the secret {files[path].origin} would be in the package", remedy)
    for path, file in files.items():
        yield from _secrets_of_file(application.name, file, uses.get(path, ()), suspects)


def written_secrets(
    application: Application, project: Project, sources: Sequence[Source], suspects: Suspects
) -> Iterator[BuildError]:
    """Yield an error for each secret that is written in `environment` or in the application's variables."""
    found = {}
    # A variable with another name is a secret if it is the value of one, as in DB_PASSWORD: ${WORD}.
    others = {}
    for key, text in application.variables.items():
        if is_secret(key, literal := text.replace("$", "_")):
            found[place_of_variable(sources, application.name, key), key] = "move it from variables to"
        elif key not in suspects.declared:
            others[key] = literal
    for service in project.top.get("services").keys.values():
        environment = service.get("environment")
        written = [(each.place, key, each.text) for key, each in environment.keys.items()]
        written += [(each.place, *each.text.partition("=")[::2]) for each in environment.items]
        for place, key, text in written:
            # Defaults count too, because the Compose file has them even where a variable overrides them.
            texts = [as_far_as_known(text.replace("$$", "_"), values) for values in ({}, others)]
            if any(is_secret(key, each if "${" in text else each.replace("${", "$")) for each in texts):
                found[place, key] = f"write ${{{key}}} as its value, and set it in"
    for (place, key), remedy in found.items():
        hint = f"{remedy} {_secrets_place(application.name)}"
        error = BuildError(f"{place}: {key} looks like a secret, and {PUBLIC}", hint=hint)
        yield from suspects.variables([key], error)


def _paths(entry: Value, choices: Sequence[Mapping[str, str]]) -> set[str]:
    texts = (as_far_as_known(entry.text, {"PWD": ".", **values}) for values in choices)
    return {posixpath.normpath(posixpath.join(entry.home, text)) for text in texts}


def _variables(text: str) -> Iterator[_Variable]:
    for entry in env_file.entries(text):
        name, value = entry.name, entry.value
        if is_secret(name, value.replace("$" if entry.is_literal else "$$", "_")):
            yield _Variable(entry.line, name, value, "secret")
        # The last line of a key in base64 reads like a variable.
        elif name != VARIABLE and (value.strip("=") or not RANDOM.fullmatch(name)):
            is_plain = PLAIN.fullmatch(value) and not (DOUBTFUL.search(name) or RANDOM.search(value))
            yield _Variable(entry.line, name, value, "plain" if is_plain and name.isidentifier() else "unknown")


def _edits(name: str, file: Rendered, uses: Sequence[Value]) -> str:
    """Return every edit that replaces an env file, one in each line."""
    path = file.path.removeprefix(f"{APPLICATIONS}{name}/")
    variables = {each.name: each for each in _variables(decoded(read_content(file.content)))}.values()
    edits = []
    if plain := ", ".join(f'{each.name} = "{each.value}"' for each in variables if each.kind == "plain"):
        edits.append(f"add to [[applications]] of {name}: variables = {{ {plain} }}")
    if secret := ", ".join(each.name for each in variables if each.kind == "secret"):
        edits.append(f"move {secret} into {_secrets_place(name)}")
    if unknown := ", ".join(each.name for each in variables if each.kind == "unknown"):
        place = "the secrets file" if secret else _secrets_place(name)
        edits.append(f"move {unknown} into variables, or if secret into {place}")
    for use in uses if path != ENV else ():
        env = posixpath.relpath(ENV, use.home or ".")
        edits.append(f"{use.place}: change this entry of env_file to {env}, which has the variables and the secrets")
    return "\n  ".join(dict.fromkeys([*edits, removal(path)]))


def _secrets_place(name: str) -> str:
    return f"the secrets file: cdh_application_secrets in the inventory, or {secrets_file(name)} on each host"


def removal(path: str) -> str:
    """Return how to leave a file of an application out of the package."""
    return f'remove the file, or add "{glob.escape(path)}" to exclude in [[applications]]'


def packaged_databases(
    project: Project, choices: Sequence[Mapping[str, str]], suspects: Suspects
) -> Iterator[BuildError]:
    """Yield an error for each database, unless it is mounted only for reading; ``choices`` are values of variables."""
    writable = sorted(
        (mount for values in choices for mount in data_mounts(project, values)),
        key=lambda mount: UNKNOWN in mount.source,
    )
    read = [mount for values in choices for mount in all_mounts(project, values) if not mount.is_writable]
    kinds = _databases(project)
    writers = {path: next((mount for mount in writable if mount.reaches(path)), None) for path in kinds}
    found = {
        path: mount
        for path, mount in writers.items()
        if (mount or not any(each.reaches(path) for each in read))
        and not suspects.is_harmless(str(PurePosixPath(project.shown, path)))
    }
    # A table has the key only once, so each error has the line for all databases.
    patterns = [each for path in found if path != "." for each in _patterns(path, kinds[path], project.files)]
    line = f"exclude = {json.dumps(list(dict.fromkeys((*project.exclude, *patterns))), ensure_ascii=False)}"
    for path, mount in found.items():
        origin = str(PurePosixPath(project.shown, path))
        remedy = f"to leave it out, write in the application's [[applications]]: {line}"
        if path == ".":
            remedy = "to leave it out, move it into a subdirectory, and add that to exclude in [[applications]]"
        elif mount and path == mount.path and path in project.files:
            remedy = (
                f"Docker creates a directory for a mounted file that a host lacks, so mount its directory; {remedy}"
            )
        reason = f"{origin}: this {kinds[path]} would be in the package"
        if mount:
            verb = "may write" if UNKNOWN in mount.source else "writes"
            reason = (
                f"{mount.place}: the package would have the {kinds[path]} {origin},"
                f" to which {mount.service} {verb} through the mount of {mount.shown}"
            )
        yield from suspects.file(origin, BuildError(reason, hint=f"{EFFECT}\n  {remedy}"))


def _databases(project: Project) -> dict[str, str]:
    """Return what each database is, by its path; one within another is a part of that."""
    entries: dict[PurePosixPath, set[str]] = {}
    kinds: dict[PurePosixPath, str] = {}
    for name in project.files:
        path = PurePosixPath(name)
        for each in (path, *path.parents[:-1]):
            entries.setdefault(each.parent, set()).add(each.name)
        if kind := data_files.database_in_file(project.read(name, data_files.HEAD_BYTES)):
            kinds[path] = f"{kind} database"
        elif project.is_excluded(data_files.main_file(name)):
            kinds[path] = "database journal"
    kinds |= {
        path: f"{kind} database" for path, names in entries.items() if (kind := data_files.database_in_directory(names))
    }
    return {str(path): kinds[path] for path in sorted(kinds) if kinds.keys().isdisjoint(path.parents)}


def _patterns(path: str, kind: str, files: Mapping[str, object]) -> list[str]:
    """Return the patterns that name a database and its journals."""
    pattern = ("./" if path.startswith("!") else "") + glob.escape(path)
    # SQLite's journals come and go, so the next build may find one.
    if kind.startswith("SQLite"):
        return [pattern, f"{pattern}-*"]
    endings = data_files.COMPANIONS
    return [pattern, *(pattern + ending for ending in endings if path + ending in files)]


def place_of_variable(sources: Sequence[Source], application: str, variable: str) -> str:
    """Return where the settings give an application this variable."""
    for source in reversed(sources):
        entries = source.tables.get("applications", [])
        if isinstance(entries, Mapping):
            if default_of(entries, (application, "variables", variable)) is not None:
                return source.name
            continue
        for index, entry in enumerate(entries):
            if entry.get("name") == application and variable in entry.get("variables", {}):
                return source.place("applications", index, "variables", variable)
    return "the settings"
