"""Find the secrets among an application's files, which everybody who gets the package could read."""

import codecs
import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Literal, NamedTuple

from consul_docker_host.compose.document import Value
from consul_docker_host.compose.project import ENV, Project
from consul_docker_host.compose.project_name import VARIABLE
from consul_docker_host.compose.variables import as_far_as_known
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.package.application_names import place_of_variable
from consul_docker_host.package.overlay import JOIN_TOKEN, PRIVATE_KEY
from consul_docker_host.package.plan import APPLICATIONS, Rendered
from consul_docker_host.settings.model import Application
from consul_docker_host.settings.sources import Source
from pyinfra_deploy import host_code

EXAMPLES = frozenset({"example", "sample", "template", "dist"})
# A variable with the name of a secret and a value of its own, or one with a password in a URL.
SECRET_VARIABLE = re.compile(
    rb"^(?:\xef\xbb\xbf)?[ \t]*(?:export +)?(?:"
    rb"(?:\w*(?:PASSWORD|PASSWD|PASSPHRASE|SECRET|TOKEN|(?:API|ACCESS|SECRET|PRIVATE|APP|MASTER|ENCRYPTION)_?KEY)"
    rb"|\w*SECRET_KEY_BASE|\w+_(?:PASS|PWD)) *[=:] *+[\"']?+(?!(?:true|false|yes|no|0|1)\b)[^\s\"'$#]"
    rb"|\w+ *[=:][^\n]*://[^\s:/@]*:[^\s$/@]+@)",
    re.IGNORECASE | re.MULTILINE,
)
# A message shows a value only if it is PLAIN, has no RANDOM part, and its name is not DOUBTFUL.
PLAIN = re.compile(r"[\w .,:/-]{0,80}", re.ASCII)
RANDOM = re.compile(r"(?=[A-Za-z]*[0-9]|[A-Z]*[a-z]+[A-Z])[A-Za-z0-9]{12,}")
DOUBTFUL = re.compile(
    r"(?i)KEY|PASS|PW|SECRET|TOKEN|SALT|PEPPER|SEED|CRED|AUTH|HASH|DSN|HOOK|PRIVATE|LICEN|COOKIE|JWT|PSK"
)
PUBLIC = "everybody who gets the package can read it"


class _Variable(NamedTuple):
    line: int
    name: str
    value: str
    kind: Literal["secret", "plain", "unknown"]


def secrets_file(name: str) -> str:
    """Return the path of the file on a host that has the values of an application's variables."""
    return f"/etc/{PROJECT}/applications/{name}.env"


def is_secret(name: str, value: str) -> bool:
    """Return whether a variable looks like a secret; a $ in its value begins a reference."""
    value = re.sub(r"^#(?=\S)", "_", value)
    return bool(SECRET_VARIABLE.match(f"{name}={value}".encode()))


def find_secrets(name: str, file: Rendered, *, uses: Sequence[Value] = ()) -> Iterator[BuildError]:
    """Yield the errors of a file of the application ``name``; ``uses`` are the entries of env_file that name it."""
    base = PurePosixPath(file.path).name
    is_named_so = (base.endswith(".env") or base.startswith(".env.")) and EXAMPLES.isdisjoint(base.split("."))
    if uses or is_named_so:
        text = _decoded(file.content)
        lines = [each.line for each in _variables(text) if each.kind == "secret"]
        lines += [number for number, line in enumerate(text.split("\n"), 1) if SECRET_VARIABLE.match(line.encode())]
        if base == ".env":
            yield BuildError(f"{file.origin}:1: a .env file must not be in the package", hint=_edits(name, file, uses))
            return
        if lines:
            reason = f"contains a password, token or key, and {PUBLIC}"
            yield BuildError(f"{file.origin}:{min(lines)}: {reason}", hint=_edits(name, file, uses))
            return
    variables = f"{PUBLIC}: move it to {secrets_file(name)} on each host, which Compose reads there as .env"
    mounted = f"{PUBLIC}: copy it to each host and mount it by its absolute path, or use {secrets_file(name)}"
    for pattern, what, hint in ((PRIVATE_KEY, "a private key", mounted), (JOIN_TOKEN, "a join token", variables)):
        for secret in pattern.finditer(file.content):
            line = file.content.count(b"\n", 0, secret.start()) + 1
            yield BuildError(f"{file.origin}:{line}: contains {what}", hint=hint)


