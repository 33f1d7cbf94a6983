"""Check the item "certificates": no certificate or CA of Consul has expired, or expires within 30 days."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from host_program.consul import api
from host_program.consul.config.effective import KEYS, Effective
from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes.consul import Agent
from host_program.settings import APPLY, Host, membership
from host_program.system.certificates import Validity, read_pem
from host_program.system.files import matching, read_text

if TYPE_CHECKING:
    from host_program.health.facts import Facts

CONNECT_ROOT = "connect_root"
CONSULS_KEYS = tuple(
    f"tls.{protocol}.{name}"
    for protocol in ("defaults", "internal_rpc", "https", "grpc")
    for name in ("ca_file", "ca_path", "cert_file")
)
DAY = 24 * 3600
WARN_SECONDS = 30 * DAY
UPKEEP = "consul-docker-host-upkeep.service"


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


def check(facts: Facts) -> Iterator[Finding]:
    """Check those that this user can read; Consul renews the certificates of auto_encrypt itself."""
    if not facts.certificates:
        return
    ordered = sorted(facts.certificates, key=lambda each: each.validity.end)
    now = time.time()
    faults = [finding for each in ordered if (finding := _fault(facts.host, each, now))]
    yield from faults or [ok(f"valid; the first expires in {_days(ordered[0], now)}: {ordered[0].key}")]


def _fault(host: Host, certificate: Certificate, now: float) -> Finding | None:
    begin, end = certificate.validity
    if now > end:
        day = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(end))
        return broken(f"{_name(certificate)} expired on {day}", _remedy(host, certificate))
    # An issuer such as Vault keeps renewing short-lived certificates, which would have a warning all their life.
    is_short_lived = certificate.key in CONSULS_KEYS and end - begin < WARN_SECONDS + DAY
    if end - now > WARN_SECONDS or is_short_lived:
        return None
    return warn(f"{_name(certificate)} expires in {_days(certificate, now)}", _remedy(host, certificate))


def _name(certificate: Certificate) -> str:
    return "the Connect root CA" if certificate.key == CONNECT_ROOT else f"{certificate.path} ({certificate.key})"


def _days(certificate: Certificate, now: float) -> str:
    days = int((certificate.validity.end - now) // DAY)
    return f"{days} days" if days > 1 else "less than 2 days"


def _remedy(host: Host, certificate: Certificate) -> str:
    path = certificate.path
    if certificate.key == CONNECT_ROOT:
        return "give Consul a new RootCert and PrivateKey: consul-docker-host consul connect ca set-config"
    if path == membership.path(membership.CERTIFICATE):
        return f"systemctl start {UPKEEP}; if that does not renew it, see journalctl -u {UPKEEP}"
    if path == membership.path(membership.CA):
        extend = f"openssl x509 -in {path} -signkey {membership.path(membership.CA_KEY)} -days 7300 -out new.pem"
        return f"on one server: {extend}; copy new.pem to {path} on every host, then: {APPLY}"
    command = f"systemctl reload {host.built_in.consul_unit}" if certificate.key in CONSULS_KEYS else APPLY
    return f"replace it with a new one, then: {command}"
