"""Find out why the agent has not joined its cluster: Consul's own last reason, from the journal of its unit."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import NamedTuple

from host_program.health.probes.journal import read_log
from host_program.system.output import shorten
from host_program.system.process import run
from host_program.system.systemd import Unit

METADATA = "169.254.169.254"
# One record has a line for each server that did not answer.
LINES_LIMIT = 50
CONFLICT, LOCKED, PROVIDER, DATACENTER = "conflict", "locked", "provider", "datacenter"
WRONG_KEY, NO_KEY, NO_ENCRYPTION = "wrong key", "no key", "no encryption"
NAME, DOWN, ADDRESS, NO_LEADER, OTHER = "name", "down", "address", "no leader", "other"
# A server that did not answer the last try accepts connections now.
ANSWERS = "answers"
FAILED = r"Failed to join (?P<target>\S+): "
UNREACHABLE = "i/o timeout|no route to host|network is unreachable|invalid argument|permission denied"
# The causes, in the order in which they are more telling if servers give different reasons. Case is ignored, because
# from Consul 2.0.2 on, memberlist's errors begin in lower case.
REASONS = (
    (CONFLICT, r"Node name conflicts with another node at (?P<target>\S+?)\. "),
    # A server also logs this when another node's name is the one that is taken.
    (CONFLICT, r"(?:Syncing|sync remote).*Node name (?P<detail>\S+) is reserved by node .*?\((?P<target>[^)]+)\)"),
    (PROVIDER, r'Cannot discover address:(?: cluster=\w+)? address="?(?P<target>[^"]*?)"? error="?(?P<reason>[^"]*)'),
    (WRONG_KEY, rf"{FAILED}(?P<reason>No installed keys could decrypt the message)"),
    (NO_KEY, rf"{FAILED}(?P<reason>Remote state is encrypted and encryption is not)"),
    (NO_ENCRYPTION, rf"{FAILED}(?P<reason>Encryption is configured but remote state)"),
    # The detail becomes part of a remedy, and the other cluster chooses it, so it must be ASCII.
    (DATACENTER, rf"(?a){FAILED}(?P<reason>Member '.*' part of wrong datacenter '(?P<detail>[\w-]+)')"),
    (NAME, r"Failed to resolve (?!hostname: address=)(?P<target>\S+): (?P<reason>.*)"),
    (DOWN, rf"{FAILED}.*(?P<reason>connection refused)"),
    (ADDRESS, rf"{FAILED}.*(?P<reason>{UNREACHABLE})"),
    (OTHER, rf"{FAILED}(?P<reason>.*)"),
)
ORDER = [cause for cause, _ in REASONS]
# A record of the log: its level, and the part of Consul that writes it. The lines of a long value follow, indented.
RECORD = re.compile(r"(?:\S+ ){0,2}\[\w+\]\s+[\w.-]+: (?:\w+: )?")
# Other records have names and IDs of services, which a container may choose like a reason.
JOINING = re.compile(
    r"\((?:LAN|WAN)\)|Join|Cannot discover address|[Ff]ailed to (?:join|resolve)|Node name conflicts|Syncing node info"
    r"|failed to sync remote state"
)
# Another member's words are a part of some reasons.
LENGTH_LIMIT = 1000
# The reasons of the servers of an attempt follow this line; an agent that is leaving has none.
ATTEMPT = re.compile(r"couldn't join(?!.*after Leave)")
JOINED = re.compile(r"Join cluster completed|\(LAN\) joined")
# With auto_encrypt, a client asks each server for its certificate before it serves anything.
UNSIGNED = re.compile(r'AutoEncrypt.Sign RPC failed: addr(?:ess)?="?(?P<target>[^\s"]+)"? error="?(?P<reason>.*?)"?$')
SIGNED = re.compile("automatically upgraded to TLS|Started (?:DNS|HTTP)")
# Any other error of the part of Consul that asks for the certificate.
NOT_SIGNED = re.compile(r"(?:\S+ ){0,2}\[ERROR\]\s+agent\.auto_config: (.*)")
# This stands for the server if a failure is logged in an unknown form.
LOG = "Consul's log"
NO_SUCH_TOKEN = "ACL not found"  # noqa: S105 - Consul's words for a token that does not exist


class JoinError(NamedTuple):
    """Why the agent has not joined: the cause, the server that it concerns, Consul's own words, and a detail.

    The detail is the cluster's datacenter, or the name that another node has.
    """

    cause: str
    target: str
    reason: str
    detail: str = ""


UNKNOWN = JoinError(OTHER, LOG, "the reason has a form that this package does not know")


def probe_join(unit: Unit) -> JoinError | None:
    """Return the reason in the journal of the unit's present run; None if there is none, or none may be read."""
    error = parse(read_log(unit))
    return error._replace(cause=LOCKED) if error and error.cause == PROVIDER and _is_cloud_locked() else error


