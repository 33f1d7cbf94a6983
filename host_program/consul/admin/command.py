"""Run a command of Consul: by Consul's own program if the host's agent accepts it, else for root by admin_agent.py."""

from __future__ import annotations

import json
import os
import shlex
import time
from collections.abc import Sequence
from typing import Any
from urllib.parse import quote

from host_program import state
from host_program.consul import access, account, admin_agent, api, discovery, private_api, quorum
from host_program.consul.admin import subcommands
from host_program.consul.admin_agent import RootAgent, program
from host_program.consul.api import ALIVE, KEYRING_SECONDS, Answer, Client
from host_program.consul.config import agent_config, effective
from host_program.consul.secret_files import MANAGEMENT
from host_program.settings import APPLY, FILE, Host
from host_program.system import sockets, systemd
from host_program.system.files import read_text
from host_program.system.http import OK, Address, target_of, with_port
from host_program.system.output import PROGRAM, Failure, say, shorten, warn
from host_program.system.process import pass_through

# The commands that concern the agent itself, so that its unit can stand in for the API.
OF_UNIT = {"leave", "monitor", "reload"}
# The changes of a keyring, each with the method of the API.
CHANGES = {"-install": "POST", "-use": "PUT", "-remove": "DELETE"}
# Of the captures of `consul debug`, the agent does not answer the log.
CAPTURES = ("agent", "host", "members", "metrics", "pprof")


def main(host: Host, arguments: list[str]) -> int:
    """Run a command of Consul."""
    if not arguments:
        raise Failure("consul takes a command of Consul, such as: consul keyring -list", subcommands.USAGE)
    config, name = effective.read(host), subcommands.name_of(arguments)
    chosen = subcommands.option(arguments, "http-addr") or os.environ.get("CONSUL_HTTP_ADDR", "")
    if subcommands.is_other_agent(host, config, chosen):
        return RootAgent(chosen, program(host), os.environ).run(*arguments)
    found = api.find(host)
    place = found or (host.built_in.address, host.built_in.http_port)
    # A pre-existing Consul may run as any user.
    if not (name and state.EXISTING_CONSUL.exists(host)):
        # The search does not find another user's program, because the agent's token is not sent there.
        refuse_stranger(host, found or discovery.usual(host))
    # By its value, because Consul's command in the agent's container cannot read the host's files.
    if token := subcommands.token(arguments) or token_of_host(host, arguments):
        os.environ["CONSUL_HTTP_TOKEN"] = token
    caller = Client(host, place, subcommands.token(arguments))
    variables = {} if chosen else subcommands.variables(place)
    own = RootAgent(place, program(host), {**variables, **os.environ})
    if not name and arguments[0] != "debug":
        return own.run(*arguments)
    itself = caller.read("agent/self")
    blocked = access.blocked_by(itself, config)
    if arguments[0] == "debug":
        is_chosen = any(each.lstrip("-").startswith("capture") for each in arguments)
        is_limited = not is_chosen and subcommands.is_blocked(["monitor"], blocked)
        return own.run(*arguments, *(f"-capture={each}" for each in CAPTURES if is_limited))
    # Root controls the unit, and needs no token for that.
    lacks_token = name in OF_UNIT and os.geteuid() == 0 and not caller.token and needs_token(host, name, place)
    is_refused = lacks_token or subcommands.is_blocked(arguments, blocked)
    if is_refused and os.geteuid() != 0:
        raise Failure(f"consul {name} needs root, because the agent blocks it: sudo consul-docker-host consul ...")
    if name == "leave":
        return leave(caller, arguments, stock=None if is_refused else own)
    if is_refused:
        return run_refused(host, arguments)
    return run_on(host, own, arguments)


def token_of_host(host: Host, arguments: list[str]) -> str:
    """Return the token for a caller without one, such as sudo and cron; empty if this user may not read it."""
    if token := api.read_token(host, MANAGEMENT):
        return token
    if host.member and arguments[0] == "maint":
        is_of_service = subcommands.option(arguments, "service")
        return api.read_token(host, "SERVICES_TOKEN_FILE" if is_of_service else "AGENT_TOKEN_FILE")
    return ""


def needs_token(host: Host, name: str, place: Address) -> bool:
    """Return whether the agent refuses a command of OF_UNIT without a token."""
    # The default token of a member may at most read the agent.
    return bool(host.member and name != "monitor") or api.ask(host, "agent/self", token="", at=place).is_refused


def run_refused(host: Host, arguments: list[str]) -> int:
    """Run a command that this host's agent refuses: by its unit, or by the second agent."""
    refuse_settings(host, arguments)
    verb, unit = arguments[0], host.built_in.consul_unit
    if verb == "monitor":
        follow = ("journalctl", "--follow", "--lines=0", "--output=short", f"--unit={unit}")
        return pass_through(*follow, environment=os.environ)
    if verb == "reload":
        return pass_through("systemctl", "reload", unit, environment=os.environ)
    with admin_agent.running(host) as agent:
        if verb == "keyring":
            share_keys(host, agent)
        return run_on(host, agent, arguments)


