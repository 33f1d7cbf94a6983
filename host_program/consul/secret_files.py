"""Read the keys, tokens and certificates that the settings name. A fault names the file, and never its content."""

from __future__ import annotations

import grp
import os
import stat
from collections.abc import Iterator
from typing import NamedTuple

from host_program import state
from host_program.consul.config.redact import without_secrets
from host_program.settings import FILE, WRONG, Host, Problem, membership, secrets
from host_program.system import shared_directory
from host_program.system.changes import Change, remove
from host_program.system.files import read_bytes, write_private
from host_program.system.output import Failure
from host_program.system.process import TIMED_OUT, have, run
from host_program.system.shared_directory import ForeignLinkError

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
TLS_KEYS = tuple(CERTIFICATES)
ENCRYPTION = ("GOSSIP_KEY_FILE", *CERTIFICATES)
REGISTRATOR = "REGISTRATOR_TOKEN_FILE"
MANAGEMENT = "MANAGEMENT_TOKEN_FILE"


class ContentError(OSError):
    """A file does not contain what its key expects."""


def file_fault(host: Host, name: str) -> str:
    """Return why the file that the key names cannot be used; empty if it can, or if the key is empty."""
    try:
        if host.values[name]:
            read_secret(host, name)
    except OSError as error:
        return _describe_fault(host.values[name], error)
    return ""


def _describe_fault(place: str, error: OSError) -> str:
    if isinstance(error, ContentError):
        return str(error.strerror) if place == WRONG else f"{place} {error.strerror}"
    if isinstance(error, ForeignLinkError):
        return f"{place} is a link of {error.user}, who may not read the file to which it leads: name that file"
    reasons = {FileNotFoundError: "does not exist", IsADirectoryError: "is not a file"}
    return f"{place} {reasons.get(type(error), 'cannot be read')}"


def read_secret(host: Host, name: str) -> bytes:
    """Return the normalised content of the file that the key names; raise OSError if it cannot be used."""
    if host.values[name] == WRONG:
        raise ContentError(0, "the line has a mistake")
    kind, path = host.built_in.keys[name].kind, host.path(host.values[name])
    with shared_directory.open_file(path) as file:
        content = file.read(secrets.size_limit(kind) + 1)
    try:
        return secrets.normalise(kind, content)
    except ValueError as error:
        raise ContentError(0, str(error), path) from None


def read_word(host: Host, name: str) -> str:
    """Return the token or gossip key in the file that the key names; raise OSError if it cannot be used."""
    return read_secret(host, name).decode("ascii")


def read_token(host: Host, key: str) -> str:
    """Return the token in the file that the key names; empty if none is named or usable, which `check` reports."""
    try:
        return read_word(host, key) if host.values[key] else ""
    except OSError:
        return ""


def file_warning(host: Host, name: str) -> str:
    """Return a warning with its remedy if users other than root and Consul can read the key's file; else empty."""
    place = host.values[name]
    if place in {"", WRONG} or host.built_in.keys[name].kind == "certificate-file":
        return ""
    try:
        status = os.stat(host.path(place))
    except OSError:
        return ""
    if not stat.S_ISREG(status.st_mode) or not _is_open(status):
        return ""
    return f"users other than root and Consul can read {place}: chown root:consul {place}; chmod 0640 {place}"


def line_problem(host: Host) -> Problem | None:
    """Return the problem with its remedy if others can read a password or key in the settings file; else None."""
    servers = host.values["RETRY_JOIN"]
    if "RETRY_JOIN" not in host.lines or without_secrets("retry_join", servers) == servers:
        return None
    try:
        status = os.stat(host.path(FILE))
    except OSError:
        return None
    is_open = bool(status.st_mode & 0o004 or (status.st_mode & 0o040 and status.st_gid))
    reason = f"users other than root can read its password or key: chmod 0600 {FILE}"
    return host.problem("RETRY_JOIN", reason) if is_open else None


def tls_problem(host: Host) -> Problem | None:
    """Return the problem if only some files of TLS are named, or if openssl finds that the key is another one's."""
    named = [key for key in TLS_KEYS if host.values[key]]
    # A client that has joined by a token gets its certificate from the servers.
    if named == ["CA_FILE"] and host.member and not host.member.is_server:
        return None
    if named and len(named) < len(TLS_KEYS):
        return host.problem(named[0], "CA_FILE, CERT_FILE and KEY_FILE go together")
    if not named or not have("openssl") or any(file_fault(host, key) for key in named):
        return None
    # Consul has made this pair.
    if host.values["CERT_FILE"] == host.values["KEY_FILE"] == membership.path(membership.CERTIFICATE):
        return None
    certificate = run(
        "openssl", "x509", "-noout", "-pubkey", text=read_secret(host, "CERT_FILE").decode(errors="replace")
    )
    key = run("openssl", "pkey", "-pubout", text=read_secret(host, "KEY_FILE").decode(errors="replace"))
    # A busy host is no reason to keep Consul from starting.
    if TIMED_OUT in {certificate.code, key.code} or (certificate.is_ok and key.is_ok and certificate.out == key.out):
        return None
    return host.problem("KEY_FILE", f"{host.values['KEY_FILE']} is not the key of {host.values['CERT_FILE']}")


def _is_open(status: os.stat_result) -> bool:
    if status.st_mode & 0o007:
        return True
    if not status.st_mode & 0o070:
        return False
    try:
        return grp.getgrgid(status.st_gid).gr_name not in {"root", "consul"}
    except KeyError:
        return True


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


def read_all(host: Host, *, has_tls: bool) -> Credentials:
    """Read all secrets; the certificates only if they apply."""
    keys = [*TOKENS, MANAGEMENT, *([REGISTRATOR] if host.built_in.registrator else [])]
    problems = [f"{problem.place}: {key}: the line has a mistake; {KEPT}" for key, problem in host.unprotected]
    kept: tuple[str, ...] = ENCRYPTION if problems else ()
    if not kept:
        mismatch = tls_problem(host) if has_tls else None
        if mismatch:
            kept, problems = tuple(CERTIFICATES), [f"{mismatch}; {KEPT}"]
        keys = ["GOSSIP_KEY_FILE", *(CERTIFICATES if has_tls and not mismatch else ()), *keys]
    found = read_named(host, keys, KEPT)
    return found._replace(unusable={*kept, *found.unusable}, problems=problems + found.problems)


def read_named(host: Host, keys: list[str], consequence: str) -> Credentials:
    """Read the files that the keys name; the problems include files that others can read."""
    found = Credentials({}, {}, set(), [])
    for key in filter(host.values.get, keys):
        try:
            if key in CERTIFICATES:
                found.certificates[key] = read_secret(host, key)
            else:
                found.words[key] = read_word(host, key)
        except OSError as error:
            found.unusable.add(key)
            found.problems.append(str(host.problem(key, f"{_describe_fault(host.values[key], error)}; {consequence}")))
        if warning := file_warning(host, key):
            found.problems.append(str(host.problem(key, warning)))
    return found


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
