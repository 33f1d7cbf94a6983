"""Run commands of Consul, for root also those that the host's agent refuses because containers could send them too.

A command that the agent accepts goes straight to Consul's own program.

Consul refuses an endpoint on all listeners of an agent or on none, and cannot exempt a Unix socket. So these commands
are sent through a second agent: a client of the same cluster that lives as long as the command. Its API is a Unix
socket in a directory that only root can enter. It has no checks, services or DNS, and leaves the cluster at its end.
"""

from __future__ import annotations

import json
import os
import shutil
import socket
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from typing import Any

from host_program import state
from host_program.consul import access, account, discovery, private_api, quorum, subcommands, version
from host_program.consul import api as agent_api
from host_program.consul.api import Place
from host_program.consul.config import agent_config, effective
from host_program.consul.config.agent_config import EVERYWHERE, PACKAGED_UNIT, put
from host_program.consul.config.effective import Effective
from host_program.consul.subcommands import bracketed
from host_program.settings import APPLY, FILE, RUN, Host
from host_program.system import docker, sockets
from host_program.system.files import read_text
from host_program.system.output import Failure, shorten
from host_program.system.process import background, have, pass_cleaned, pass_through
from host_program.system.sockets import is_local

USAGE = 3
OK = agent_api.OK
START_SECONDS = 30.0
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
# The commands that concern the agent itself, so that its unit can stand in for the API.
OF_UNIT = {"leave", "monitor", "reload"}
# The changes of a keyring, each with the method of the API.
CHANGES = {"-install": "POST", "-use": "PUT", "-remove": "DELETE"}
# Commands that print the names of members and services.
NAMING = {"catalog", "members", "operator"}
# Of the captures of `consul debug`, the agent does not answer the log.
CAPTURES = ("agent", "host", "members", "metrics", "pprof")
# These variables say where and how the agent is asked, and root's shell may have them.
PLACES = ("CONSUL_HTTP_ADDR", "CONSUL_HTTP_SSL", "CONSUL_HTTP_SSL_VERIFY", "CONSUL_CACERT", "CONSUL_CAPATH")
# The options of `docker exec` for Consul's command in a container.
PASSED = ("--env=CONSUL_HTTP_ADDR", "--env=CONSUL_HTTP_TOKEN", "--interactive")


def main(host: Host, arguments: list[str]) -> int:
    """Run a command of Consul."""
    if not arguments:
        raise Failure("consul takes a command of Consul, such as: consul keyring -list", USAGE)
    config, name = effective.read(host), subcommands.name_of(arguments)
    chosen = subcommands.option(arguments, "http-addr") or os.environ.get("CONSUL_HTTP_ADDR", "")
    if subcommands.is_other_agent(host, config, chosen):
        return run_consul(program(host), *arguments, environment=os.environ)
    found = discovery.find(host)
    place = found or (host.built_in.address, host.built_in.http_port)
    # A pre-existing Consul may run as any user.
    if not (name and state.EXISTING_CONSUL.exists(host)):
        # The search does not find another user's program, because the agent's token is not sent there.
        refuse_stranger(host, found or agent_api.endpoint(host))
    api = quorum.Api(host, place, subcommands.token(arguments))
    variables = {} if chosen else subcommands.variables(place)
    own = RootAgent("", program(host), {**variables, **os.environ}, place)
    if not name and arguments[0] != "debug":
        return own.run(*arguments)
    itself = api.read("agent/self")
    blocked = access.blocked_by(itself, config)
    if arguments[0] == "debug":
        is_chosen = any(each.lstrip("-").startswith("capture") for each in arguments)
        is_limited = not is_chosen and subcommands.is_blocked(["monitor"], blocked)
        return own.run(*arguments, *(f"-capture={each}" for each in CAPTURES if is_limited))
    # Root controls the unit, and needs no token for that.
    lacks_token = name in OF_UNIT and os.geteuid() == 0 and _lacks_token(api)
    is_refused = lacks_token or subcommands.is_blocked(arguments, blocked)
    if is_refused and os.geteuid() != 0:
        raise Failure(f"consul {name} needs root, because the agent blocks it: sudo consul-docker-host consul ...")
    if name == "leave":
        return leave(host, arguments, api=api, stock=None if is_refused else own)
    if is_refused:
        return run_refused(host, arguments)
    return change_keyring(host, own, arguments, is_second=False) if name == "keyring" else own.run(*arguments)


