"""Read the gossip key, tokens and certificates that the settings name, and say which of them cannot be used."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import NamedTuple

from host_program import state
from host_program.consul import secret_files
from host_program.settings import WRONG, Host
from host_program.system.changes import Change, remove
from host_program.system.files import read_bytes, write_private
from host_program.system.output import Failure

KEPT = "the running configuration is kept"
# For each key of a token's file: Consul's purpose of the token. None of them is Consul's default token, because that
# would give every program on the host the agent's rights.
TOKENS = {
    "AGENT_TOKEN_FILE": "agent",
    "DNS_TOKEN_FILE": "dns",
    "SERVICES_TOKEN_FILE": "config_file_service_registration",
}
TOKEN_KEYS = {key: f"acl.tokens.{purpose}" for key, purpose in TOKENS.items()}
CERTIFICATES = {"CA_FILE": "ca.pem", "CERT_FILE": "cert.pem", "KEY_FILE": "key.pem"}
ENCRYPTION = ("GOSSIP_KEY_FILE", *CERTIFICATES)
REGISTRATOR = "REGISTRATOR_TOKEN_FILE"
MANAGEMENT = "MANAGEMENT_TOKEN_FILE"


class Credentials(NamedTuple):
    """The usable secrets by their keys in the settings, the keys of the others, and the lines that report these."""

    words: dict[str, str]
    certificates: dict[str, bytes]
    unusable: set[str]
    problems: list[str]

    @property
    def is_complete(self) -> bool:
        """Whether Consul may start: without a token it has fewer rights, but without a key it would not encrypt."""
        return self.unusable.isdisjoint(ENCRYPTION)


def observe(host: Host, *, has_tls: bool) -> Credentials:
    """Read all secrets; the certificates only if they apply."""
    keys = [*TOKENS, MANAGEMENT, *([REGISTRATOR] if host.built_in.registrator else [])]
    problems = [f"{problem.place}: {key}: the line has a mistake; {KEPT}" for key, problem in host.unprotected]
    kept: tuple[str, ...] = ENCRYPTION if problems else ()
    if not kept:
        mismatch = secret_files.tls_problem(host) if has_tls else None
        if mismatch:
            kept, problems = tuple(CERTIFICATES), [f"{mismatch}; {KEPT}"]
        keys = ["GOSSIP_KEY_FILE", *(CERTIFICATES if has_tls and not mismatch else ()), *keys]
    found = read(host, keys, KEPT)
    return found._replace(unusable={*kept, *found.unusable}, problems=problems + found.problems)


def read(host: Host, keys: list[str], consequence: str) -> Credentials:
    """Read the files that the keys name; the problems include files that others can read."""
    found = Credentials({}, {}, set(), [])
    for key in filter(host.values.get, keys):
        content = _content(host, key)
        if content is None:
            fault = secret_files.file_fault(host, key) or f"{host.values[key]} cannot be read"
            found.unusable.add(key)
            found.problems.append(str(host.problem(key, f"{fault}; {consequence}")))
        elif key in CERTIFICATES:
            found.certificates[key] = content
        else:
            found.words[key] = content.decode("ascii")
        if warning := secret_files.file_warning(host, key):
            found.problems.append(str(host.problem(key, warning)))
    return found


def _content(host: Host, key: str) -> bytes | None:
    try:
        return None if host.values[key] == WRONG else secret_files.read_secret(host, key)
    except OSError:
        return None


def registrator_token(host: Host, found: Credentials) -> Iterator[Change]:
    """Yield the change of the file, which only root reads, that has the token for Registrator's container."""
    path = state.REGISTRATOR_TOKEN
    content = f"CONSUL_HTTP_TOKEN={found.words.get(REGISTRATOR)}\n".encode()

    def write() -> None:
        try:
            os.makedirs(host.path(state.RUN), exist_ok=True)
            write_private(host.path(path), content, group=-1, mode=0o600)
        except OSError as error:
            raise Failure(f"{path} cannot be written and is unchanged: {error.strerror}") from None

    if not host.values[REGISTRATOR]:
        yield from remove(host, "consul", path)
    elif REGISTRATOR in found.words and read_bytes(host.path(path)) != content:
        yield Change("consul", f"write {path}", write, path)
