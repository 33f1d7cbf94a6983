"""Read files with one secret or certificate each; a fault is reported by key and file, never with the content."""

from __future__ import annotations

import grp
import os
import stat

from host_program.settings import FILE, WRONG, Host, Problem, membership, secrets
from host_program.system import shared_directory
from host_program.system.process import TIMED_OUT, have, run
from host_program.system.shared_directory import ForeignLinkError

TLS_KEYS = ("CA_FILE", "CERT_FILE", "KEY_FILE")


class ContentError(OSError):
    """A file does not contain what its key expects."""


def file_fault(host: Host, name: str) -> str:
    """Return why the file that the key names cannot be used; empty if it can, or if the key is empty."""
    place = host.values[name]
    if not place:
        return ""
    if place == WRONG:
        return "the line has a mistake"
    try:
        read_secret(host, name)
    except OSError as error:
        return f"{place} {_reading_fault(error)}"
    return ""


def _reading_fault(error: OSError) -> str:
    if isinstance(error, ContentError):
        return str(error.strerror)
    if isinstance(error, ForeignLinkError):
        return f"is a link of {error.user}, who may not read the file to which it leads: name that file"
    reasons = {FileNotFoundError: "does not exist", IsADirectoryError: "is not a file"}
    return reasons.get(type(error), "cannot be read")


def read_secret(host: Host, name: str) -> bytes:
    """Return the normalised content of the file that the key names; raise OSError if it cannot be used."""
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
        return "" if host.values[key] in {"", WRONG} else read_word(host, key)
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
    from host_program.consul.config.agent_config import without_secrets  # noqa: PLC0415 - reading a token does not need it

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
