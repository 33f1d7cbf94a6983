"""Ask the agent, and find out why it does not answer."""

from __future__ import annotations

import os
import re
import time
from typing import NamedTuple

from host_program import state
from host_program.consul import account, api, discovery, private_api, running
from host_program.consul.api import Answer
from host_program.consul.config import agent_config, endpoints
from host_program.consul.config.effective import Effective
from host_program.consul.config.endpoints import Endpoint
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.rendering import domains, upstream_fallback
from host_program.consul.rendering.layers import DNSMASQ_PORT
from host_program.consul.restarting import outdated
from host_program.consul.restarting.validation import validate
from host_program.health.probes import join, journal
from host_program.health.probes.join import JoinError
from host_program.settings import Host
from host_program.system import dns_client, json_files, process_table
from host_program.system.dns_client import Reply
from host_program.system.files import read_text
from host_program.system.http import Address, Secure
from host_program.system.output import shorten
from host_program.system.process import TIMED_OUT, have, run
from host_program.system.process_table import Process
from host_program.system.systemd import Unit

# The states of a member that leaves its cluster: https://github.com/hashicorp/serf/blob/master/serf/serf.go
LEAVING = (2, 3)
# More files than this would take longer to compare than the check itself takes.
FILES_LIMIT = 500
# The texts that Consul prints before the file and the mistake in it.
NOISE = re.compile(
    r"^(?:Config validation failed: )?(?:failed to parse )?(?:config: )?|1 error occurred:", re.MULTILINE
)


class Agent(NamedTuple):
    """The agent's description of itself, the cluster's leader, and the services registered here.

    ``place`` is where it answered if that is not our address. ``stranger`` is the user of a program that listens at our
    address and is not Consul.
    """

    itself: Answer
    leader: str
    services: tuple[Answer, ...]
    place: Address | None = None
    stranger: str = ""

    @property
    def advertised(self) -> str:
        """The agent's address in the cluster; empty if the agent does not answer."""
        return self.itself.text("Member", "Addr") if self.itself.is_ok else ""

    @property
    def version(self) -> str:
        """The version that it runs; empty if it does not say."""
        return shorten(self.itself.text("Config", "Version"))

    @property
    def is_at_ours(self) -> bool:
        """Whether something answers at our address."""
        return self.itself.status != 0 and self.place is None

    @property
    def is_answering(self) -> bool:
        """Whether its API answers, wherever that is."""
        return self.itself.status != 0

    @property
    def is_private(self) -> bool:
        """Whether it has answered with TLS, or at a Unix socket."""
        return isinstance(self.place, (Secure, str))

    @property
    def plain_addresses(self) -> list[str]:
        """The addresses and ports at which it says that it serves plain HTTP."""
        listed = self.itself.pick("DebugConfig", "HTTPAddrs")
        addresses = map(str, listed) if isinstance(listed, list) else ()
        return [each.removeprefix("tcp://") for each in addresses if each.startswith("tcp://")]

    @property
    def is_leaving(self) -> bool:
        """Whether it is about to leave its cluster."""
        return self.itself.pick("Member", "Status") in LEAVING

    @property
    def is_server(self) -> bool | None:
        """Whether it is a server; None if it does not answer."""
        value = self.itself.pick("Config", "Server")
        return value if isinstance(value, bool) else None

    @property
    def is_gossip_open(self) -> bool:
        """Whether the agent says that it has no gossip key."""
        return self.itself.text("Stats", "serf_lan", "encrypted") == "false"

    @property
    def is_alone(self) -> bool:
        """Whether it says that no other member of its cluster answers it."""
        counts = [self.itself.text("Stats", "serf_lan", key) for key in ("members", "failed", "left")]
        if not all(count.isdigit() for count in counts):
            return False
        members, failed, left = map(int, counts)
        return members - failed - left == 1

    @property
    def known_servers(self) -> int:
        """How many servers it knows; 0 for a server itself."""
        text = self.itself.text("Stats", "consul", "known_servers")
        return int(text) if text.isdigit() else 0

    @property
    def shown_place(self) -> str:
        """Where it answered, for people."""
        return discovery.shown(self.place) if self.place else ""

    def ask_list(self, host: Host, path: str) -> list[Answer]:
        """Return the objects with which it answers, in a list or by their IDs; none without an answer."""
        value = api.ask(host, path, at=self.place).value
        entries = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
        return [Answer(api.OK, each) for each in entries if isinstance(each, dict)]


