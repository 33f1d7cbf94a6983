"""Check the host, and look again before a slow answer is reported as a fault."""

from __future__ import annotations

import re
import time

from host_program.consul.config.redact import without_secrets
from host_program.health import codes
from host_program.health.checks import Line, reasons, walk
from host_program.health.facts import Facts, gather
from host_program.health.finding import BROKEN, OK, WARN, broken, is_timeout, starting, timed_out
from host_program.health.probes import journal
from host_program.settings import Host
from host_program.system import process, systemd
from host_program.system.output import shorten
from host_program.system.systemd import Unit

SYMPTOM = re.compile(r"timed out$|no answer|does not answer|no leader|does not know|the catalog and DNS")
OF_CONSUL = {"consul", "api", "joined", "dns", "registrator"}
# A fault that lasts is logged again, at the latest because of the check's own requests.
RECENT_SECONDS = 30
CONSULS_ERROR = re.compile(r'\[ERROR\]|"@level":"error"|Accept error|blocked by ACLs')
# These only repeat the symptom, or concern the requests of other programs.
NO_REASON = re.compile(r"No cluster leader|No known Consul servers|Request error")
DNSMASQS_ERROR = re.compile(r"(?i)error|fail|cannot|refuse|denied|Maximum number")
TIME_AND_LEVEL = re.compile(r"^(?:\S+ ){0,2}\[\w+\]\s+")
# These items cannot work without the cluster's gossip key and tokens.
DEPENDENT = {"api", "backup", "dns", "dnsmasq", "registrator", "services", "container"}
# These would describe the cluster as this host sees it, with servers that are down although they work.
MISLEADING = {"joined", "servers"}
# A Consul that has just started is passed on by dnsmasq within this time.
PAUSE = 0.5
# The items that take a program's silence for a fault, by the program.
ITEMS = {
    "systemctl": ("consul", "dnsmasq", "docker", "registrator"),
    "ip": ("link", "address", "guard"),
    "nft": ("guard",),
    "dnsmasq": ("dnsmasq",),
    "getent": ("resolver",),
}


def explain_by_log(facts: Facts, lines: tuple[Line, ...]) -> tuple[Line, ...]:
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
        explained.append(Line(item, finding._replace(text=f"{finding.text}; its log: {reason}") if reason else finding))
    return tuple(explained)


def _last_error(unit: Unit, pattern: re.Pattern[str]) -> str:
    log = journal.read_recent(unit, seconds=RECENT_SECONDS)
    return _last([line for line in log.splitlines() if pattern.search(line) and not NO_REASON.search(line)])


def _last_refusal(unit: Unit, idents: tuple[str, ...]) -> str:
    """Return the registrar's last line about one of the services, which it logs only once."""
    lines = journal.read_log(unit).splitlines() if unit.invocation else []
    return _last([line for line in lines if any(f"{ident} is not changed in Consul" in line for ident in idents)])


def _last(lines: list[str]) -> str:
    return shorten(without_secrets("", TIME_AND_LEVEL.sub("", lines[-1]))) if lines else ""


def explain_missed_rotation(facts: Facts, lines: tuple[Line, ...]) -> tuple[Line, ...]:
    """Return the lines; after a missed rotation the item "consul" names it, and dependent items refer to that."""
    isolation = facts.isolation
    if isolation.is_token_retired and _may_be_catching_up(facts):
        return tuple(dict.fromkeys(map(_ask_to_wait, lines)))
    if isolation.is_token_retired:
        sign = "the servers refuse its token"
    elif isolation.other_key:
        sign = f"{isolation.other_key} has a leader, and another gossip key"
    else:
        return lines
    text = f"{codes.MISSED_ROTATION_TEXT}, or was expelled: {sign}"
    cause = Line("consul", broken(text, reasons.new_token(facts.host), codes.MISSED_ROTATION))
    kept = (line for line in lines if line.item not in MISLEADING)
    return tuple(dict.fromkeys(cause if line.item == "consul" else _refer_to_cause(line) for line in kept))


def _may_be_catching_up(facts: Facts) -> bool:
    """Return whether this is a server that has just started, which knows its leader up to 10 s before its tokens."""
    member = facts.host.member
    return member is not None and member.is_server and facts.consul_unit.is_starting


def _ask_to_wait(line: Line) -> Line:
    if line.item == "consul":
        return Line(line.item, starting("has just started, and does not know its token yet"))
    if line.item not in DEPENDENT or line.finding.state == OK:
        return line
    return Line(line.item, starting(line.finding.text))


def _refer_to_cause(line: Line) -> Line:
    if line.item not in DEPENDENT or line.finding.state == OK:
        return line
    return Line(line.item, line.finding._replace(remedy='fix "consul" first', code=""))


def examine(host: Host) -> tuple[Facts, tuple[Line, ...]]:
    """Return the facts and the report; those of a second look if the first has a timeout, or would advise a restart."""
    facts, lines = _probe(host)
    if any(is_timeout(each) or (each.state == BROKEN and "systemctl restart" in each.remedy) for _, each in lines):
        time.sleep(0 if host.root else PAUSE)
        facts, lines = _probe(host)
    return facts, explain_by_log(facts, lines)


def _probe(host: Host) -> tuple[Facts, tuple[Line, ...]]:
    process.timed_out.clear()
    facts = gather(host)
    found = explain_missed_rotation(facts, walk(facts))
    late = {item: program for program in sorted(process.timed_out) for item in ITEMS.get(program, ())}
    lines = (
        Line(item, timed_out(f"cannot be checked: {late[item]}")._replace(state=finding.state))
        if item in late and finding.state != OK
        else Line(item, finding)
        for item, finding in found
    )
    return facts, tuple(dict.fromkeys(lines))
