"""Find out whether an application serves, from Docker, the containers' sockets and Consul's checks."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from host_program.applications import variables
from host_program.applications.project import Application, Service
from host_program.consul import api
from host_program.consul.admin.maintenance import OF_SERVICE
from host_program.containers.registrar import UnansweredError, engine, held, keys, listening
from host_program.containers.registrar.contract import CONTAINER, describe
from host_program.containers.registrar.options import read_options
from host_program.containers.registrar.readiness import age_of
from host_program.settings import Host
from host_program.system import docker
from host_program.system.output import Failure, shorten
from host_program.system.process import run, timeout_factor

# How long a container may take to listen and to pass Consul's checks.
START_SECONDS = 120
# How long it must have run: after its start, and after Docker has restarted it.
SETTLE_SECONDS, RECOVERY_SECONDS = 2, 15
LOG_LINES = 3
# The cause is often followed by its context, so the last such line among so many is shown as well.
CAUSE, SEARCHED_LINES = re.compile("error|fatal|exception|panic|denied|refused", re.IGNORECASE), 50
# Compose stops or holds back the containers that depend on a failed job or on an unhealthy container.
OF_RESTARTING_JOB, OF_JOB, OF_RUNNING, OF_STOPPED, OF_UNSTARTED = range(5)
Container = dict[str, Any]


class Fault(NamedTuple):
    """Why an application does not serve, the container concerned, and whether that is usual during a start.

    Of several faults, the one with the lowest ``rank`` is the likeliest cause of the others.
    """

    text: str
    container: str = ""
    is_starting: bool = False
    rank: int = OF_RUNNING

    def with_log(self, hide: Callable[[str], str] = str) -> str:
        """Return the text with the container's last lines, each as ``hide`` returns it."""
        if not self.container:
            return self.text
        done = run("docker", "logs", "--timestamps", f"--tail={SEARCHED_LINES}", self.container)
        every = [line.partition(" ")[2] for line in sorted([*done.out.splitlines(), *done.err.splitlines()])]
        every = [line for line in every if any(map(str.isalnum, line))]
        lines = every[-LOG_LINES:]
        if not any(map(CAUSE.search, lines)):
            lines[:0] = list(filter(CAUSE.search, every))[-1:]
        log = " | ".join(shorten(hide(line)) for line in dict.fromkeys(lines))
        return f"{hide(self.text)}; its log: {log}" if lines and done.is_ok else hide(self.text)


def explained(application: Application, fault: Fault) -> str:
    """Return a fault with its container's last lines, but without the secrets that the program has logged."""
    return fault.with_log(lambda line: variables.without_values(application, line, only_secrets=True))


def containers(application: Application) -> list[Container]:
    """Return Docker's description of the project's containers; raise UnansweredError if Docker does not answer."""
    labels = [f"{held.PROJECT}={application.name}", "com.docker.compose.oneoff=False"]
    path = f"/containers/json?all=1&filters={json.dumps({'label': labels}, separators=(',', ':'))}"
    listed = docker.ask_socket(application.host, path, seconds=docker.SECONDS * timeout_factor())
    if not isinstance(listed, list):
        raise UnansweredError("Docker does not answer")
    described = engine.inspect(application.host, [each["Id"] for each in listed])
    return sorted(filter(None, described.values()), key=name_of)


def name_of(container: Container) -> str:
    """Return a container's name."""
    return str(container["Name"]).lstrip("/")


def label(container: Container, name: str) -> str:
    """Return a label of a container; empty if it has none."""
    return str((container["Config"].get("Labels") or {}).get(name, ""))


def faults(application: Application, services: dict[str, Service], *, needs_checks: bool = False) -> list[Fault]:
    """Return all reasons why it does not serve, the lasting ones first. The container of a job may have been pruned.

    If the caller ``needs_checks``, an unusable answer of Consul is the reason of last resort.
    """
    found, result, unknown = containers(application), [], []
    try:
        failing = _failing_checks(application)
    except Failure as failure:
        failing, unknown = {}, [Fault(str(failure))] if needs_checks else []
    for name, service in services.items():
        own = [each for each in found if label(each, held.SERVICE) == name]
        if len(own) < service.replicas and not service.is_job:
            text = f"the service {name} has {len(own)} of {service.replicas} containers"
            result.append(Fault(text, rank=OF_UNSTARTED))
        for container in own:
            age = age_of(container["State"].get("StartedAt") or "")
            error = _quoted(application, container["State"].get("Error") or "")
            ended = _of_ended(container, service, error)
            reasons = _of_running(application, container, age, failing) if _runs(container) else ended
            if first := next(reasons, None):
                rank = _rank(container, service)
                result.append(Fault(f"{name_of(container)} {first[0]}", name_of(container), first[1], rank))
    return sorted(result, key=lambda fault: (fault.is_starting, fault.rank)) or unknown


