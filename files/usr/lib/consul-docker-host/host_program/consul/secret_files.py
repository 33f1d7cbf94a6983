"""Read files with one secret or certificate each; a fault is reported by key and file, never with the content."""

from __future__ import annotations

import grp
import os
import re
import stat

from host_program.consul.config.agent_config import without_secrets
from host_program.settings import FILE, WRONG, Host, Problem
from host_program.system import shared_directory
from host_program.system.process import have, run
from host_program.system.shared_directory import ForeignLinkError

# The longest valid file is a bundle of authorities; a longer file is neither a key nor a certificate.
LENGTH_LIMIT = 8 * 1024 * 1024
GOSSIP_KEY = re.compile(rb"[A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{32}|[A-Za-z0-9+/]{43}=")
TOKEN = re.compile(rb"[!-~]+")
TLS_KEYS = ("CA_FILE", "CERT_FILE", "KEY_FILE")
PRIVATE_KEY = re.compile(rb"-BEGIN .*PRIVATE KEY-")


def file_fault(host: Host, name: str) -> str:
    """Return why the file that the key names cannot be used; empty if it can, or if the key is empty."""
    place = host.values[name]
    if not place:
        return ""
    if place == WRONG:
        return "the line has a mistake"
    try:
        content = read_secret(host, name)
    except OSError as error:
        return f"{place} {_reading_fault(error)}"
    reason = "is empty" if not content.strip() else _content_fault(host.built_in.keys[name].kind, content)
    return f"{place} {reason}" if reason else ""


def _reading_fault(error: OSError) -> str:
    if isinstance(error, ForeignLinkError):
        return f"is a link of {error.user}, who may not read the file to which it leads: name that file"
    reasons = {FileNotFoundError: "does not exist", IsADirectoryError: "is not a file"}
    return reasons.get(type(error), "cannot be read")


def read_secret(host: Host, name: str) -> bytes:
    """Return the content of the file that the key names; raise IsADirectoryError unless it is a regular file."""
    with shared_directory.open_file(host.path(host.values[name])) as file:
        return file.read(LENGTH_LIMIT)


def read_word(host: Host, name: str) -> str:
    """Return the only word of the file that the key names, without blanks and line ends, also those of Windows."""
    return b"".join(read_secret(host, name).split()).decode("ascii")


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
    if named and len(named) < len(TLS_KEYS):
        return host.problem(named[0], "CA_FILE, CERT_FILE and KEY_FILE go together")
    if not named or not have("openssl") or any(file_fault(host, key) for key in named):
        return None
    certificate = run("openssl", "x509", "-noout", "-pubkey", "-in", host.path(host.values["CERT_FILE"]))
    key = run("openssl", "pkey", "-pubout", "-in", host.path(host.values["KEY_FILE"]))
    if certificate.is_ok and key.is_ok and certificate.out == key.out:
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


def _content_fault(key_kind: str, content: bytes) -> str:
    if key_kind == "certificate-file":
        return "" if b"-BEGIN CERTIFICATE-" in content else "contains no certificate (PEM)"
    if key_kind == "private-key-file":
        return "" if PRIVATE_KEY.search(content) else "contains no private key (PEM)"
    words = content.split()
    if key_kind == "gossip-key-file":
        is_key = GOSSIP_KEY.fullmatch(b"".join(words))
        return "" if is_key else 'is not the base64 of 16, 24 or 32 bytes, as "consul keygen" prints it'
    if len(words) > 1:
        return "contains more than one token"
    return "" if TOKEN.fullmatch(words[0]) else "contains a character that no token has"
