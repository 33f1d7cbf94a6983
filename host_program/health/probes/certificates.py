"""Read the certificates and CAs that Consul uses."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import NamedTuple

from host_program.consul import api
from host_program.consul.config.effective import KEYS, Effective
from host_program.health.probes.consul import Agent
from host_program.settings import Host
from host_program.system.certificates import Validity, read_pem
from host_program.system.files import matching, read_text

CONNECT_ROOT = "connect_root"
CONSULS_KEYS = tuple(
    f"tls.{protocol}.{name}"
    for protocol in ("defaults", "internal_rpc", "https", "grpc")
    for name in ("ca_file", "ca_path", "cert_file")
)


class Certificate(NamedTuple):
    """A key of the settings or of Consul, or CONNECT_ROOT, with the file that it names and that file's validity."""

    key: str
    path: str
    validity: Validity


def probe_certificates(host: Host, agent: Agent, effective: Effective) -> tuple[Certificate, ...]:
    """Return those that this user can read; the item "settings" or Consul itself reports a damaged file."""
    found = [*_of_files(host, effective)]
    # Consul logs an error for this request where the mesh is off, which only a server knows.
    if agent.is_server and agent.leader and agent.itself.pick("DebugConfig", "ConnectEnabled"):
        roots = api.ask(host, "connect/ca/roots", at=agent.place).pick("Roots") or ()
        active = "".join(str(each.get("RootCert")) for each in roots if each.get("Active"))
        found += [Certificate(CONNECT_ROOT, "", each) for each in _read(active)[:1]]
    return tuple(found)


def _of_files(host: Host, effective: Effective) -> Iterator[Certificate]:
    directory = effective.theirs.command.directory if effective.theirs.command else "/"
    for key in CONSULS_KEYS:
        name, used = KEYS.get(key, ""), effective.config.text(key)
        is_ours = bool(name and host.values[name])
        # Consul has a copy of what the settings name, and keeps it until `apply`.
        paths = [os.path.join(directory, each) for each in (host.values[name] if is_ours else "", used) if each]
        validities = [each for path in paths for each in _deciding(host, key, path)]
        if validities:
            yield Certificate(name if is_ours else key, paths[0], min(validities, key=_end))


def _deciding(host: Host, key: str, path: str) -> list[Validity]:
    """Return all of a chain, but only the last CA to expire: a bundle may still have the one that it replaces."""
    files = matching(host, f"{path}/*") if key.endswith("ca_path") else [path]
    validities = sorted((each for file in files for each in _read(read_text(host.path(file)))), key=_end)
    return validities if key.endswith("cert_file") else validities[-1:]


def _read(text: str) -> list[Validity]:
    try:
        return read_pem(text)
    except ValueError:
        return []


def _end(validity: Validity) -> int:
    return validity.end