def _rank(container: Container, service: Service) -> int:
    status = container["State"]["Status"]
    if status == "created":
        return OF_UNSTARTED
    if service.is_job and (container.get("RestartCount") or status == "exited"):
        return OF_JOB if status == "exited" else OF_RESTARTING_JOB
    return OF_STOPPED if status == "exited" else OF_RUNNING


def _runs(container: Container) -> bool:
    return bool(container["State"]["Status"] == "running")


def _of_ended(container: Container, service: Service, error: str) -> Iterator[tuple[str, bool]]:
    """Yield what is wrong with a container that does not run; ``error`` is why Docker could not start it."""
    status, code = container["State"]["Status"], container["State"]["ExitCode"]
    outcome = "ran out of memory" if container["State"].get("OOMKilled") else f"exited with {code}"
    if error:
        yield f"cannot be started: {error}", False
    elif status == "restarting":
        yield f"keeps restarting: it {outcome}", False
    elif status != "exited":
        yield "has not started" if status == "created" else f"is {status}", False
    elif code or not service.is_job:
        yield f"has stopped: it {outcome}", False


def _of_running(
    application: Application, container: Container, age: float, failing: dict[str, str]
) -> Iterator[tuple[str, bool]]:
    """Yield what is wrong with a running container, each with whether that is usual during a start."""
    health, is_young = container["State"].get("Health") or {}, age < START_SECONDS * timeout_factor()
    if container.get("RestartCount") and age < RECOVERY_SECONDS:
        yield f"has crashed, and was restarted {age:.0f} s ago (restarts: {container['RestartCount']})", False
    if health.get("Status") == "unhealthy":
        last = (health.get("Log") or [{}])[-1]
        yield f"fails its healthcheck: {_quoted(application, last.get('Output') or '') or 'no output'}", False
    for reason in _closed_ports(application.host, container).values():
        yield reason, is_young
    if health.get("Status") == "starting":
        yield "has not passed its healthcheck yet", True
    if output := failing.get(container["Id"][:12]):
        yield f"is not in DNS, because its check in Consul fails: {_quoted(application, output)}", is_young
    if age < SETTLE_SECONDS:
        yield "has just started", True


def _quoted(application: Application, output: str) -> str:
    """Return the beginning of a check's output. Secrets are hidden first, because a part of one would not be found."""
    return shorten(variables.without_values(application, output, only_secrets=True))


def _closed_ports(host: Host, container: Container) -> dict[int, str]:
    """Test the TCP ports of its services, and the published ones without a SERVICE_<port>_IGNORE of their own."""
    settings = keys.read_settings(container)
    published = listening.published_ports(container)
    ports = {port for port in published if not keys.for_port(settings, port, "tcp")[1].get("ignore")}
    if host.built_in.registrator and (publisher := read_options(host)).waits_for_port:
        services = describe(container, publisher).services
        ports.update(each.tcp_port for each in services if each.tcp_port and not each.is_carrier)
    return listening.closed_ports(host, container, ports)


def _failing_checks(application: Application) -> dict[str, str]:
    """Return the output of a critical check by the ID of its container; other items report a Consul that is down."""
    checks = api.require(api.ask(application.host, "agent/checks")).value
    critical = [
        check
        for ident, check in (checks.items() if isinstance(checks, dict) else ())
        if check.get("Status") == "critical" and check.get("ServiceID") and not ident.startswith(OF_SERVICE)
    ]
    services = api.require(api.ask(application.host, "agent/services")).value if critical else None
    metadata = {ident: each.get("Meta") or {} for ident, each in services.items()} if isinstance(services, dict) else {}
    return {
        metadata.get(check["ServiceID"], {}).get(CONTAINER, ""): check.get("Output") or "it has not run yet"
        for check in critical
    }
