"""Ask Docker about its containers, and DNS from inside containers."""

from __future__ import annotations

import json
import os
import re
from typing import Any, NamedTuple

from host_program.consul import api
from host_program.containers import docker_dns
from host_program.health.probes.names import ask
from host_program.settings import Host
from host_program.system import docker, netns, process_table
from host_program.system.files import read_text
from host_program.system.process import Done, have, run
from host_program.system.process_table import Process
from host_program.system.systemd import Unit
from host_program.system.threads import start_thread

# What Go takes for false.
SWITCHED_OFF = re.compile(r" --iptables=(?:0|f|F|false|False|FALSE)(?: |$)")
CONFIG_FILE = re.compile(r" --config-file[= ](\S+)")
# https://docs.docker.com/engine/network/firewall-nftables/
NFT_TABLE = "table ip docker-bridges"
# Each of these chains leads to one of Docker's. Listing a single chain is fast even with the rules of Kubernetes.
CHAINS = {"nat": "PREROUTING", "filter": "FORWARD"}
LEGACY_TABLES = "/proc/net/ip_tables_names"
SECONDS = 8.0
# At most this many containers are asked, one of each bridge network, because each bridge can be blocked separately.
ASKED_LIMIT = 5
DESCRIBED_LIMIT = 100
VERSION = re.compile(r"(\d{1,9})\.(\d{1,9})\.(\d{1,9})", re.ASCII)


def are_flushed(host: Host, backend: str) -> bool:
    """Return whether Docker manages rules and they are gone; false if that is unknown. Only root can see them."""
    engines = process_table.docker_engines(host)
    if not engines or not all(_manages_rules(host, each) for each in engines):
        return False
    if backend.startswith("nftables"):
        tables = run("nft", "list", "tables")
        return tables.is_ok and NFT_TABLE not in tables.out.splitlines()
    return any(_is_flushed(host, table, chain) for table, chain in CHAINS.items())


def _manages_rules(host: Host, engine: Process) -> bool:
    """Return whether its option iptables is on, which applies to nftables too, and which its API does not show."""
    command = " ".join(engine.command)
    named = CONFIG_FILE.search(command)
    try:
        settings = json.loads(read_text(host.path(named[1] if named else docker_dns.FILE)).strip() or "{}")
        return settings.get("iptables") is not False and not SWITCHED_OFF.search(command)
    except (ValueError, AttributeError, RecursionError):
        return False


def _is_flushed(host: Host, table: str, chain: str) -> bool:
    """Ask both backends, because Docker may use another one than this host's command does."""
    tools = ["iptables-nft" if have("iptables-nft") else "iptables"]
    # Asking for a legacy table would create it.
    if table in read_text(host.path(LEGACY_TABLES)).split():
        tools.append("iptables-legacy")
    lists = (run(tool, "--wait", "--table", table, "--list-rules", chain) for tool in tools)
    return all(each.is_ok and "-j DOCKER" not in each.out for each in lists)


class Container(NamedTuple):
    """A running container, its networks, and its published ports as `docker ps` prints them."""

    name: str
    networks: tuple[str, ...]
    ports: str


class Asked(NamedTuple):
    """A container from which DNS was asked, and whether it got an answer.

    ``address`` is its own address on a network of Docker; empty if it has none. ``lacks_api`` is true if it got an
    answer from DNS, but not from Consul's API.
    """

    name: str
    is_answered: bool
    address: str = ""
    lacks_api: bool = False
    process: int = 0


class Engine(NamedTuple):
    """What the engine reports of itself: its version, and what it manages its rules with; empty if it does not.

    ``is_podman``: Podman answers, at its own socket or under Docker's name, as the package podman-docker installs it.
    """

    version: str = ""
    firewall: str = ""
    is_podman: bool = False
    data_root: str = ""
    has_containerd_store: bool = False

    @property
    def number(self) -> tuple[int, ...]:
        """The version's numbers; () if it has none, as that of an engine that somebody has built."""
        match = VERSION.match(self.version)
        return tuple(map(int, match.groups())) if match else ()


