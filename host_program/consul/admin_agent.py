"""Run a second agent for root, for the commands that the host's agent refuses because containers could send them too.

Consul refuses an endpoint on all listeners of an agent or on none, and cannot exempt a Unix socket. So these commands
are sent through a second agent: a client of the same cluster that lives as long as the command. Its API is a Unix
socket in a directory that only root can enter. It has no checks, services or DNS, and leaves the cluster at its end.
"""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import socket
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import account, api, discovery, disposable, quorum, releases, version
from host_program.consul.api import ALIVE
from host_program.consul.config import effective
from host_program.consul.config.agent_config import EVERYWHERE, put
from host_program.consul.config.effective import Effective
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.stored import data
from host_program.settings import FILE, Host
from host_program.system import docker, sockets
from host_program.system.files import read_text, write_private
from host_program.system.http import Address, with_port
from host_program.system.output import FOREIGN_LIMIT, Failure, shorten
from host_program.system.process import background, have, pass_cleaned, pass_through, wait_until
from host_program.system.sockets import is_local

START_SECONDS = 30.0
START_ATTEMPTS = 3
PAUSE = 0.1
# How many of these commands may run at a time on a host.
MOST = 4
# What the second agent needs to be a member: the same cluster, key, certificates and rights.
SHARED = (
    *("datacenter", "primary_datacenter", "encrypt", "encrypt_verify_incoming", "encrypt_verify_outgoing", "tls"),
    *("acl.enabled", "acl.default_policy", "acl.down_policy", "acl.tokens.agent", "acl.tokens.default"),
    *("auto_encrypt.tls", "auto_encrypt.dns_san", "auto_encrypt.ip_san", "protocol", "segment", "partition"),
    *("gossip_lan", "serf_lan_allowed_cidrs", "license_path", "domain"),
)
# The settings of a member that lives as long as one command.
TEMPORARY = {
    "retry_interval": "1s",
    "disable_keyring_file": True,
    "leave_on_terminate": True,
    # The others forget it this long after it has left, instead of after a day. It must have exited by then: it may
    # register its node again while it leaves, which takes over 3 s, and nothing else would remove that node.
    disposable.SETTING: disposable.TEMPORARY_TIMEOUT,
}
# Commands that print the names of members and services.
NAMING = {"catalog", "members", "operator"}
# These variables say where and how the agent is asked, and root's shell may have them.
API_VARIABLES = ("CONSUL_HTTP_ADDR", "CONSUL_HTTP_SSL", "CONSUL_HTTP_SSL_VERIFY", "CONSUL_CACERT", "CONSUL_CAPATH")
# The options of `docker exec` for Consul's command in a container.
PASSED = ("--env=CONSUL_HTTP_ADDR", "--env=CONSUL_HTTP_TOKEN", "--interactive")


def is_own_name(node: str) -> bool:
    """Return whether a member is such an agent, of any host."""
    return f"-{os.path.basename(state.ADMIN_AGENT)}-" in node


def program(host: Host) -> tuple[str, ...]:
    """Return how Consul's command is started; an agent in a container brings its own."""
    if host.built_in.consul_unit == PACKAGED_UNIT or have("consul"):
        return ("consul",)
    return ("docker", "exec", *PASSED, docker.AGENT_CONTAINER, "consul")


class RootAgent(NamedTuple):
    """An agent: where it answers, and how Consul's command is run against it."""

    place: Address
    command: tuple[str, ...]
    environment: Mapping[str, str]

    def run(self, *arguments: str) -> int:
        """Run a command of Consul with this program's input and output, and return its exit code."""
        # The names of members and services come from other people.
        run = pass_cleaned if arguments[0] in NAMING else pass_through
        return run(*self.command, *arguments, environment=self.environment)


@contextmanager
def running(host: Host, *, join: Sequence[str] = ()) -> Iterator[RootAgent]:
    """Run the second agent, joined to the cluster by this host's agent or other members, until the block ends."""
    with own_directory(host) as directory, started(host, directory, configuration(host, directory, join)) as agent:
        agent.wait_for_cluster(host)
        variables = {name: value for name, value in os.environ.items() if name not in API_VARIABLES}
        variables["CONSUL_HTTP_ADDR"] = f"unix://{agent.socket}"
        yield RootAgent(agent.socket, commands(host, directory)[1], variables)