def secrets_in(application: Application, project: Project, files: Mapping[str, Rendered]) -> Iterator[BuildError]:
    """Yield the errors for the secrets that the package would have, except those among the project's errors."""
    # The values of a refused .env count too, so that one refusal has the edits of the files that they select.
    in_env = {each.name: each.value for each in _variables(_decoded(project.files.get(ENV, b"")))}
    choices: list[Mapping[str, str]] = [{}, application.variables, in_env]
    users = (*project.top.get("services").keys.values(), *project.top.get("include").items)
    uses: dict[str, list[Value]] = {}
    for entry in (each.short("path") for user in users for each in user.get("env_file").listed()):
        for path in _paths(entry, choices):
            uses.setdefault(path, []).append(entry)
    for path, file in files.items():
        yield from find_secrets(application.name, file, uses=uses.get(path, ()))
    for secret in project.top.get("secrets").keys.values():
        entry = secret.get("file")
        if any(error.message.startswith(f"{entry.place}: the secret ") for error in project.errors):
            continue
        for path in sorted(_paths(entry, choices) & files.keys() - {ENV}):
            remedy = (
                "write an absolute path on the hosts, or environment: NAME with NAME=VALUE in"
                f" {_secrets_place(application.name)}\n  {_removal(path)}"
            )
            yield entry.mistake(f"the secret {files[path].origin} would be in the package", remedy)


def secret_warnings(application: Application, project: Project, sources: Sequence[Source]) -> Iterator[str]:
    """Yield a warning for each secret that is written in `environment` or in the application's variables."""
    found = {}
    for service in project.top.get("services").keys.values():
        environment = service.get("environment")
        written = [(each.place, key, each.text) for key, each in environment.keys.items()]
        written += [(each.place, *each.text.partition("=")[::2]) for each in environment.items]
        for place, key, text in written:
            if is_secret(key, as_far_as_known(text, {})):
                found[place, key] = f"write ${{{key}}} as its value, and set it in"
    for key, text in application.variables.items():
        if is_secret(key, text.replace("$", "_")):
            found[place_of_variable(sources, application.name, key), key] = "move it from variables to"
    for (place, key), remedy in found.items():
        yield f"{place}: {key} looks like a secret, and {PUBLIC}\n  {remedy} {_secrets_place(application.name)}"


def _paths(entry: Value, choices: Sequence[Mapping[str, str]]) -> set[str]:
    texts = (as_far_as_known(entry.text, {"PWD": ".", **values}) for values in choices)
    return {posixpath.normpath(posixpath.join(entry.home, text)) for text in texts}


def _decoded(content: bytes) -> str:
    """Return a file's text with line feeds. Without its zero bytes, the ASCII in UTF-16 reads as it does in UTF-8."""
    plain = content.replace(b"\0", b"").removeprefix(codecs.BOM_UTF16_LE).removeprefix(codecs.BOM_UTF16_BE)
    return re.sub(r"\r\n?", "\n", plain.decode("utf-8-sig", errors="replace"))


def _variables(text: str) -> Iterator[_Variable]:
    for entry in host_code.env_file.entries(text):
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
    variables = {each.name: each for each in _variables(_decoded(file.content))}.values()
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
    return "\n  ".join(dict.fromkeys([*edits, _removal(path)]))


def _secrets_place(name: str) -> str:
    return f"the secrets file: cdh_application_secrets in the inventory, or {secrets_file(name)} on each host"


def _removal(path: str) -> str:
    return f'remove the file, or add "{path}" to exclude in [[applications]]'