class Docker(NamedTuple):
    """The engine, whether it answers, and its containers.

    ``invalid`` is the mistake in its file; ``is_leading`` whether that file makes every container use our address.
    ``may_ask`` is false if its unit does not run, because asking its socket would start it against its administrator's
    will. ``asked`` is None if no container was asked; ``has_stopped`` whether Docker answered the first question but
    not a later one; ``lacks_rules`` whether its firewall rules were flushed. ``ended`` are the containers that ended or
    restarted while they were asked. ``bridged`` are the oldest containers with a route to our address, and
    ``described`` their descriptions.
    """

    invalid: str
    is_leading: bool
    has_command: bool
    may_ask: bool
    answer: Done | None = None
    containers: tuple[Container, ...] = ()
    other_registrars: tuple[Process, ...] = ()
    askable: tuple[str, ...] = ()
    asked: tuple[Asked, ...] | None = None
    has_stopped: bool = False
    engine: Engine = Engine()
    lacks_rules: bool = False
    ended: tuple[str, ...] = ()
    bridged: tuple[str, ...] = ()
    described: tuple[dict[str, Any], ...] = ()

    @property
    def is_answering(self) -> bool:
        """Whether the engine answers."""
        return self.answer is not None and self.answer.is_ok

    @property
    def is_denied(self) -> bool:
        """Whether this user may not ask."""
        return self.answer is not None and "permission denied" in self.answer.err + self.answer.out

    @property
    def are_answered(self) -> bool:
        """Whether at least one container was asked from inside, and every one got an answer."""
        return bool(self.asked) and all(container.is_answered for container in self.asked or ())


def probe_docker(host: Host, unit: Unit) -> Docker:
    """Look at the engine's file and, if its unit runs, at its containers."""
    engine = Docker(
        invalid=docker_dns.find_fault(host),
        is_leading=docker_dns.status(host),
        has_command=have("docker"),
        may_ask=not unit.is_known or unit.is_missing or unit.is_running,
    )
    if not engine.has_command:
        return engine._replace(engine=_describe_podman(host)) if have("podman") else engine
    if not engine.may_ask:
        return engine
    networks = start_thread(_bridges)
    described = start_thread(lambda: _describe(host))
    answer = run("docker", "ps", "--format", "{{.Names}}\\t{{.Networks}}\\t{{.Ports}}", seconds=SECONDS)
    engine = engine._replace(answer=answer, engine=described.result())
    if not answer.is_ok:
        return engine
    may_see_rules = not engine.engine.is_podman and (bool(host.root) or os.geteuid() == 0)
    flushed = start_thread(lambda: may_see_rules and are_flushed(host, described.result().firewall))
    containers = tuple(_parse(line) for line in answer.out.splitlines() if line.strip())
    bridges = networks.result()
    return engine._replace(
        containers=containers,
        other_registrars=tuple(process_table.other_registrars(host)) if host.built_in.registrator else (),
        askable=_choose(containers, bridges or set()),
        bridged=tuple(each.name for each in containers if set(each.networks) & (bridges or set()))[-DESCRIBED_LIMIT:],
        has_stopped=bridges is None,
        lacks_rules=flushed.result(),
    )