class TemporaryAgent(ExitStack):
    """An agent with the settings of ``isolated`` that runs until the block ends; ``socket`` is its API.

    Any socket may take its port before the agent binds it, and may be gone again when the agent has failed. So whenever
    it ends before its API has opened, ``poll`` starts it again with another port.
    """

    def __init__(
        self, command: tuple[str, ...], directory: str, document: Mapping[str, Any], environment: Mapping[str, str]
    ) -> None:
        super().__init__()
        self._command, self._directory, self._document, self._environment = command, directory, document, environment
        self.socket, self.log = f"{directory}/http.sock", f"{directory}/log"
        self._attempts, self._is_starting = 0, True
        self._start()

    def _start(self) -> None:
        self._attempts += 1
        write_private(f"{self._directory}/agent.json", json.dumps(self._document).encode(), group=-1, mode=0o600)
        self._process = self.enter_context(background(*self._command, log=self.log, environment=self._environment))

    def poll(self) -> int | None:
        """Return the exit code, or None while it runs; raise Failure with Consul's reason if it does not start."""
        if os.path.exists(self.socket):
            self._is_starting = False
        code: int | None = self._process.poll()
        if code is None or not self._is_starting:
            return code
        if self._attempts == START_ATTEMPTS:
            lines = read_text(self.log).strip().splitlines() or ["it is silent"]
            # Consul names the cause at the end of a long line.
            cause = shorten(([line for line in lines if "rror" in line] or lines)[-1][-FOREIGN_LIMIT:])
            raise Failure(f"a temporary Consul agent did not start on this host, with {START_ATTEMPTS} ports: {cause}")
        ports = {**self._document["ports"], "serf_lan": free_port(self._document["bind_addr"])}
        self._document = {**self._document, "ports": ports}
        self._start()
        return None

    def terminate(self) -> None:
        """Tell the agent to end."""
        self._is_starting = False
        self._process.terminate()

    def wait_for_cluster(self, host: Host) -> None:
        """Wait until the agent reaches the cluster's servers; raise Failure with Consul's own reason."""

        def has_servers() -> bool:
            # A cluster without a leader still accepts some commands, so its servers are enough.
            return (
                os.path.exists(self.socket) and api.fetch(host, "status/peers", token="", at=self.socket)[0] == api.OK
            )

        if wait_until(lambda: self.poll() is not None or has_servers(), START_SECONDS, PAUSE) and self.poll() is None:
            return
        complaints = [line for line in read_text(self.log).splitlines() if "[ERROR]" in line or line.startswith("==> ")]
        reason = shorten(complaints[-1].partition("[ERROR]")[2] or complaints[-1]) if complaints else "it is silent"
        if any("encrypt" in key for key in effective.read(host).config.values):
            reason += f"; if the cluster has another gossip key, set it in GOSSIP_KEY_FILE in {FILE}, then apply"
        raise Failure(f"the agent for this command did not reach the cluster: {reason}")


def started(host: Host, directory: str, document: Mapping[str, Any]) -> TemporaryAgent:
    """Run an agent with this configuration until the block ends."""
    without_tokens = {name: value for name, value in os.environ.items() if not name.startswith("CONSUL_")}
    return TemporaryAgent(commands(host, directory)[0], directory, document, without_tokens)


