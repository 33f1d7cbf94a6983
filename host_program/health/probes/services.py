"""Find what keeps other hosts from this one's services: firewalls, the kernel's settings, and failing checks."""

from __future__ import annotations

from typing import Any, NamedTuple

from host_program.consul import api
from host_program.consul.admin.maintenance import OF_NODE, OF_SERVICE
from host_program.consul.api import Answer
from host_program.health.probes.consul import Agent
from host_program.health.probes.obstacles import Obstacle, Port
from host_program.settings import Host
from host_program.system.output import shorten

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
    services = {each.text("ID"): each for each in agent.services}
    hiding = {"critical", *(["warning"] if agent.itself.pick("DebugConfig", "DNSOnlyPassing") else [])}
    failing = [each for each in agent.ask_list(host, "agent/checks") if each.text("Status") in hiding]
    absent = {each.text("ServiceID") for each in failing}
    listed = [] if "" in absent else [each for ident, each in services.items() if ident not in absent]
    ports = [port for each in listed if (port := _port_of(each, agent))]
    members = [each for each in agent.ask_list(host, "agent/members") if each.pick("Status") in MEMBER_STATUSES]
    others = [each.text("Addr") for each in members if each.text("Addr") != agent.advertised]
    # A server that is a cluster of one needs no open port.
    if others or (agent.is_server and not agent.leader):
        ports = [*_ports_of_consul(agent), *ports]
    from host_program.health.probes import paths  # noqa: PLC0415 - importing it takes time, which this thread has

    return Services(paths.find_obstacles(host, agent.advertised, ports, others), _explain(host, failing, services))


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
