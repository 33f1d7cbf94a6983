"""Name the hosts that have missed a rotation, each with the command that gives it the cluster's present secrets."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from pyinfra_deploy.inventory.data import Hosts, role_of
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.remote.check_report import lines_of
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.ssh.advice import as_root_on
from pyinfra_deploy.ssh.session import names_of
lazy from host_program.health import codes

STEP = "compare"


def mark_hosts(outcomes: Sequence[Outcome], checks: Mapping[str, Any], everyone: Hosts) -> list[Outcome]:
    """Return the results of a comparison, in which such a host is unhealthy, because no step could repair it."""
    marked = (_mark(each, checks.get(each.host), everyone[each.host]) for each in outcomes)
    return add_commands(list(marked), everyone)


def _mark(outcome: Outcome, check: Mapping[str, Any] | None, data: Mapping[str, Any]) -> Outcome:
    texts = [line["text"] for line in lines_of(check, "consul") if line["code"] == codes.MISSED_ROTATION]
    if not texts or not outcome.is_good or "consul" in (data.get("cdh_may_break") or ()):
        return outcome
    return replace(outcome, state=State.UNHEALTHY, step=STEP, reason=one_line(texts[0]), changed=(), differences=())


def add_commands(outcomes: Sequence[Outcome], everyone: Hosts) -> list[Outcome]:
    """Return the results, with the command as the advice for each such host."""
    missed = [each.host for each in outcomes if is_named_in(each.reason)]
    failed = [each.host for each in outcomes if not each.is_good]
    return [
        # Hosts with the same reason would share one remedy in the report.
        replace(each, reason=_name_host(each), advice=_advise(each.host, everyone, failed))
        if each.host in missed
        else each
        for each in outcomes
    ]


def _name_host(outcome: Outcome) -> str:
    phrase = codes.MISSED_ROTATION_TEXT
    return outcome.reason.replace(phrase, phrase.replace("this host", outcome.host))


def status_lines(rows: Sequence[Mapping[str, Any]], everyone: Hosts) -> Iterator[str]:
    """Yield the command for each such host of a status."""
    missed = [row["host"] for row in rows if is_named_in(row["reason"])]
    silent = [row["host"] for row in rows if not row["joined"]]
    for name in missed:
        yield f"{name}: {_advise(name, everyone, [*missed, *silent])}"


def is_named_in(reason: str) -> bool:
    """Return whether a host's reason is a missed rotation."""
    return codes.MISSED_ROTATION_TEXT.removeprefix("this host") in reason


def is_only_fault(outcomes: Sequence[Outcome]) -> bool:
    """Return whether every host that has failed has missed a rotation, which no rollback repairs."""
    failed = [each for each in outcomes if not each.is_good and each.state is not State.WAITING]
    return bool(failed) and all(is_named_in(each.reason) for each in failed)


def _advise(name: str, everyone: Hosts, failed: Collection[str]) -> str:
    cluster = next(hosts for hosts in by_datacenter(everyone).values() if name in hosts)
    servers = [each for each in names_of(cluster, "server") if each not in failed]
    # With a terminal, ssh would mix its own lines into the token.
    logins = {each: as_root_on(each, cluster[each]).replace("ssh -t ", "ssh ", 1) for each in (name, *servers[:1])}
    source = logins[servers[0]] if servers else "ssh root@SERVER"
    option = " --server" if role_of(cluster[name]) == "server" else ""
    command = f"{source} consul-docker-host token{option} | {logins[name]} consul-docker-host join -"
    return f"unless it was expelled, give it the present secrets; run: {command}"