@contextmanager
def own_directory(host: Host) -> Iterator[str]:
    """Give an empty directory that only root can enter, one for each of a few commands at a time.

    The agent's name has its number. A name for each command would fill the list of members with those that left.
    """
    os.makedirs(host.path(state.RUN), exist_ok=True)
    for number in range(1, MOST + 1):
        directory = host.path(f"{state.ADMIN_AGENT}-{number}")
        with open(os.open(f"{directory}.lock", os.O_WRONLY | os.O_CREAT, 0o600), "w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError:
                continue
            # What is there is of a command that was killed.
            shutil.rmtree(directory, ignore_errors=True)
            os.mkdir(directory, 0o700)
            try:
                yield directory
            finally:
                shutil.rmtree(directory, ignore_errors=True)
            return
    raise Failure(f"{MOST} such commands run already")


def commands(host: Host, directory: str) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the commands that start the second agent, and that ask it."""
    arguments = ("agent", f"-config-file={directory}/agent.json")
    if program(host) == ("consul",):
        return ("consul", *arguments), ("consul",)
    name = f"consul-docker-host-{os.path.basename(directory)}"
    volumes = [f"--volume={each}:{each}" for each in (directory, host.path(state.CONSUL_TLS))]
    options = ("--rm", f"--name={name}", "--net=host", "--user=0:0", "--security-opt=label=disable", *volumes)
    image = docker.local_image(host.values["CONSUL_IMAGE"])
    start = ("docker", "run", *options, "--entrypoint=consul", image, *arguments)
    return start, ("docker", "exec", *PASSED, name, "consul")


def configuration(host: Host, directory: str, join: Sequence[str] = ()) -> dict[str, Any]:
    """Return the second agent's configuration."""
    effective_config = effective.read(host)
    document: dict[str, Any] = {}
    for key, value in effective_config.config.values.items():
        if any(key == each or key.startswith(f"{each}.") for each in SHARED):
            put(document, key, value.value)
    # The first key of the keyring overrides the configured one.
    if keys := data.read_keyring(host, effective_config):
        document["encrypt"] = keys[0]
    address, first = gossip_addresses(host, effective_config)
    document.update(isolated(directory, free_port(address)))
    if releases.has(version.observe(host), releases.GRPC_TLS):
        document["ports"]["grpc_tls"] = -1
    document.update(
        TEMPORARY,
        node_name=f"{os.uname().nodename.partition('.')[0][:40]}-{os.path.basename(directory)}",
        server=False,
        retry_join=list(join) or [first],
        retry_max=5,
    )
    if effective_config.get("auto_encrypt.tls") is True:
        # Before it joins, it asks the hosts of retry_join for a certificate, at this port. Only servers answer.
        document["ports"]["server"] = effective_config.config.number("ports.server", 8300)
        document["retry_join"] = [*document["retry_join"], *server_addresses(host)]
    if allowed := member_networks(host):
        document["serf_lan_allowed_cidrs"] = allowed
    document["bind_addr"] = address
    if address not in EVERYWHERE:
        document["advertise_addr"] = address
    return document


def server_addresses(host: Host) -> list[str]:
    """Return where the cluster's live servers take part in gossip."""
    alive = (each for each in api.ask(host, "agent/members").entries if each["Status"] == ALIVE)
    return [with_port(each["Addr"], each["Port"]) for each in alive if quorum.raft_address(each)]


def member_networks(host: Host) -> list[str]:
    """Return the addresses of the cluster's members as networks; empty unless all of them are known.

    The agent's port is not among those that the guard closes to containers. A container that joins there without a
    gossip key would be a member for all others as well, and could become a server.
    """
    members = api.ask(host, "agent/members").entries
    if str(len(members)) != api.ask(host, "agent/self").text("Stats", "serf_lan", "members"):
        return []
    addresses = sorted({str(each.get("Addr")) for each in members if isinstance(each, dict)})
    return [f"{each}/{128 if ':' in each else 32}" for each in addresses]


def isolated(directory: str, port: int) -> dict[str, Any]:
    """Return the settings of an agent whose API is a socket in root's directory, and which has one port, for gossip."""
    return {
        "data_dir": f"{directory}/data",
        "client_addr": "127.0.0.1",
        "addresses": {"http": f"unix://{directory}/http.sock"},
        "unix_sockets": {"mode": "0600"},
        "ports": {"http": 8500, "https": -1, "dns": -1, "grpc": -1, "serf_lan": port},
        "disable_remote_exec": True,
        "disable_update_check": True,
        "log_level": "INFO",
    }


def gossip_addresses(host: Host, effective_config: Effective) -> tuple[str, str]:
    """Return the address to listen at for gossip, and where this host's agent takes part in it.

    While Consul is stopped, a local user may run an agent in its place. The cluster of that one would get root's token.
    """
    port = effective_config.config.number("ports.serf_lan", 8301)
    # One that ran before the package may have any user.
    users = None if state.EXISTING_CONSUL.exists(host) else account.trusted(host)
    is_consul = users is None or sockets.owner(discovery.usual(host), host.root) in users
    member: Any = api.ask(host, "agent/self").pick("Member") if is_consul else None
    advertised = member.get("Addr") if isinstance(member, dict) else None
    if isinstance(advertised, str) and is_local(advertised):
        return advertised, with_port(advertised, member["Port"])
    listening = sockets.addresses(host, port, users) - {host.built_in.address}
    for address in sorted(listening - EVERYWHERE):
        return address, with_port(address, port)
    if listening:
        return "0.0.0.0", f"127.0.0.1:{port}"  # noqa: S104 - the agent of this host listens there as well
    raise Failure(f"Consul does not run on this host: systemctl start {host.built_in.consul_unit}")


def free_port(address: str) -> int:
    """Return a port that no program uses at the address, by TCP and UDP."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    while True:
        with socket.socket(family, socket.SOCK_STREAM) as stream, socket.socket(family, socket.SOCK_DGRAM) as datagram:
            stream.bind((address, 0))
            port: int = stream.getsockname()[1]
            with suppress(OSError):
                datagram.bind((address, port))
                return port