def run_refused(host: Host, arguments: list[str]) -> int:
    """Run a command that this host's agent refuses: by its unit, or by the second agent."""
    refuse_settings(host, arguments)
    verb, unit = arguments[0], host.built_in.consul_unit
    if verb == "monitor":
        follow = ("journalctl", "--follow", "--lines=0", "--output=short", f"--unit={unit}")
        return pass_through(*follow, environment=os.environ)
    if verb == "reload":
        return pass_through("systemctl", "reload", unit, environment=os.environ)
    with running(host) as agent:
        return change_keyring(host, agent, arguments) if verb == "keyring" else agent.run(*arguments)


def _lacks_token(api: quorum.Api) -> bool:
    return not api.token and agent_api.ask(api.host, "agent/self", token="", at=api.place).is_refused


def refuse_stranger(host: Host, place: Place) -> None:
    """Raise Failure if a local user's program listens at our address, or at the endpoint that answers."""
    shown, user = f"{host.built_in.address}:{host.built_in.http_port}", account.stranger(host)
    target = agent_api.target_of(place)
    owner = sockets.owner(target, host.root) if isinstance(target, tuple) else None
    if not user and owner is not None and owner not in account.trusted(host) and not state.EXISTING_CONSUL.exists(host):
        shown, user = f"{place[0]}:{place[1]}", f"user {owner}"
    if user:
        held = f"{shown} is held by a program of {user}, which would receive your token"
        raise Failure(f"Consul does not run on this host, and {held}: end it first")


def refuse_settings(host: Host, arguments: list[str]) -> None:
    """Raise Failure if the second agent cannot stand in for this host's, naming the setting that helps."""
    full = f"{private_api.unblocking(host, agent_config.read(host))}, then: {APPLY}"
    if arguments[:2] == ["acl", "set-agent-token"]:
        raise Failure(f"the agent takes no token from its API: name its file in {FILE}: AGENT_TOKEN_FILE=, then apply")
    if arguments[:2] == ["connect", "proxy"]:
        raise Failure(
            f"the agent blocks the certificates of the service mesh: use ACLs that deny by default, or {full}"
        )
    if arguments[0] in {"join", "force-leave"} and {"-wan", "--wan", "-wan=true"}.intersection(arguments):
        other = "set retry_join_wan in a file of /etc/consul.d, or " if arguments[0] == "join" else ""
        raise Failure(f"the agent blocks {arguments[0]} -wan: {other}{full}")
    if arguments[0] != "join":
        return
    # The second agent reaches a cluster only through this host's.
    leader = agent_api.ask(host, "status/leader")
    if leader.is_ok and not leader.value:
        servers = " ".join(each for each in arguments[1:] if not each.startswith("-"))
        raise Failure(f"this host has not joined: set RETRY_JOIN='{servers}' in {FILE}, then: consul-docker-host apply")


def change_keyring(host: Host, agent: RootAgent, arguments: list[str], *, is_second: bool = True) -> int:
    """Run `consul keyring`, or read the key from a file: everybody can read the arguments of Consul's own command."""
    if is_second:
        share_keys(host, agent)
    action, *words = arguments[1:] or [""]
    if action not in CHANGES or len(words) != 1 or not words[0].startswith("@"):
        return agent.run(*arguments)
    path = words[0][1:]
    key = read_text(path, limit=4096).strip()
    if not key:
        raise Failure(f"{path} contains no key")
    status, answer = send_to_keyring(host, agent, CHANGES[action], key)
    if status != OK:
        raise Failure(f"the cluster refused the key in {path}: {shorten(answer.decode(errors='replace'))}")
    return 0


def send_to_keyring(host: Host, agent: RootAgent, method: str, key: str = "") -> tuple[int, bytes]:
    """Send a gossip key to every member of the cluster, or ask for their keys; return the status and the answer."""
    token = subcommands.token(())
    content = json.dumps({"Key": key}).encode() if key else b""
    options: dict[str, Any] = {"token": token, "content": content, "seconds": 60, "at": agent.place}
    return agent_api.fetch(host, "operator/keyring", method=method, **options)


def share_keys(host: Host, agent: RootAgent) -> None:
    """Give the agent every gossip key of the cluster, because each member must have a key that is used or removed.

    It starts with the key of this host's file alone. A key that a member has already changes nothing there.
    """
    try:
        pools = json.loads(send_to_keyring(host, agent, "GET")[1])
        pool = next(each for each in pools if not each["WAN"])
        keys, primary, number = dict(pool["Keys"]), dict(pool["PrimaryKeys"]), int(pool["NumNodes"])
    except (ValueError, KeyError, TypeError, StopIteration):
        # The command itself reports why the keys cannot be read.
        return
    for key, count in keys.items():
        if count < number:
            send_to_keyring(host, agent, "POST", key)
    # All others send with the same key, and only this agent does not.
    for key, count in primary.items():
        if count == number - 1 > 0:
            send_to_keyring(host, agent, "PUT", key)


