"""Find the secrets among an application's files, which everybody who gets the package could read."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import PurePosixPath

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.package.overlay import JOIN_TOKEN, PRIVATE_KEY
from consul_docker_host.package.plan import Rendered

EXAMPLES = frozenset({"example", "sample", "template", "dist"})
# A variable with the name of a secret and a value of its own, or one with a password in a URL.
SECRET_VARIABLE = re.compile(
    rb"^(?:\xef\xbb\xbf)?[ \t]*(?:export +)?(?:"
    rb"(?:\w*(?:PASSWORD|PASSWD|PASSPHRASE|SECRET|TOKEN|(?:API|ACCESS|SECRET|PRIVATE|APP|MASTER|ENCRYPTION)_?KEY)"
    rb"|\w*SECRET_KEY_BASE|\w+_(?:PASS|PWD)) *[=:] *+[\"']?+(?!(?:true|false|yes|no|0|1)\b)[^\s\"'$#]"
    rb"|\w+ *[=:][^\n]*://[^\s:/@]*:[^\s$/@]+@)",
    re.IGNORECASE | re.MULTILINE,
)


def secrets_file(name: str) -> str:
    """Return the path of the file on a host that has the values of an application's variables."""
    return f"/etc/{PROJECT}/applications/{name}.env"


def find_secrets(name: str, file: Rendered) -> Iterator[BuildError]:
    """Yield an error for each secret in a file of the application ``name``."""
    base = PurePosixPath(file.path).name
    public = "everybody who gets the package can read it"
    variables = f"{public}: move it to {secrets_file(name)} on each host, which Compose reads there as .env"
    if base == ".env":
        yield BuildError(f"{file.origin}:1: a .env file must not be in the package", hint=variables)
        return
    mounted = f"{public}: copy it to each host and mount it by its absolute path, or use {secrets_file(name)}"
    patterns = [(PRIVATE_KEY, "a private key", mounted), (JOIN_TOKEN, "a join token", variables)]
    if (base.endswith(".env") or base.startswith(".env.")) and EXAMPLES.isdisjoint(base.split(".")):
        patterns.append((SECRET_VARIABLE, "a password, token or key", variables))
    for pattern, what, hint in patterns:
        for secret in pattern.finditer(file.content):
            line = file.content.count(b"\n", 0, secret.start()) + 1
            yield BuildError(f"{file.origin}:{line}: contains {what}", hint=hint)