class Consul(NamedTuple):
    """The agent, and the reasons why it does not start.

    ``reply`` is its DNS's answer for its own name, and ``other_reply`` the one at ``dns`` if that is not our address.
    ``invalid`` is the mistake in its files, and ``join_error`` why it has not joined. ``effective`` is the
    configuration with which it starts, and ``http`` and ``dns`` are where it then listens. ``waiting`` is why a restart
    of it waits. ``foreign`` are agents that another unit, or a container that is not ours, runs in the host's network.
    ``has_site_names`` is whether other servers than the agent answer Consul's names. ``is_private`` is whether its
    configuration keeps the API from plain HTTP, and ``is_moved`` whether the rendering has noted that the API is not at
    the usual port. ``lost_address`` is the address that it advertises although the host no longer has it, and
    ``unsigned`` why a client of auto_encrypt has no certificate yet.
    """

    agent: Agent
    has_command: bool
    reply: Reply | None
    other_reply: Reply | None
    invalid: str
    join_error: JoinError | None
    effective: Effective
    http: Endpoint
    dns: Endpoint
    waiting: str
    foreign: tuple[Process, ...]
    has_site_names: bool
    is_private: bool = False
    is_moved: bool = False
    lost_address: str = ""
    unsigned: JoinError | None = None

    @property
    def is_served(self) -> bool:
        """Whether it answers at our address: with its API or, if that is private, with its DNS."""
        return self.agent.is_at_ours or (self.agent.is_private and self.reply is not None)

    @property
    def is_unchanged(self) -> bool:
        """Whether the agent has a command to which we do not add our directories."""
        command = self.effective.config.command
        return bool(self.foreign) or (command is not None and bool(command.limit))

    @property
    def is_left_alone(self) -> bool:
        """Whether the running agent does not have our configuration for a reason that the link "consul" reports."""
        return bool(self.waiting or self.foreign)


def own_name(host: Host, agent: Agent, config: Effective) -> str:
    """Return the name under which Consul knows its own servers: in the running agent's domain, or else the next one."""
    domain = agent.itself.text("DebugConfig", "DNSDomain").strip(".")
    return f"consul.service.{domain or domains.domain(host, config)}"


def is_server(host: Host, agent: Agent, config: Effective) -> bool:
    """Return whether the running agent is a server, or else the next one; only root can read our layers."""
    if agent.is_server is not None:
        return agent.is_server
    return bool(config.get("server") or (host.member and host.member.is_server))


def ask_agent(host: Host, http: Endpoint, config: Effective) -> Agent:
    """Ask the agent about itself and, if it answers, about leader and services: at our address, or where it listens."""
    place, itself = api.locate(host, config)
    # The search may have asked other programs, and an earlier check other paths.
    api.unusable.pop(host.root, None)
    elsewhere = None if place == (host.built_in.address, host.built_in.http_port) else place
    if not (itself.is_ok or itself.is_refused):
        return Agent(itself, "", (), elsewhere, account.stranger(host) if has_usual_port(host, http) else "")
    agent = Agent(itself, api.ask(host, "status/leader", at=place).text(), (), place)
    return agent._replace(services=tuple(agent.ask_list(host, "agent/services")), place=elsewhere)


def has_usual_port(host: Host, http: Endpoint) -> bool:
    """Return whether Consul needs the usual port of the API; if not, any program may have it."""
    return http.has_tcp and http.port == host.built_in.http_port


def dns_port(host: Host, endpoint: Endpoint) -> int:
    """Return the port at which Consul's DNS is asked at our address."""
    return endpoint.port or host.built_in.dns_port


def ask_names(host: Host, name: str, agent: Agent, unit: Unit, endpoint: Endpoint) -> Reply | None:
    """Ask Consul's DNS for Consul, unless its API does not answer and its unit is stopped, to save the wait."""
    if not agent.advertised and not is_process_running(unit):
        return None
    if endpoint.port == DNSMASQ_PORT and not endpoint.serves(host.built_in.address, endpoint.port):
        # dnsmasq would answer in Consul's place.
        return None
    return dns_client.resolve(host.built_in.address, dns_port(host, endpoint), name)