def leave(
    host: Host, arguments: Sequence[str] = (), *, api: quorum.Api | None = None, stock: RootAgent | None = None
) -> int:
    """Take this host's agent out of its cluster and stop it; raise Failure if the cluster would lose its quorum.

    ``stock`` is the agent if it accepts Consul's own command.
    """
    from host_program.consul import leave as leaving  # noqa: PLC0415 - that module needs the second agent

    api = api or quorum.Api(host, discovery.find(host) or agent_api.endpoint(host), subcommands.token(arguments))
    return leaving.leave(api, arguments, stock)


def program(host: Host) -> tuple[str, ...]:
    """Return how Consul's command is started; an agent in a container brings its own."""
    if host.built_in.consul_unit == PACKAGED_UNIT or have("consul"):
        return ("consul",)
    return ("docker", "exec", *PASSED, "consul-docker-host-agent", "consul")


class RootAgent:
    """An agent: where it answers, and how Consul's command is run against it."""

    def __init__(
        self, socket_path: str, command: tuple[str, ...], environment: dict[str, str], place: Place | None = None
    ) -> None:
        self.socket = socket_path
        self.place = place or socket_path
        self.command = command
        self.environment = environment

    def run(self, *arguments: str) -> int:
        """Run a command of Consul with this program's input and output, and return its exit code."""
        return run_consul(self.command, *arguments, environment=self.environment)


def run_consul(command: tuple[str, ...], *arguments: str, environment: Mapping[str, str]) -> int:
    """Run a command of Consul; the names of members and services come from other people."""
    run = pass_cleaned if arguments[0] in NAMING else pass_through
    return run(*command, *arguments, environment=environment)