def ask_inside(host: Host, engine: Docker, name: str, *, has_api: bool) -> Docker:
    """Ask port 53, and Consul's API if the host reaches it, from inside the chosen containers until one is silent."""
    if not engine.askable:
        return engine
    inspected = docker.inspect(list(dict.fromkeys((*engine.askable, *engine.bridged))), seconds=SECONDS)
    if inspected is None:
        return engine._replace(has_stopped=True)
    asked: list[Asked] = []
    ended: list[str] = []
    for container in inspected:
        process = container.get("State", {}).get("Pid")
        container_name = str(container.get("Name", "")).lstrip("/")
        if not isinstance(process, int) or process < 1 or container_name not in engine.askable:
            continue
        network = host.path(f"/proc/{process}/ns/net")
        answers = netns.inside(network, lambda: _ask_from_here(host, name, has_api=has_api))
        has_dns, lacks_api = answers or (False, False)
        is_answered = has_dns and not lacks_api
        # Docker learns only a moment later that a process is gone.
        is_gone = answers is None and not os.path.exists(network)
        if not is_answered and (is_gone or has_ended(container_name, process)):
            ended.append(container_name)
            continue
        asked.append(Asked(container_name, is_answered, _address(container), lacks_api, process))
        if not is_answered:
            break
    return engine._replace(asked=tuple(asked), ended=tuple(ended), described=tuple(inspected))


def has_ended(name: str, process: int) -> bool:
    """Return whether Docker says that a container no longer runs as this process, which takes its network away."""
    found = docker.inspect([name], seconds=SECONDS)
    return found is not None and all(each.get("State", {}).get("Pid") != process for each in found)


def _ask_from_here(host: Host, name: str, *, has_api: bool) -> tuple[bool, bool]:
    """Return whether DNS answers, and whether the API, which answers the host, does not."""
    _, has_dns = ask(host, name)
    if not has_dns or not has_api:
        return has_dns, False
    return True, api.fetch(host, "agent/self", token="", seconds=SECONDS / 2, is_own=False)[0] == 0


def _describe(host: Host) -> Engine:
    """Ask the engine itself, because its command may be one that it refuses."""
    info = docker.ask_socket(host, "/info", seconds=SECONDS)
    if not isinstance(info, dict):
        return Engine()
    firewall = info.get("FirewallBackend")
    driver = firewall.get("Driver") if isinstance(firewall, dict) else ""
    return Engine(
        version=str(info.get("ServerVersion") or ""),
        firewall=str(driver or ""),
        is_podman="BuildahVersion" in info,
        data_root=str(info.get("DockerRootDir") or ""),
        has_containerd_store="io.containerd.snapshotter" in str(info.get("DriverStatus")),
    )


def _describe_podman(host: Host) -> Engine:
    """Ask Podman's own socket, which the registrar uses on a host without Docker."""
    answer = docker.ask_socket(host, "/version", seconds=SECONDS, socket=docker.PODMAN_SOCKET)
    return Engine(str(answer.get("Version") or ""), is_podman=True) if isinstance(answer, dict) else Engine()


def _parse(line: str) -> Container:
    name, networks, ports = [*line.split("\t"), "", ""][:3]
    return Container(name, tuple(networks.split(",")), ports)


def _bridges() -> set[str] | None:
    """Return the bridge networks that are not internal, or None if Docker does not answer.

    An internal network does not reach our address by design.
    """
    line_format = "{{.Name}} {{.Internal}}"
    listed = run("docker", "network", "ls", "--filter", "driver=bridge", "--format", line_format, seconds=SECONDS)
    if not listed.is_ok:
        return None
    return {line.removesuffix(" false") for line in listed.out.splitlines() if line.endswith(" false")}


def _choose(containers: tuple[Container, ...], bridges: set[str]) -> tuple[str, ...]:
    """Return the names of the containers to ask, one for each bridge."""
    chosen: list[str] = []
    seen: set[str] = set()
    for container in containers:
        fresh = [network for network in container.networks if network in bridges - seen]
        if fresh and len(chosen) < ASKED_LIMIT:
            seen.add(fresh[0])
            chosen.append(container.name)
    return tuple(chosen)


def _address(container: dict[str, Any]) -> str:
    networks = (container.get("NetworkSettings") or {}).get("Networks") or {}
    addresses = [str(each.get("IPAddress") or "") for each in networks.values() if isinstance(each, dict)]
    return next((address for address in addresses if address), "")
