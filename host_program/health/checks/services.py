"""Check the item "services": other hosts reach the services; listed only if one is blocked, dead or not in DNS."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, NamedTuple

from host_program.consul import api
from host_program.consul.admin.maintenance import OF_NODE, OF_SERVICE
from host_program.consul.api import Answer
from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes.consul import Agent
from host_program.health.probes.obstacles import Effect, Obstacle, Port
from host_program.settings import Host
from host_program.system.output import shorten

if TYPE_CHECKING:
    from host_program.health.facts import Facts

# The administrator restricts the callers of a service with this tag on purpose.
FIREWALLED = "firewalled"
# Gossip may list a member as failed because of this host's firewall.
MEMBER_STATUSES = (api.ALIVE, 4)
SHOWN_CHECKS = 5


class Hidden(NamedTuple):
    """A service that a check keeps out of DNS, and the check's output; without a name, all services of the node."""

    name: str
    reason: str


class Services(NamedTuple):
    """What stands between other hosts and the services in DNS, and the services that are not in DNS."""

    obstacles: tuple[Obstacle, ...] = ()
    hidden: tuple[Hidden, ...] = ()


def probe_services(host: Host, agent: Agent) -> Services:
    """Ask an agent that answers; only root can read the rules of firewalls."""
    if not agent.advertised:
        return Services()
    services = {each.text("ID"): each for each in _ask_list(host, agent, "agent/services")}
    hiding = {"critical", *(["warning"] if agent.itself.pick("DebugConfig", "DNSOnlyPassing") else [])}
    failing = [each for each in _ask_list(host, agent, "agent/checks") if each.text("Status") in hiding]
    absent = {each.text("ServiceID") for each in failing}
    listed = [] if "" in absent else [each for ident, each in services.items() if ident not in absent]
    ports = [port for each in listed if (port := _port_of(each, agent))]
    members = [each for each in _ask_list(host, agent, "agent/members") if each.pick("Status") in MEMBER_STATUSES]
    others = [each.text("Addr") for each in members if each.text("Addr") != agent.advertised]
    # A server that is a cluster of one needs no open port.
    if others or (agent.is_server and not agent.leader):
        ports = [*_ports_of_consul(agent), *ports]
    return Services(_find_obstacles(host, agent, ports, others), _explain(host, failing, services))


def _ask_list(host: Host, agent: Agent, path: str) -> list[Answer]:
    value = api.ask(host, path, at=agent.place).value
    entries = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return [Answer(api.OK, each) for each in entries if isinstance(each, dict)]


def _port_of(service: Answer, agent: Agent) -> Port | None:
    number, tags = service.pick("Port"), service.pick("Tags")
    tags = tags if isinstance(tags, list) else []
    if not isinstance(number, int) or not number or FIREWALLED in tags:
        return None
    is_udp = "udp" in tags or service.text("ID").endswith(":udp")
    address = service.text("Address") or agent.advertised
    return Port(shorten(service.text("Service")), address, "udp" if is_udp else "", number)


def _ports_of_consul(agent: Agent) -> list[Port]:
    gossip = agent.itself.pick("Member", "Port")
    rpc = agent.itself.text("Member", "Tags", "port") if agent.is_server else ""
    ports: list[tuple[str, str, Any]] = [("Consul's gossip", "tcp", gossip), ("Consul's gossip", "udp", gossip)]
    if rpc.isdecimal():
        ports.append(("consul", "tcp", int(rpc)))
    return [
        Port(name, agent.advertised, protocol, number, is_of_consul=True)
        for name, protocol, number in ports
        if isinstance(number, int)
    ]


def _find_obstacles(host: Host, agent: Agent, ports: list[Port], members: list[str]) -> tuple[Obstacle, ...]:
    from host_program.health.probes import paths  # noqa: PLC0415 - importing it takes time, which this thread has

    return paths.find_obstacles(host, agent.advertised, ports, members)


def _explain(host: Host, failing: list[Answer], services: dict[str, Answer]) -> tuple[Hidden, ...]:
    """Return the reasons of the failing checks; the item "maintenance" reports those of a maintenance."""
    checks = [each for each in failing if not each.text("CheckID").startswith((OF_NODE, OF_SERVICE))]
    if not checks:
        return ()
    from host_program.health.probes import check_output  # noqa: PLC0415 - a healthy host does not need it

    return tuple(
        Hidden(
            shorten(check.text("ServiceName") or check.text("ServiceID")),
            check_output.explain(host, check, services.get(check.text("ServiceID"))),
        )
        for check in checks[:SHOWN_CHECKS]
    )


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each effect of the obstacles, and one for each service that a check keeps out of DNS."""
    reported: set[str] = set()
    for effect in Effect:
        # A remedy that an earlier line has is not repeated.
        obstacles = [each for each in facts.services.obstacles if each.effect is effect]
        obstacles = [each for each in obstacles if not reported.issuperset(each.commands)]
        if obstacles:
            yield _report(effect, obstacles, reported)
            reported.update(command for each in obstacles for command in each.commands)
    yield from islice(_dead(facts), SHOWN_CHECKS)
    for name, reason in facts.services.hidden:
        yield ok(f"{name} is not in DNS: {reason}" if name else f"no service of this host is in DNS: {reason}")


def _dead(facts: Facts) -> Iterator[Finding]:
    """Yield a finding for each name at which nothing listens; the item "application" reports those of applications."""
    applications = {each.name for each in facts.applications}
    for container, service in facts.published.closed if facts.published else ():
        if service.meta.get("docker-project") not in applications and not service.is_carrier:
            yield warn(
                f"{shorten(service.name)} is in DNS, but the container {container} {service.closed}",
                f"let its program listen at 0.0.0.0:{service.tcp_port}, or publish the port at which it listens; "
                f"if the port is unused, recreate the container with SERVICE_{service.tcp_port}_IGNORE=1",
            )


def _report(effect: Effect, obstacles: Sequence[Obstacle], reported: set[str]) -> Finding:
    subjects = shorten(_join(", ", (each.subject for each in obstacles)))
    reasons = _join(" and ", (each.reason for each in obstacles))
    remedy = _join(" && ", (command for each in obstacles for command in each.commands if command not in reported))
    if saved := _join(" and ", (each.saved for each in obstacles)):
        remedy += f"; and the same in {saved}"
    if effect is Effect.OUTGOING:
        return warn(f"containers on {subjects} cannot reach other hosts: {reasons}", remedy)
    if effect is Effect.UNKNOWN:
        unless = "unless an earlier rule admits them, whose condition this check cannot evaluate"
        return warn(f"other hosts may not reach {subjects}: {reasons}, {unless}", remedy)
    is_partial = all(each.callers for each in obstacles)
    callers = shorten(_join(" ", (caller for each in obstacles for caller in each.callers)))
    text = f"{callers if is_partial else 'other hosts'} cannot reach {subjects}: {reasons}"
    return broken(text, remedy) if effect is Effect.ALL else warn(text, remedy)


def _join(separator: str, texts: Iterable[str]) -> str:
    return separator.join(dict.fromkeys(filter(None, texts)))