@contextmanager
def running(host: Host, *, join: list[str] | None = None) -> Iterator[RootAgent]:
    """Run the second agent, joined to the cluster by this host's agent or other members, until the block ends."""
    with own_directory(host) as directory:
        socket_path = f"{directory}/http.sock"
        with open(os.open(f"{directory}/agent.json", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
            json.dump(configuration(host, effective.read(host), directory, join or []), file)
        start, command = commands(host, directory)
        variables = {name: value for name, value in os.environ.items() if name not in PLACES}
        variables["CONSUL_HTTP_ADDR"] = f"unix://{socket_path}"
        with background(*start, log=f"{directory}/log", environment=_without_tokens(variables)) as process:
            wait_for_cluster(host, socket_path, process, f"{directory}/log")
            yield RootAgent(socket_path, command, variables)


@contextmanager
def own_directory(host: Host) -> Iterator[str]:
    """Give an empty directory that only root can enter, one for each of a few commands at a time.

    The agent's name has its number. A name for each command would fill the list of members with those that left.
    """
    import fcntl  # noqa: PLC0415

    os.makedirs(host.path(RUN), exist_ok=True)
    for number in range(1, MOST + 1):
        directory = host.path(f"{RUN}/root-agent-{number}")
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
    volumes = [f"--volume={each}:{each}" for each in (directory, host.path(f"{RUN}/tls"))]
    options = ("--rm", f"--name={name}", "--net=host", "--user=0:0", "--security-opt=label=disable", *volumes)
    image = docker.local_image(host.values["CONSUL_IMAGE"])
    start = ("docker", "run", *options, "--entrypoint=consul", image, *arguments)
    return start, ("docker", "exec", *PASSED, name, "consul")


def configuration(host: Host, effective_config: Effective, directory: str, join: list[str]) -> dict[str, Any]:
    """Return the second agent's configuration."""
    document: dict[str, Any] = {}
    for key, value in effective_config.config.values.items():
        if any(key == each or key.startswith(f"{each}.") for each in SHARED):
            put(document, key, value.value)
    key = gossip_key(host, effective_config)
    if key:
        document["encrypt"] = key
    address, first = place_of(host, effective_config)
    document.update(isolated(directory, free_port(address)))
    if version.is_at_least(version.observe(host), version.GRPC_TLS):
        document["ports"]["grpc_tls"] = -1
    document.update(
        {
            "node_name": f"{os.uname().nodename.partition('.')[0][:40]}-{os.path.basename(directory)}",
            "server": False,
            "retry_join": [*join, *([first] if not join else [])],
            "retry_interval": "1s",
            "retry_max": 5,
            "leave_on_terminate": True,
            # The others forget it some seconds after it has left. Otherwise it would be in their list for a day.
            "advertise_reconnect_timeout": "1s",
            "disable_keyring_file": True,
        }
    )
    allowed = member_networks(host)
    if allowed:
        document["serf_lan_allowed_cidrs"] = allowed
    if address in EVERYWHERE:
        document["bind_addr"] = address
    else:
        document.update({"bind_addr": address, "advertise_addr": address})
    return document


def member_networks(host: Host) -> list[str]:
    """Return the addresses of the cluster's members as networks; empty unless all of them are known.

    The agent's port is not among those that the guard closes to containers. A container that joins there without a
    gossip key would be a member for all others as well, and could become a server.
    """
    members = agent_api.ask(host, "agent/members").value
    count = agent_api.ask(host, "agent/self").text("Stats", "serf_lan", "members")
    if not isinstance(members, list) or str(len(members)) != count:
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


def place_of(host: Host, effective_config: Effective) -> tuple[str, str]:
    """Return the address to listen at for gossip, and where this host's agent takes part in it.

    While Consul is stopped, a local user may run an agent in its place. The cluster of that one would get root's token.
    """
    port = effective_config.config.number("ports.serf_lan", 8301)
    # One that ran before the package may have any user.
    users = None if state.EXISTING_CONSUL.exists(host) else account.trusted(host)
    is_consul = users is None or sockets.owner(agent_api.endpoint(host), host.root) in users
    member: Any = agent_api.ask(host, "agent/self").pick("Member") if is_consul else None
    advertised = member.get("Addr") if isinstance(member, dict) else None
    if isinstance(advertised, str) and is_local(advertised):
        return advertised, f"{bracketed(advertised)}:{member['Port']}"
    listening = sockets.addresses(host, port, users) - {host.built_in.address}
    for address in sorted(listening - EVERYWHERE):
        return address, f"{bracketed(address)}:{port}"
    if listening:
        return "0.0.0.0", f"127.0.0.1:{port}"  # noqa: S104 - the agent of this host listens there as well
    raise Failure(f"Consul does not run on this host: systemctl start {host.built_in.consul_unit}")


def gossip_key(host: Host, effective_config: Effective) -> str:
    """Return the key that the agent sends with: the first of its keyring, which outranks the configured one."""
    directory = effective_config.config.text("data_dir")
    if directory and effective_config.get("disable_keyring_file") is not True:
        try:
            keys = json.loads(read_text(host.path(f"{directory}/serf/local.keyring")))
        except ValueError:
            keys = None
        if isinstance(keys, list) and keys and isinstance(keys[0], str):
            return keys[0]
    return effective_config.config.text("encrypt")


def free_port(address: str) -> int:
    """Return a port that no program uses at the address, by TCP and UDP."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    while True:
        with closing(socket.socket(family, socket.SOCK_STREAM)) as stream:
            stream.bind((address, 0))
            port: int = stream.getsockname()[1]
            with closing(socket.socket(family, socket.SOCK_DGRAM)) as datagram:
                try:
                    datagram.bind((address, port))
                except OSError:
                    continue
                return port


def wait_for_cluster(host: Host, socket_path: str, process: Any, log: str) -> None:
    """Wait until the second agent reaches the cluster's servers; raise Failure with Consul's own reason."""
    end = time.monotonic() + START_SECONDS
    while time.monotonic() < end:
        if process.poll() is not None:
            break
        # A cluster without a leader still accepts some commands, so its servers are enough.
        if os.path.exists(socket_path) and agent_api.fetch(host, "status/peers", token="", at=socket_path)[0] == OK:
            return
        time.sleep(PAUSE)
    complaints = [line for line in read_text(log).splitlines() if "[ERROR]" in line or line.startswith("==> ")]
    reason = shorten(complaints[-1].partition("[ERROR]")[2] or complaints[-1]) if complaints else "it is silent"
    hint = f"; if the cluster has another gossip key, set it in GOSSIP_KEY_FILE in {FILE}, then apply"
    is_encrypted = any("encrypt" in key for key in effective.read(host).config.values)
    raise Failure(f"the agent for this command did not reach the cluster: {reason}{hint if is_encrypted else ''}")


def _without_tokens(variables: dict[str, str]) -> dict[str, str]:
    return {name: value for name, value in variables.items() if not name.startswith("CONSUL_")}
