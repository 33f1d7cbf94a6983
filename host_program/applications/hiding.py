"""Hide the values that a host has got as secrets, in a text of Docker or of a container."""

from __future__ import annotations

import re
from collections.abc import Iterator
from urllib.parse import unquote

from host_program.applications import env_file
from host_program.applications.project import SECRETS, Application
from host_program.containers.registrar.keys import is_secret
from host_program.system.files import matching, read_text

# A shorter value would be found in any text. One of a few more characters counts only if it looks like a secret.
SHORTEST = 4
SHORTEST_OF_ANY_NAME = 8
SEARCHED_BYTES = 1 << 16
IN_URL = re.compile(r"(://[^/\s:@]*:)([^/\s]+)@")
IN_CONNECTION_STRING = re.compile(r"(?:password|pwd)=([^;&\s]+)", re.IGNORECASE)
IN_JSON = re.compile(r'"\s*:\s*"((?:[^"\\]|\\.)+)"')


def hide_secrets(application: Application, text: str, *, shortest: int = SHORTEST_OF_ANY_NAME) -> str:
    """Return a text with its name in place of each value that has at least ``shortest`` characters, or is a secret."""
    names: dict[str, str] = {}
    for name, value in _delivered(application):
        limit = SHORTEST if is_secret(name, value) else shortest
        names.update((form, name) for form in _forms(value) if len(form) >= limit and form not in names)
        names.update((password, name) for password in _passwords(value) if len(password) >= SHORTEST)
    # In one pass, so that a short value is not found in the name of a longer one.
    found = sorted((value for value in names if value in text), key=len, reverse=True)
    if found:
        text = re.sub("|".join(map(re.escape, found)), lambda match: f"${{{names[match[0]]}}}", text)
    return IN_URL.sub(lambda match: match[0] if match[2].startswith("${") else f"{match[1]}***@", text)


def _delivered(application: Application) -> Iterator[tuple[str, str]]:
    """Yield the variables of all applications, and the content of the files that this one reads."""
    host = application.host
    watched = application.watched.read(host).splitlines()
    for path in (application.secrets, *matching(host, f"{SECRETS}/*.env"), *watched):
        yield from ((each.name, each.value) for each in env_file.entries(read_text(host.path(path), SEARCHED_BYTES)))
    for path in watched:
        text = read_text(host.path(path), SEARCHED_BYTES)
        yield from ((path, value) for value in (text, *IN_JSON.findall(text)))


def _forms(value: str) -> Iterator[str]:
    """Yield the lines of a value as it is written, and as Compose reads it from double quotes."""
    read = re.sub(r"\\(.)", lambda match: "\n" if match[1] == "n" else match[1], value).replace("$$", "$")
    yield from (line.strip() for text in (value, read) for line in text.splitlines())


def _passwords(value: str) -> Iterator[str]:
    for password in (*(match[2] for match in IN_URL.finditer(value)), *IN_CONNECTION_STRING.findall(value)):
        yield password
        yield unquote(password)