def confirm(error: JoinError | None) -> JoinError | None:
    """Connect to the server that the last try did not reach."""
    if error is None or error.cause not in {DOWN, ADDRESS}:
        return error
    from host_program.consul.quorum import is_listening  # noqa: PLC0415 - importing it takes time

    return error._replace(cause=ANSWERS) if is_listening(error.target) else error


def parse_unsigned(text: str) -> JoinError | None:
    """Return why no server has signed a client's certificate; a server's answer tells more than its silence."""
    last: dict[str, JoinError] = {}
    unknown = None
    for line in text.splitlines():
        if SIGNED.search(line):
            last, unknown = {}, None
        elif match := UNSIGNED.search(line[:LENGTH_LIMIT]):
            down = re.search(f"connection refused|{UNREACHABLE}", match["reason"])
            cause = DOWN if down else NO_LEADER if "No cluster leader" in match["reason"] else OTHER
            reason = down[0] if down else match["reason"]
            last[match["target"]] = JoinError(cause, shorten(match["target"]), shorten(reason))
        elif match := NOT_SIGNED.match(line[:LENGTH_LIMIT]):
            unknown = JoinError(OTHER, LOG, shorten(match[1]))
    # A server that is cut off itself answers with another error than the cluster does.
    return min(last.values(), key=lambda each: (each.cause == DOWN, NO_SUCH_TOKEN not in each.reason), default=unknown)


def _is_cloud_locked() -> bool:
    """Return whether a route keeps all programs from the cloud's metadata, as systemd 261 and later can set it.

    https://www.freedesktop.org/software/systemd/man/latest/systemd-imdsd@.service.html
    """
    return run("ip", "-4", "-o", "route", "show", METADATA).out.startswith("prohibit ")


def parse(text: str) -> JoinError | None:
    """Return the reason of the last attempt in Consul's log."""
    conflict = unknown = None
    attempt: list[JoinError] = []
    for line in _lines(text):
        if JOINED.search(line) or ATTEMPT.search(line):
            attempt = []
            unknown = None if JOINED.search(line) else UNKNOWN
        error = _parse_line(line)
        if error and error.cause == CONFLICT:
            conflict = error
        elif error:
            attempt.append(error)
    return conflict or min(attempt, key=lambda error: ORDER.index(error.cause), default=unknown)


def _lines(text: str) -> Iterator[str]:
    """Yield the lines of the records about joining, of which a line of the log may hold several."""
    is_about_joining = False
    for line in text.splitlines():
        whole = _as_text(line) if line.startswith("{") else line
        record = RECORD.match(whole)
        if record:
            is_about_joining = JOINING.match(whole, record.end()) is not None
        if is_about_joining:
            parts = whole.replace("\\n", "\n").replace("\\t", " ").replace('\\"', "'").splitlines()
            yield from (part[:LENGTH_LIMIT] for part in parts[:LINES_LIMIT])


def _as_text(line: str) -> str:
    """Return a record that is logged as JSON in the form of the others."""
    try:
        record = json.loads(line)
    except (ValueError, RecursionError):
        return ""
    message, address, error = (record.get(key) for key in ("@message", "address", "error"))
    return f'[JSON] agent: {message}: address="{address}" error="{error}"'


def _parse_line(line: str) -> JoinError | None:
    for cause, pattern in REASONS:
        if match := re.search(pattern, line, re.IGNORECASE):
            groups = match.groupdict()
            reason = groups.get("reason") or match[0][match[0].lower().find("node name") :]
            return JoinError(cause, shorten(groups["target"]), shorten(reason), shorten(groups.get("detail") or ""))
    return None