def ask_names_elsewhere(name: str, agent: Agent, endpoint: Endpoint, *, ours: str) -> Reply | None:
    """Ask Consul's DNS for Consul where it listens according to its configuration, if that is not our address."""
    for address in endpoint.connectable if endpoint.port and agent.advertised else ():
        if address != ours and (reply := dns_client.resolve(address, endpoint.port, name)):
            return reply
    return None


def is_process_running(unit: Unit) -> bool:
    """Return whether Consul runs, by its unit or, without systemd, by its process."""
    return unit.is_live if unit.is_known else run("pidof", "consul").is_ok


def probe_consul(
    host: Host,
    *,
    agent: Agent,
    replies: tuple[Reply | None, Reply | None],
    unit: Unit,
    is_root: bool,
    config: Effective,
) -> Consul:
    """Find out why the agent does not start, or would not restart, as far as its answers give a reason to look."""
    is_packaged = host.built_in.consul_unit == PACKAGED_UNIT
    has_command = not is_packaged or have("consul")
    is_silent = not agent.advertised
    may_validate = is_root and is_packaged and has_command and (is_silent or _is_changed(host, config))
    foreign = foreign_agents(host, process_table.agents(host))
    may_be_unsigned = not agent.is_answering and unit.is_live and bool(config.get("auto_encrypt.tls"))
    join_error = join.probe_join(unit) if not is_silent and not agent.leader else None
    return Consul(
        agent=agent,
        has_command=has_command,
        reply=replies[0],
        other_reply=replies[1],
        invalid=_invalid(host, config) if may_validate else "",
        join_error=join_error if host.root else join.confirm(join_error),
        effective=config,
        http=endpoints.http(host, config),
        dns=endpoints.dns(host, config),
        waiting=_waiting(host, unit),
        foreign=foreign,
        has_site_names=upstream_fallback.are_used(host),
        is_private=private_api.is_kept(host, config.theirs) and (unit.is_live or not foreign),
        is_moved=state.API_MOVED.exists(host),
        lost_address=outdated.other_address(host, agent.itself),
        unsigned=join.parse_unsigned(journal.read_log(unit)) if may_be_unsigned else None,
    )


def foreign_agents(host: Host, agents: list[Process]) -> tuple[Process, ...]:
    """Return the agents that another unit, or a container that is not ours, runs."""
    # Our own agent in a container has a unit of another name than its process.
    is_packaged = host.built_in.consul_unit == PACKAGED_UNIT
    return tuple(each for each in agents if is_packaged and each.unit != PACKAGED_UNIT)


def _waiting(host: Host, unit: Unit) -> str:
    """Return why a restart waits, unless Consul has started since; a command that is not ours leaves the note."""
    path = host.path(state.CONSUL_RESTART)
    age = time.time() - running.changed_at(path)
    is_over = bool(unit.since) and time.monotonic() - unit.since / 1e6 < age
    return "" if is_over else shorten(read_text(path, 1000))


def _is_changed(host: Host, config: Effective) -> bool:
    """Return whether a file that Consul reads at its start is newer than its start."""
    started = running.changed_at(host.path(state.CONSUL_STARTED))
    files = running.config_files(host, (*agent_config.paths(config.theirs), state.CONSUL_ABOVE))
    return not started or any(running.changed_at(path) > started for path in files[:FILES_LIMIT])


def _invalid(host: Host, config: Effective) -> str:
    """Return the mistake in the files that Consul starts with, as found by our parser or as Consul reports it."""
    theirs = config.theirs
    if theirs.command and theirs.command.problem:
        # Nobody knows what such a line makes of its files.
        return ""
    fault = json_files.find_fault(host.root, *theirs.files) or next((str(each) for each in theirs.faults), "")
    if fault:
        return fault
    flags = theirs.command.flags if theirs.command else []
    validation = validate(host, "consul", _validated(host, config), flags=flags)
    # A validation that timed out proves nothing about the files.
    if validation.is_ok or validation.code == TIMED_OUT:
        return ""
    return shorten(NOISE.sub("", validation.out + validation.err))


def _validated(host: Host, config: Effective) -> list[str]:
    """Return the paths that Consul reads, in its order: the layer below, the administrator's, and the layer above."""
    layers = {place: [host.path(place)] if os.path.isdir(host.path(place)) else [] for place in agent_config.LAYERS}
    theirs = [host.path(each) for each in agent_config.paths(config.theirs)]
    return [*layers[agent_config.BELOW], *theirs, *layers[agent_config.ABOVE]]
