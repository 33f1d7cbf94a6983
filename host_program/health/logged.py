"""Add a program's own reason from the journal to a line that has only a symptom, such as a timeout."""

from __future__ import annotations

import re

from host_program.consul.config.redact import without_secrets
from host_program.health.checks import Line
from host_program.health.finding import BROKEN, WARN, coded, with_code
from host_program.health.probes import Facts, join
from host_program.system import systemd
from host_program.system.output import shorten
from host_program.system.process import run
from host_program.system.systemd import Unit

SYMPTOM = re.compile(r"timed out$|no answer|does not answer|no leader|does not know|the catalog and DNS")
OF_CONSUL = {"consul", "api", "joined", "dns", "registrator"}
# A fault that lasts is logged again, at the latest because of the check's own requests.
RECENT = "--since=-30s"
CONSULS_ERROR = re.compile(r'\[ERROR\]|"@level":"error"|Accept error|blocked by ACLs')
# These only repeat the symptom, or concern the requests of other programs.
NO_REASON = re.compile(r"No cluster leader|No known Consul servers|Request error")
DNSMASQS_ERROR = re.compile(r"(?i)error|fail|cannot|refuse|denied|Maximum number")
TIME_AND_LEVEL = re.compile(r"^(?:\S+ ){0,2}\[\w+\]\s+")


def explain(facts: Facts, lines: tuple[Line, ...]) -> tuple[Line, ...]:
    """Return the lines, with each program's last error on the first line that shows a symptom of it."""
    explained = []
    asked: set[str] = set()
    for item, finding in lines:
        reason = ""
        if item == "registrator" and finding.state == WARN and facts.published and facts.published.wrong:
            reason = _last_refusal(facts.unit(systemd.REGISTRATOR), facts.published.wrong)
        elif finding.state in {BROKEN, WARN} and SYMPTOM.search(finding.text):
            unit = facts.unit(systemd.DNSMASQ) if item == "dnsmasq" else facts.consul_unit
            if item in {*OF_CONSUL, "dnsmasq"} and unit.name not in asked:
                asked.add(unit.name)
                reason = _last_error(unit, DNSMASQS_ERROR if item == "dnsmasq" else CONSULS_ERROR)
        longer = finding._replace(text=f"{finding.text}; its log: {reason}")
        explained.append(Line(item, coded(longer, with_code(finding).code) if reason else finding))
    return tuple(explained)


def _last_error(unit: Unit, pattern: re.Pattern[str]) -> str:
    if not unit.invocation:
        return ""
    log = run(
        "journalctl", "-q", "-o", "cat", RECENT, "-n", join.LINES, f"_SYSTEMD_INVOCATION_ID={unit.invocation}"
    ).out
    return _last([line for line in log.splitlines() if pattern.search(line) and not NO_REASON.search(line)])


def _last_refusal(unit: Unit, idents: tuple[str, ...]) -> str:
    """Return the registrar's last line about one of the services, which it logs only once."""
    lines = join.read_log(unit).splitlines() if unit.invocation else []
    return _last([line for line in lines if any(f"{ident} is not changed in Consul" in line for ident in idents)])


def _last(lines: list[str]) -> str:
    return shorten(without_secrets("", TIME_AND_LEVEL.sub("", lines[-1]))) if lines else ""