def refuse_stranger(host: Host, place: Address) -> None:
    """Raise Failure if a local user's program listens at our address, or at the endpoint that answers."""
    shown, user = f"{host.built_in.address}:{host.built_in.http_port}", account.stranger(host)
    target = target_of(place)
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
    leader = api.ask(host, "status/leader")
    if leader.is_ok and not leader.value:
        servers = " ".join(each for each in arguments[1:] if not each.startswith("-"))
        raise Failure(f"this host has not joined: set RETRY_JOIN='{servers}' in {FILE}, then: consul-docker-host apply")


def run_on(host: Host, agent: RootAgent, arguments: list[str]) -> int:
    """Run a command on an agent; `keyring` also takes @FILE, because everybody can read a command's arguments."""
    action, *words = arguments[1:] or [""]
    if subcommands.name_of(arguments) == "snapshot" and action == "restore" and words:
        _save_snapshot(agent, *words)
    if arguments[0] != "keyring" or action not in CHANGES or len(words) != 1 or not words[0].startswith("@"):
        return agent.run(*arguments)
    path = words[0][1:]
    key = read_text(path, limit=4096).strip()
    if not key:
        raise Failure(f"{path} contains no key")
    status, answer = send_to_keyring(host, agent, CHANGES[action], key)
    if status != OK:
        raise Failure(f"the cluster refused the key in {path}: {shorten(answer.decode(errors='replace'))}")
    return 0


def _save_snapshot(agent: RootAgent, *words: str) -> None:
    """Save the data that `snapshot restore` with these options and file would replace, beside that file."""
    *options, file = words
    path = f"{file}.replaced-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
    if agent.run("snapshot", "save", *options, path):
        raise Failure("the present data cannot be saved beside the snapshot, so nothing is restored; correct that")
    say(f"The present data is saved. To return to it, run: {PROGRAM} consul snapshot restore {shlex.quote(path)}")


def send_to_keyring(host: Host, agent: RootAgent, method: str, key: str = "") -> tuple[int, bytes]:
    """Send a gossip key to every member of the cluster, or ask for their keys; return the status and the answer."""
    token = subcommands.token(())
    content = json.dumps({"Key": key}).encode() if key else b""
    return Client(host, agent.place, token, KEYRING_SECONDS).request(method, "operator/keyring", content)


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


def leave(caller: Client, arguments: Sequence[str], stock: RootAgent | None) -> int:
    """Leave and stop, by Consul's own command if the agent ``stock`` accepts it; raise Failure to keep the quorum."""
    unit = caller.host.built_in.consul_unit
    if not subcommands.has_only_api_options(arguments[1:]):
        raise Failure("consul leave takes only the options of the API, such as -token-file", subcommands.USAGE)
    itself, members = _describe(caller), caller.items("agent/members")
    name, own = itself.text("Config", "NodeName"), quorum.raft_address(itself.pick("Member"))
    others = [each for each in members if each.get("Name") != name and each.get("Status") == ALIVE]
    # A token may hide members.
    is_alone = not others and str(len(members)) == itself.text("Stats", "serf_lan", "members")
    if own and not (is_alone and caller.items("status/peers") in ([], [own])):
        quorum.require_quorum_without(caller, own, members)
    is_in_unit = systemd.show(unit).get(unit, systemd.Unit(unit)).is_live
    if stock:
        code = stock.run("leave", *arguments[1:])
        # An administrator's unit may restart it.
        return _stop_unit(caller.host) if not code and is_in_unit and os.geteuid() == 0 else code
    if not is_in_unit:
        raise Failure(f"not leaving: {unit} does not run this agent, or is being stopped")
    if is_alone:
        warn("no other member is alive, so there is nothing to leave; Consul is stopped")
    if is_alone or (not own and _leaves_at_stop(caller.host, itself)):
        return _stop_unit(caller.host)
    return _by_second_agent(caller, name, own, others)


def _describe(caller: Client) -> Answer:
    itself = caller.read("agent/self")
    if itself.is_refused:
        raise Failure("not leaving: the agent requires a token (ACL); set CONSUL_HTTP_TOKEN")
    if not itself.is_ok:
        start = f"systemctl start {caller.host.built_in.consul_unit}"
        raise Failure(f"not leaving: the agent does not answer; start it first: {start}")
    return itself


def _by_second_agent(caller: Client, name: str, own: str, others: list[Any]) -> int:
    """Remove a server from the Raft peers while it still votes, stop the agent, and mark it as left."""
    join = [with_port(each["Addr"], each["Port"]) for each in others]
    with admin_agent.running(caller.host, join=join) as agent:
        second = caller._replace(place=agent.place)
        if own:
            quorum.remove(second, own)
        if code := _stop_unit(caller.host):
            return code
        status, reason = second.send("PUT", f"agent/force-leave/{quote(name, safe='')}")
        if status != OK:
            raise Failure(f"Consul is stopped, but the cluster lists {name} as failed, not as left: {reason}")
        if own:
            # A leader adds every live server that is missing, and may have done so before the stop.
            quorum.remove(second, own)
    say("Graceful leave complete")
    return 0


def _stop_unit(host: Host) -> int:
    return pass_through("systemctl", "stop", host.built_in.consul_unit, environment=os.environ)


def _leaves_at_stop(host: Host, itself: Answer) -> bool:
    """Return whether the running agent leaves its cluster on the signal with which its unit stops it."""
    if subcommands.is_stopped_by_interrupt(host):
        return itself.pick("DebugConfig", "SkipLeaveOnInt") is False
    return itself.pick("DebugConfig", "LeaveOnTerm") is True
