"""Check the item "docker": the engine, which the check never starts."""

from __future__ import annotations

import re
from collections.abc import Iterator

from host_program import state
from host_program.health import codes
from host_program.health.checks import reasons
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, needs_root, ok, warn
from host_program.settings import APPLY
from host_program.system.output import shorten
from host_program.system.systemd import DOCKER, SNAP_DOCKER, Unit

# Debian 11 and 12 have it.
OLDEST = (20, 10, 0)
# The server for names of a network of one's own asks nobody else there: https://github.com/moby/moby/issues/51614
WITHOUT_NAMES = (29, 1, 0)
# What the engine answers to a command whose API it does not have, or no longer has.
MISFIT = re.compile(r"client version \S+ is too (?:old|new)")


def check(facts: Facts) -> Iterator[Finding]:
    """Check the engine; without it, Consul and DNS still work, so most faults are warnings."""
    docker, unit = facts.docker, facts.docker_unit
    if not docker.has_command and docker.engine.is_podman:
        yield ok(f"is not installed; Podman {shorten(docker.engine.version)} answers")
    elif not docker.has_command:
        yield warn("there is no docker command", "install Docker (since Debian 13 the command is in docker-cli)")
    elif unit.is_masked:
        yield warn("docker.service is masked", "systemctl unmask docker && systemctl start docker")
    elif not docker.may_ask:
        yield _stopped(facts)
    elif docker.is_answering:
        yield _answering(facts)
    elif docker.is_denied:
        yield needs_root()
    elif docker.answer and (misfit := MISFIT.search(docker.answer.err)):
        version = f" ({shorten(docker.engine.version)})" if docker.engine.version else ""
        yield warn(
            f"the docker command does not fit the engine{version}: {shorten(misfit[0])}",
            "install both in one version, such as docker.io with docker-cli, or docker-ce with docker-ce-cli",
        )
    else:
        # A restart ends every container whose engine has no live-restore, so it is not for this program to advise one.
        yield broken(
            f"Docker does not answer{_reason(facts)}",
            f"run the check again; if it still fails: journalctl -u {_name(unit)}",
        )


def _reason(facts: Facts) -> str:
    """Return the last line of what Docker's command reports, after a colon."""
    answer = facts.docker.answer
    lines = (answer.err or answer.out).split("\n") if answer else []
    last = next((line for line in reversed(lines) if line.strip()), "")
    return f": {shorten(last)}" if last else ""


def _stopped(facts: Facts) -> Finding:
    if facts.docker.invalid:
        return broken(
            f"cannot start: not valid JSON: {facts.docker.invalid}",
            f"fix that line, then: {reasons.after_failure(_name(facts.docker_unit))}",
        )
    finding = reasons.stopped(facts, facts.docker_unit.name)
    return warn(finding.text, finding.remedy) if facts.docker_unit.is_stopped else finding


def _answering(facts: Facts) -> Finding:
    address = facts.host.built_in.address
    if facts.docker.invalid:
        return warn(f"answers, but would fail to restart: not valid JSON: {facts.docker.invalid}", "fix that line")
    blocked = facts.firewall.containers
    if finding := _without_dns(facts):
        return finding
    if blocked.is_blocked:
        return warn(f"answers, but containers do not reach {address}: {blocked.reason}", blocked.remedy)
    if facts.docker.lacks_rules:
        return warn(
            "its firewall rules were flushed, as by a restart of nftables, so containers do not reach other hosts",
            f"systemctl restart {_name(facts.docker_unit)}; without live-restore that stops all containers, and starts"
            " only those with a restart policy",
        )
    if facts.unit(DOCKER).is_running and facts.unit(SNAP_DOCKER).is_running:
        return warn(
            f"{DOCKER} and {SNAP_DOCKER} both run, and each knows only its own containers",
            "stop one of them: snap stop --disable docker, or: systemctl disable --now docker.socket docker.service",
        )
    return _known(facts)


def _without_dns(facts: Facts) -> Finding | None:
    """Return the finding that a new Docker is still to get our address as its name server."""
    marker, blocked = state.DOCKER_DNS_POSTPONED, facts.firewall.containers
    if not marker.exists(facts.host):
        return None
    text, invocation = "Docker's DNS is postponed, so containers may lack Consul's names", marker.read(facts.host)
    restart = f"systemctl restart {_name(facts.docker_unit)}"
    if facts.docker.is_leading and invocation and invocation == facts.docker_unit.invocation:
        code = codes.POSTPONED if facts.docker.containers else codes.POSTPONED_DUE
        return warn(f"{text}: Docker has not been restarted since its file was changed", restart, code)
    if facts.docker.is_leading or invocation:
        return None
    reason = blocked.reason or "a firewall dropped their queries when Docker was installed"
    remedy = f"{blocked.remedy}, then: " if blocked.is_blocked else ""
    return warn(f"{text}: {reason}", f"{remedy}{APPLY} && {restart}", reasons.postponed_code(facts))


def _known(facts: Facts) -> Finding:
    """Return what is known of the engine's version."""
    engine = facts.docker.engine
    version = shorten(engine.version)
    if engine.is_podman:
        version = f"; Podman {version}"
    elif engine.number == WITHOUT_NAMES:
        return warn(
            f"{version} has a fault: containers on networks of your own find no names but those of other containers "
            "there",
            "upgrade Docker to 29.1.1 or later",
        )
    elif engine.number and engine.number < OLDEST:
        return warn(
            f"answers, but {version} is older than any version that this package is tested with (20.10)",
            "upgrade Docker",
        )
    elif version:
        version = f"; version {version}{f' with {shorten(engine.firewall)}' if engine.firewall else ''}"
    return ok(f"answers; docker-dns: {'on' if facts.docker.is_leading else 'off'}{version}")


def _name(unit: Unit) -> str:
    return unit.name.removesuffix(".service")
