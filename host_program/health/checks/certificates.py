"""Check the item "certificates": no certificate or CA of Consul has expired, or expires within 30 days."""

from __future__ import annotations

import time
from collections.abc import Iterator

from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes.certificates import CONNECT_ROOT, CONSULS_KEYS, Certificate
from host_program.settings import APPLY, Host, membership

DAY = 24 * 3600
WARN_SECONDS = 30 * DAY
UPKEEP = "consul-docker-host-upkeep.service"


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
